package server_test

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/node/server"
)

// delivery is a request to a hook, with the number of entries that it must add.
type delivery struct {
	body    string
	headers map[string]string
	adds    int
}

func header(pairs ...string) map[string]string {
	h := make(map[string]string)
	for i := 0; i < len(pairs); i += 2 {
		h[pairs[i]] = pairs[i+1]
	}
	return h
}

// deliverer starts a server with a hook, and returns a function that makes a delivery and counts the new entries. signature may be "".
func deliverer(t *testing.T, spec mapping.Spec, signature string) (*rig, func(delivery) int) {
	m, err := mapping.New(spec, nil)
	hook := server.Hook{Mapping: m, Workspace: "default", Source: "hook"}
	if err == nil && signature != "" {
		hook.Signature, err = server.NewSignature(signature, hookSecret)
	}
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) { c.Hooks = map[string]server.Hook{"h": hook} })
	return r, func(d delivery) int {
		t.Helper()
		before := len(r.node.Ledger().Records())
		if res, text := r.do(t, "POST", "/v1/hooks/h", d.headers, strings.NewReader(d.body)); res.StatusCode != http.StatusOK {
			t.Errorf("%.100s with %v: status %d: %s", d.body, d.headers, res.StatusCode, text)
		}
		return len(r.node.Ledger().Records()) - before
	}
}

func wantEntries(t *testing.T, deliver func(delivery) int, deliveries ...delivery) {
	t.Helper()
	for i, d := range deliveries {
		if added := deliver(d); added != d.adds {
			t.Errorf("delivery %d, %s with %v, added %d entries, want %d", i+1, d.body, d.headers, added, d.adds)
		}
	}
}

const (
	failedSignIn = `{"type":"login_failed","user":"usr_7"}`
	otherSignIn  = `{"type":"login_failed","user":"usr_8"}`
)

var byType = mapping.Spec{KindFrom: "shop.{.type}"}

