package server_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

const hookSecret = "c2VjcmV0IG9mIHRoZSB0ZXN0J3MgaG9va3M="

type hookRig struct {
	t    *testing.T
	node *servertest.Node
	http.Handler
	access *guard
	log    strings.Builder
}

func startHooks(t *testing.T) *hookRig {
	r := &hookRig{t: t, node: servertest.New(), access: new(guard)}
	hook := func(spec mapping.Spec, header string, token nodeapi.Secret) server.Hook {
		m, err := mapping.New(spec, nil)
		h := server.Hook{Mapping: m, Workspace: "default", Source: "hook", Token: token}
		if err == nil && header != "" {
			h.Signature, err = server.NewSignature(header, hookSecret)
		}
		if err != nil {
			t.Fatal(err)
		}
		if text := fmt.Sprintf("%v %+v %#v", h, h.Signature, h.Signature); strings.Contains(text, hookSecret) {
			t.Errorf("a hook prints its secret: %s", text)
		}
		return h
	}
	plain := mapping.Spec{Kind: "shop.order", IDFrom: ".id"}
	s, err := server.New(server.Config{Node: r.node, Access: r.access, Log: slog.New(slog.NewTextHandler(&r.log, nil)), Hooks: map[string]server.Hook{
		"github":   hook(mapping.Spec{Builtin: "github"}, "X-Hub-Signature-256", "submitter"),
		"base64":   hook(plain, "x-shop-hmac", "submitter"),
		"standard": hook(plain, "webhook-signature", "submitter"),
		"stripe":   hook(mapping.Spec{Builtin: "stripe"}, "stripe-signature", "submitter"),
		"slack":    hook(mapping.Spec{Builtin: "slack"}, "X-Slack-Signature", "submitter"),
		"reader":   hook(plain, "X-Shop-Hmac", "reader"),
		"revoked":  hook(plain, "X-Shop-Hmac", "revoked"),
		"token":    hook(plain, "", ""),
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	r.Handler = s.Handler()
	return r
}

// post checks the status of a delivery, and a part of the response.
func (r *hookRig) post(hook string, body io.Reader, status int, want string, headers ...string) {
	r.t.Helper()
	req, res := httptest.NewRequest(http.MethodPost, "/v1/hooks/"+hook, body), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	r.ServeHTTP(res, req)
	if res.Code != status || !strings.Contains(res.Body.String(), want) {
		r.t.Errorf("%s: %d %s, want %d with %s", hook, res.Code, res.Body, status, want)
	}
}

func mac(key, text string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte(text))
	return h.Sum(nil)
}

// unread is a body that must not be read.
type unread struct{ t *testing.T }

func (u unread) Read([]byte) (int, error) {
	u.t.Error("the body of an unknown sender was read")
	return 0, io.EOF
}

func TestHookSignatures(t *testing.T) {
	r := startHooks(t)
	const push = `{"ref":"refs/heads/a+b","repository":{"full_name":"acme/shop"}}`
	github := func(body, key string, status int, want string) {
		t.Helper()
		r.post("github", strings.NewReader(body), status, want, "X-GitHub-Event", "push", "X-GitHub-Delivery", "d1",
			"X-Hub-Signature-256", "sha256="+hex.EncodeToString(mac(key, body)))
	}
	github(push, "another secret", 401, "does not match")
	github("not JSON", "another secret", 401, "does not match")
	github(push, hookSecret, 200, `"sequence"`)
	github("payload="+url.QueryEscape(push), hookSecret, 200, `"duplicate":true`)
	r.post("github", unread{t}, 401, "no HMAC-SHA256", "X-Hub-Signature-256", "sha256=00", "Authorization", "Bearer submitter")
	if len(r.access.refused) != 3 {
		t.Errorf("recorded refusals: %q", r.access.refused)
	}

	const order = `{"id":1}`
	r.post("base64", strings.NewReader(order), 200, `"sequence"`, "X-Shop-Hmac", base64.StdEncoding.EncodeToString(mac(hookSecret, order)))
	key, _ := base64.StdEncoding.DecodeString(hookSecret)
	for age, status := range map[int64]int{0: 200, 400: 401, -400: 401} {
		at := fmt.Sprint(r.node.Now().Unix() - age)
		signatures := "v1," + base64.StdEncoding.EncodeToString(mac("old", order)) + " v1," + base64.StdEncoding.EncodeToString(mac(string(key), "m1."+at+"."+order))
		r.post("standard", strings.NewReader(order), status, "", "Webhook-Id", "m1", "Webhook-Timestamp", at, "Webhook-Signature", signatures)
		r.post("standard", strings.NewReader(order), 401, "", "Webhook-Id", "m2", "Webhook-Timestamp", at, "Webhook-Signature", signatures)
	}
}

func TestHookSignedTimes(t *testing.T) {
	r := startHooks(t)
	now, old := fmt.Sprint(r.node.Now().Unix()), fmt.Sprint(r.node.Now().Unix()-400)
	stripe := func(claimed, signed string, status int, want string) {
		t.Helper()
		const body = `{"id":"evt_1","created":1769860800,"type":"invoice.paid","data":{"object":{"id":"in_1"}}}`
		r.post("stripe", strings.NewReader(body), status, want,
			"Stripe-Signature", fmt.Sprintf("t=%s,v1=%x,v1=%x,v0=00", claimed, mac("old", body), mac(hookSecret, signed+"."+body)))
	}
	stripe(now, now, 200, `"sequence"`)
	stripe(now, now, 200, `"duplicate":true`)
	stripe(old, old, 401, "five minutes")
	stripe(now, old, 401, "does not match")

	slack := func(body, claimed, signed string, status int, want string) {
		t.Helper()
		r.post("slack", strings.NewReader(body), status, want,
			"X-Slack-Request-Timestamp", claimed, "X-Slack-Signature", fmt.Sprintf("v0=%x", mac(hookSecret, "v0:"+signed+":"+body)))
	}
	const message = `{"type":"event_callback","event_id":"Ev1","team_id":"T1","event":{"type":"message","channel":"C1"}}`
	slack(`{"type":"url_verification","challenge":"c1"}`, now, now, 200, `"challenge":"c1"`)
	slack(message, now, now, 200, `"sequence"`)
	slack(message, old, old, 401, "five minutes")
	slack(message, now, old, 401, "does not match")
}

func TestHookLogsLargeDelivery(t *testing.T) {
	r := startHooks(t)
	r.post("token", strings.NewReader(strings.Repeat(" ", 4*server.DefaultMaxRequest+1)), 413, "too_large", "Authorization", "Bearer submitter")
	if log := r.log.String(); !strings.Contains(log, "hook=token code=too_large") {
		t.Errorf("the log: %s", log)
	}
}

func TestHookCallers(t *testing.T) {
	r := startHooks(t)
	const order = `{"id":1}`
	signature := hex.EncodeToString(mac(hookSecret, order))
	r.post("reader", strings.NewReader(order), 403, "lacks a role", "X-Shop-Hmac", signature)
	r.post("revoked", strings.NewReader(order), 401, "revoked", "X-Shop-Hmac", signature)
	r.post("token", unread{t}, 401, "")
	r.post("token", unread{t}, 403, "lacks a role", "Authorization", "Bearer reader")
	r.post("none", unread{t}, 404, "no hook", "Authorization", "Bearer submitter")
	r.post("token?timeout=30s", strings.NewReader(order), 200, `"sequence"`, "Authorization", "Bearer submitter")
	r.post("token", strings.NewReader(order), 200, `"duplicate":true`, "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("falco:submitter")))

	// The log names a bad record without quoting it.
	r.post("token", strings.NewReader(`[{"private":1},{"id":2}]`), 200, `"unreadable"`, "Authorization", "Bearer submitter")
	if log := r.log.String(); !strings.Contains(log, "hook=token code=bad_field field=id") || strings.Contains(log, "private") {
		t.Errorf("the log: %s", log)
	}
}

func TestHookVerification(t *testing.T) {
	r := startHooks(t)
	for _, c := range []struct {
		hook, token, challenge string
		status                 int
	}{{"token", "submitter", "c1", 200}, {"token", "revoked", "c1", 401}, {"token", "submitter", "", 405}, {"github", "submitter", "c1", 405}} {
		req, res := httptest.NewRequest(http.MethodGet, "/v1/hooks/"+c.hook, nil), httptest.NewRecorder()
		req.Header = http.Header{"Authorization": {"Bearer " + c.token}, "X-Okta-Verification-Challenge": {c.challenge}}
		r.ServeHTTP(res, req)
		if res.Code != c.status || strings.Contains(res.Body.String(), `{"verification":"c1"}`) != (c.status == 200) {
			t.Errorf("%+v: %d %s", c, res.Code, res.Body)
		}
	}
}
