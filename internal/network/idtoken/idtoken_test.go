package idtoken

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var (
	now    = time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	encode = base64.RawURLEncoding.EncodeToString
)

func key(n int32) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%032d", n)) }

// serve starts a provider that publishes the key with the current number. Module test/signin has a real one.
func serve(t *testing.T, current *atomic.Int32) (issuer string) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := current.Load()
		if r.URL.Path == "/keys" {
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"%d","x":%q}]}`, n, encode(key(n).Public().(ed25519.PublicKey)))
			return
		}
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys","id_token_signing_alg_values_supported":["EdDSA"]}`, r.Host)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func sign(n int32, issuer string, expires time.Time) string {
	payload, _ := json.Marshal(map[string]any{
		"iss": issuer, "exp": expires.Unix(), "id": int64(1<<53 + 1), "ok": true, "groups": []string{"a", "b"}, "nested": map[string]int{"a": 1},
	})
	text := encode(fmt.Appendf(nil, `{"alg":"EdDSA","kid":"%d"}`, n)) + "." + encode(payload)
	return text + "." + encode(ed25519.Sign(key(n), []byte(text)))
}

func TestVerify(t *testing.T) {
	var v Verifier
	issuer, later := serve(t, new(atomic.Int32)), now.Add(time.Hour)
	good := sign(0, issuer, later)
	claims, err := v.Verify(t.Context(), good, issuer, now)
	want := Claims{"iss": {issuer}, "exp": {fmt.Sprint(later.Unix())}, "id": {"9007199254740993"}, "ok": {"true"}, "groups": {"a", "b"}}
	if diff := cmp.Diff(want, claims); err != nil || diff != "" {
		t.Errorf("error %v, claims differ:\n%s", err, diff)
	}
	for reason, token := range map[string]string{
		"expired at 2026-07-01T11:59:59Z": sign(0, issuer, now.Add(-time.Second)),
		"signature":                       sign(1, issuer, later),
		"different provider":              sign(0, issuer+"/other", later),
		`"none"`:                          encode([]byte(`{"alg":"none"}`)) + "." + strings.Split(good, ".")[1] + ".",
	} {
		if _, err := v.Verify(t.Context(), token, issuer, now); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("error %v, want %s", err, reason)
		}
	}
}

func TestWithdrawnKey(t *testing.T) {
	var v Verifier
	var current atomic.Int32
	issuer := serve(t, &current)
	old := sign(0, issuer, now.Add(time.Hour))
	if _, err := v.Verify(t.Context(), old, issuer, now); err != nil {
		t.Fatal(err)
	}
	current.Add(1)
	if _, err := v.Verify(t.Context(), old, issuer, now.Add(keyCacheTime)); err == nil {
		t.Error("the withdrawn key is still accepted")
	}
}

func TestUnavailableProvider(t *testing.T) {
	for _, broken := range []string{"/keys", "/.well-known/openid-configuration"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == broken {
				w.WriteHeader(http.StatusBadGateway)
			}
			fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys","id_token_signing_alg_values_supported":["EdDSA"]}`, r.Host)
		}))
		_, err := new(Verifier).Verify(t.Context(), sign(0, s.URL, now.Add(time.Hour)), s.URL, now)
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), s.URL) {
			t.Errorf("without %s: error %v", broken, err)
		}
		s.Close()
	}
}

func TestCheckURL(t *testing.T) {
	for _, c := range []struct {
		url, provider string
		ok            bool
	}{
		{"https://keys.example.com/a", "https://example.com", true},
		{"http://127.0.0.1:1/keys", "http://localhost:1", true},
		{"http://127.0.0.1:1/keys", "https://example.com", false},
		{"http://example.com/keys", "http://localhost:1", false},
		{"file:///page", "https://example.com", false},
	} {
		u, _ := url.Parse(c.url)
		if err := checkURL(u, c.provider); (err == nil) != c.ok {
			t.Errorf("%s for %s: error %v", c.url, c.provider, err)
		}
	}
}

func TestCallbackChecksState(t *testing.T) {
	answers := make(chan url.Values, 1)
	for _, query := range []string{"code=1", "code=2&state=other", "code=3&state=mine", "code=4&state=mine"} {
		callback("mine", answers)(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/callback?"+query, nil))
	}
	if code := (<-answers).Get("code"); code != "3" {
		t.Errorf("got code %s, want 3", code)
	}
}

func FuzzIssuer(f *testing.F) {
	f.Add(sign(0, "https://example.com", now))
	f.Add("a.b.c")
	f.Fuzz(func(t *testing.T, token string) {
		if issuer, err := Issuer(token); (issuer == "") == (err == nil) {
			t.Errorf("issuer %q, error %v", issuer, err)
		}
	})
}
