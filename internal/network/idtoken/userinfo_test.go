package idtoken

import (
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

type object = map[string]any

// signed returns a JWT with a key's signature. Later objects replace the claims of earlier ones, or remove them with nil.
func signed(n int32, objects ...object) string {
	claims := object{}
	for _, o := range objects {
		maps.Copy(claims, o)
	}
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	payload, _ := json.Marshal(claims)
	text := encode(fmt.Appendf(nil, `{"alg":"EdDSA","kid":"%d"}`, n)) + "." + encode(payload)
	return text + "." + encode(ed25519.Sign(key(n), []byte(text)))
}

// endpoints returns a provider with key 0, which leaves all other requests to a handler.
func endpoints(metadata object, others http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		base := "http://" + r.Host
		if r.TLS != nil {
			base = "https://" + r.Host
		}
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/keys":
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"0","x":%q}]}`, encode(key(0).Public().(ed25519.PublicKey)))
		case "/.well-known/openid-configuration":
			all := object{
				"issuer": base, "jwks_uri": base + "/keys", "userinfo_endpoint": base + "/userinfo", "authorization_endpoint": base + "/auth",
				"token_endpoint": base + "/token", "device_authorization_endpoint": base + "/device", "id_token_signing_alg_values_supported": []string{"EdDSA"},
			}
			maps.Copy(all, metadata)
			_ = json.NewEncoder(w).Encode(all)
		default:
			others(w, r)
		}
	}
}

func startServer(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func TestComplete(t *testing.T) {
	const access = "the-access-token"
	elsewhere := startServer(t, func(http.ResponseWriter, *http.Request) { t.Error("a redirect took the request to another port") })
	var respond http.HandlerFunc
	issuer := startServer(t, endpoints(nil, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+access {
			t.Errorf("the request has Authorization %q", r.Header.Get("Authorization"))
		}
		respond(w, r)
	}))
	raw := func(status int, kind, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", kind)
			w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token", error_description="`+access+`"`)
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}
	}
	ann := object{"sub": "u1", "email": "ann@example.com", "email_verified": true, "groups": []string{"oncall"}, "unasked": "x"}
	plain := func(changes object) http.HandlerFunc {
		all := maps.Clone(ann)
		maps.Copy(all, changes)
		b, _ := json.Marshal(all)
		return raw(http.StatusOK, "application/json", string(b))
	}
	jwt := func(token string) http.HandlerFunc {
		return raw(http.StatusOK, "application/jwt; charset=utf-8", token)
	}
	moved := func(to string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/moved" {
				plain(nil)(w, r)
				return
			}
			http.Redirect(w, r, to, http.StatusFound)
		}
	}
	atHash := func(token string) object {
		sum := sha512.Sum512([]byte(token))
		return object{"at_hash": encode(sum[:32])}
	}
	const complete = "[ann@example.com] [true] [oncall] []"
	for name, c := range map[string]struct {
		token       object
		respond     http.HandlerFunc
		want        string
		unavailable bool
	}{
		"thin token":             {nil, plain(nil), complete, false},
		"flag as text":           {nil, plain(object{"email_verified": "true"}), complete, false},
		"address in other case":  {nil, plain(object{"email": "Ann@example.com"}), complete, false},
		"no address in token":    {object{"email": nil}, plain(nil), complete, false},
		"token's claims stay":    {object{"email_verified": false, "groups": "a"}, plain(nil), "[ann@example.com] [false] [a]", false},
		"flag without address":   {object{"email": nil, "email_verified": true}, plain(object{"email_verified": nil}), "[ann@example.com] [] [oncall]", false},
		"groups elsewhere":       {nil, plain(object{"groups": nil, "_claim_names": object{"groups": "src1"}}), "[true] [] [groups]", false},
		"another person":         {nil, plain(object{"sub": "u2"}), "sub differs", false},
		"no subject":             {nil, plain(object{"sub": nil}), "sub differs", false},
		"another address":        {nil, plain(object{"email": "mallory@example.com"}), "email differs", false},
		"Kelvin sign":            {object{"email": "kim@example.com"}, plain(object{"email": "\u212aim@example.com"}), "email differs", false},
		"its own access token":   {atHash(access), plain(nil), complete, false},
		"another access token":   {atHash("other"), nil, "at_hash", false},
		"expired ID token":       {object{"exp": now.Unix() - 1}, nil, "expired", false},
		"no expiry":              {object{"exp": nil}, nil, "no claim exp", false},
		"clock slightly ahead":   {object{"iat": now.Unix() + 60}, plain(nil), complete, false},
		"issued in the future":   {object{"iat": now.Unix() + 600}, nil, "in the future", false},
		"signed":                 {nil, jwt(signed(0, ann, object{"iss": issuer, "aud": "exonode"}) + "\n"), complete, false},
		"signed by another key":  {nil, jwt(signed(1, ann)), "no valid signature", false},
		"signed for other":       {nil, jwt(signed(0, ann, object{"aud": "other"})), "another client", false},
		"signed as other issuer": {nil, jwt(signed(0, ann, object{"iss": "https://example.com"})), "another issuer", false},
		"unsigned":               {nil, jwt(encode([]byte(`{"alg":"none"}`)) + "." + encode([]byte(`{"sub":"u1"}`)) + "."), "no valid signature", false},
		"encrypted":              {nil, jwt("a.b.c.d.e"), "encrypted", false},
		"a page":                 {nil, raw(http.StatusOK, "text/html", "<p>"+access), "not a JSON object", false},
		"refused":                {nil, raw(http.StatusUnauthorized, "text/plain", access), "status 401 invalid_token", false},
		"down":                   {nil, raw(http.StatusBadGateway, "text/plain", access), "status 502", true},
		"busy":                   {nil, raw(http.StatusTooManyRequests, "text/plain", ""), "status 429", true},
		"too large":              {nil, plain(object{"pad": strings.Repeat("x", maxResponse)}), "larger than 1048576 bytes", true},
		"moved":                  {nil, moved("/moved"), complete, false},
		"moved to another port":  {nil, moved(elsewhere + "/?" + access), "to another host", true},
		"moved for ever":         {nil, moved("/userinfo"), "redirects 10 times", true},
	} {
		respond = c.respond
		if respond == nil {
			respond = func(http.ResponseWriter, *http.Request) { t.Errorf("%s: the provider got the access token", name) }
		}
		token := signed(0, object{"iss": issuer, "aud": "exonode", "sub": "u1", "exp": now.Add(time.Hour).Unix(), "email": "ann@example.com"}, c.token)
		claims, err := new(Verifier).Complete(t.Context(), Tokens{token, access}, issuer, now, []string{"email", "email_verified", "groups"})
		got := fmt.Sprint(claims["email"], claims["email_verified"], claims["groups"], claims["_claim_names"], err)
		if !strings.Contains(got, c.want) || errors.Is(err, ErrUnavailable) != c.unavailable || strings.Contains(got, access) || claims["unasked"] != nil {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestCheckTokens(t *testing.T) {
	good := signed(0, object{"iss": "accounts.google.com"})
	if issuer, err := Issuer(good); issuer != "https://accounts.google.com" || (Tokens{good, "a b"}).Check() != nil {
		t.Errorf("issuer %q, error %v", issuer, err)
	}
	for tokens, want := range map[Tokens]string{
		{good, "a\nb"}:                            "not an access token",
		{good, strings.Repeat("a", MaxSize+1)}:    "at most 65536",
		{good + strings.Repeat("a", MaxSize), ""}: "larger than 65536",
		{"a.b.c.d.e", ""}:                         "encrypted",
	} {
		if err := tokens.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}