func TestEqualDeliveries(t *testing.T) {
	first := header("Idempotency-Key", "1")
	second := header("Idempotency-Key", "2")
	const pair = failedSignIn + "\n" + failedSignIn
	const unreadable = `{"user":"usr_7"}`
	const line = "<38>1 2026-01-31T12:00:00Z web sshd 7 - - Failed password for zoe"
	for name, test := range map[string]struct {
		spec       mapping.Spec
		deliveries []delivery
	}{
		"no ID": {byType, []delivery{{failedSignIn, nil, 1}, {failedSignIn, nil, 1}, {pair, nil, 2}}},
		"an empty ID": {byType, []delivery{
			{failedSignIn, header("Webhook-Id", ""), 1}, {failedSignIn, header("Webhook-Id", ""), 1},
		}},
		"headers that name no delivery": {byType, []delivery{
			{failedSignIn, header("X-Request-Id", "1", "X-Webhook-Id", "1"), 1}, {failedSignIn, header("X-Request-Id", "1", "X-Webhook-Id", "1"), 1},
		}},
		"a retry through a proxy": {byType, []delivery{
			{failedSignIn, header("Svix-Id", "1", "X-Request-Id", "1"), 1}, {failedSignIn, header("Svix-Id", "1", "X-Request-Id", "2"), 0},
		}},
		"one constant header": {byType, []delivery{
			{failedSignIn, header("Webhook-Id", "1", "Idempotency-Key", "1"), 1}, {failedSignIn, header("Webhook-Id", "1", "Idempotency-Key", "2"), 1},
		}},
		"equal records": {byType, []delivery{{pair, first, 2}, {pair, first, 0}, {pair, second, 2}}},
		"a reused ID": {byType, []delivery{
			{failedSignIn, first, 1}, {otherSignIn, first, 1}, {failedSignIn + "\n" + otherSignIn, first, 2}, {failedSignIn, first, 0},
		}},
		"a wrapper that counts attempts": {mapping.Spec{Kind: "shop.event", Each: ".events"}, []delivery{
			{`{"try":1,"events":[` + failedSignIn + `]}`, first, 1}, {`{"try":2,"events":[` + failedSignIn + `]}`, first, 0},
		}},
		"unreadable records": {byType, []delivery{
			{unreadable, first, 1}, {unreadable, first, 0}, {unreadable, second, 1}, {unreadable, nil, 1}, {unreadable, nil, 1},
		}},
		"a record's own ID": {mapping.Spec{Kind: "shop.event", IDFrom: ".type"}, []delivery{
			{failedSignIn, first, 1}, {failedSignIn, second, 0}, {unreadable, first, 1}, {unreadable, first, 0}, {unreadable, second, 1},
			{unreadable, nil, 1}, {unreadable, nil, 1},
		}},
		"digest": {mapping.Spec{Kind: "shop.event", IDFrom: "digest"}, []delivery{{failedSignIn, first, 1}, {failedSignIn, second, 0}, {failedSignIn, nil, 0}}},
		"place":  {mapping.Spec{Builtin: "syslog"}, []delivery{{line, first, 1}, {line, first, 0}, {line, second, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			_, deliver := deliverer(t, test.spec, "")
			wantEntries(t, deliver, test.deliveries...)
		})
	}
}

// TestDocumentedDeliveryIDs tries each header that the guide lists.
func TestDocumentedDeliveryIDs(t *testing.T) {
	page, err := os.ReadFile("../../docs/connect/webhooks.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "A *delivery ID* is in one of the headers")
	list, _, _ = strings.Cut(list, ".")
	names := regexp.MustCompile(`\w+(-\w+)+`).FindAllString(list, -1)
	if len(names) == 0 {
		t.Fatal("the guide lists no headers")
	}
	_, deliver := deliverer(t, byType, "")
	for _, name := range names {
		first := header(name, "1")
		wantEntries(t, deliver, delivery{failedSignIn, first, 1}, delivery{failedSignIn, header(name, "2"), 1}, delivery{failedSignIn, first, 0})
	}
}

// signedHeaders returns the headers of a signed delivery, and further ones.
func signedHeaders(signature, body, id string, at int64, pairs ...string) map[string]string {
	h := header(pairs...)
	switch signature {
	case "Webhook-Signature":
		key, _ := base64.StdEncoding.DecodeString(hookSecret)
		h["Webhook-Id"] = id
		h["Webhook-Timestamp"] = fmt.Sprint(at)
		h[signature] = "v1," + base64.StdEncoding.EncodeToString(mac(string(key), fmt.Sprintf("%s.%d.%s", id, at, body)))
	case "Stripe-Signature":
		h[signature] = fmt.Sprintf("t=%d,v1=%x", at, mac(hookSecret, fmt.Sprintf("%d.%s", at, body)))
	case "X-Slack-Signature":
		h["X-Slack-Request-Timestamp"] = fmt.Sprint(at)
		h[signature] = fmt.Sprintf("v0=%x", mac(hookSecret, fmt.Sprintf("v0:%d:%s", at, body)))
	case "":
	default:
		h[signature] = hex.EncodeToString(mac(hookSecret, body))
	}
	return h
}

func TestSignedDeliveriesTrustOnlyWhatIsSigned(t *testing.T) {
	for signature, adds := range map[string]struct{ otherTime, otherID int }{
		"X-Hmac":            {0, 0},
		"Stripe-Signature":  {1, 0},
		"X-Slack-Signature": {1, 0},
		"Webhook-Signature": {0, 1},
	} {
		t.Run(signature, func(t *testing.T) {
			r, deliver := deliverer(t, byType, signature)
			now := r.node.Now().Unix()
			wantEntries(t, deliver,
				delivery{failedSignIn, signedHeaders(signature, failedSignIn, "m1", now, "Idempotency-Key", "1"), 1},
				delivery{failedSignIn, signedHeaders(signature, failedSignIn, "m1", now, "Idempotency-Key", "2"), 0},
				delivery{failedSignIn, signedHeaders(signature, failedSignIn, "m1", now), 0},
				delivery{failedSignIn, signedHeaders(signature, failedSignIn, "m1", now+1), adds.otherTime},
				delivery{failedSignIn, signedHeaders(signature, failedSignIn, "m2", now), adds.otherID},
				delivery{otherSignIn, signedHeaders(signature, otherSignIn, "m3", now), 1},
			)
		})
	}
}

// TestBuiltInRedeliveries sends every sample of every built-in mapping twice, as a sender retries through a proxy.
func TestBuiltInRedeliveries(t *testing.T) {
	for _, name := range mapping.Builtins() {
		t.Run(name, func(t *testing.T) {
			samples, err := os.ReadFile("../../api/mapping/testdata/" + name + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			file, _, _ := mapping.Builtin(name)
			for _, sample := range strings.Split("\n"+string(samples), "\n=== ")[1:] {
				title, rest, _ := strings.Cut(sample, "\n")
				body, _, _ := strings.Cut(rest, "\n--> ")
				r, deliver := deliverer(t, mapping.Spec{Builtin: name, TimeZone: "UTC"}, file.Signature)
				for attempt := range int64(2) {
					h := signedHeaders(file.Signature, body, "", r.node.Now().Unix()+attempt, "X-Request-Id", fmt.Sprint(attempt))
					if name == "github" {
						h["X-GitHub-Event"] = "push"
						h["X-GitHub-Delivery"] = "d1"
					}
					if added := deliver(delivery{body: body, headers: h}); (added > 0) != (attempt == 0) {
						t.Errorf("%s: attempt %d added %d entries", title, attempt+1, added)
					}
				}
			}
		})
	}
}

// TestEarlierEntrySwallowsNoDelivery checks a record that 0.5.0 has recorded, with its plain hash as the ID.
func TestEarlierEntrySwallowsNoDelivery(t *testing.T) {
	r, deliver := deliverer(t, byType, "")
	earlier := header("Content-Type", "application/json", "ce-specversion", "1.0", "ce-type", "shop.login_failed", "ce-source", "hook",
		"ce-id", mapping.Digest([]byte(failedSignIn)))
	if res, text := r.do(t, "POST", "/v1/events", earlier, strings.NewReader(failedSignIn)); res.StatusCode > 299 {
		t.Fatalf("status %d: %s", res.StatusCode, text)
	}
	wantEntries(t, deliver, delivery{failedSignIn, header("Webhook-Id", "1"), 1}, delivery{failedSignIn, nil, 1})
}

// TestBlankDeliveries checks that a hook refuses exactly those texts that the OpenAPI file rules out.
func TestBlankDeliveries(t *testing.T) {
	r, _ := deliverer(t, byType, "")
	_, text := r.do(t, http.MethodGet, "/openapi.json", nil, nil)
	root, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	schema := part{root: root, value: root}.at("paths", "/v1/hooks/{name}", "post", "requestBody", "content", "text/plain", "schema")
	allowed := regexp.MustCompile(schema.at("pattern").texts()[0])
	bodies := []string{"", "a", "payload=", "payload=+", "payload=%EF%BB%BF"}
	for _, c := range "\x00\t\n\v\f\r\x1c\x1f \u0085\u00a0\u1680\u180e\u2000\u200a\u200b\u2028\u2029\u202f\u205f\u3000\ufeff" {
		bodies = append(bodies, string(c), "\ufeff"+string(c), string(c)+"\ufeff")
	}
	for _, body := range bodies {
		res, answer := r.do(t, "POST", "/v1/hooks/h", header("Content-Type", "text/plain"), strings.NewReader(body))
		if accepted := res.StatusCode == http.StatusOK; accepted != allowed.MatchString(body) {
			t.Errorf("%+q gets status %d, but the schema disagrees: %s", body, res.StatusCode, answer)
		}
	}
}
