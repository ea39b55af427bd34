package integrations_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// january returns an event's time if it is that of the samples.
func january(e client.Entry) string {
	if at := time.Unix(0, e.Header.ClientTime).UTC(); at.Format(time.DateOnly) == "2026-01-31" {
		return at.Format(" 15:04")
	}
	return ""
}

// TestImportRecipes runs docs/connect/import.md.
func TestImportRecipes(t *testing.T) {
	t.Parallel()
	r := prepare(t, "import.md")
	n := startReceiver(r)
	if len(r.starts) != 1 {
		t.Fatalf("the test starts one command, but the page has %q", r.starts)
	}
	for _, kind := range []string{"app.request", "order.placed", "host.log", "'vault.*'"} {
		n.govern("exonode catalog register " + kind)
	}
	r.write("app.jsonl", `{"time":"2026-01-31T12:00:00Z","user":"ann","request":{"id":7}}`+"\r\n")
	r.write("orders.csv", "\ufeffOrder No;Date;Note\r\nA1;2026-01-31 12:01:00;\"two\r\nlines\"\r\n")
	r.write("install.log", "[12:02] installed\nhalf a li")
	r.run(r.read("import.sh"))
	r.run(r.read("import.sh"))

	const vault = `{"time":"2026-01-31T12:03:00.123456789Z","type":"%s","auth":{"client_token":"hmac-sha256:00"},"request":{"id":"r1","operation":"read","path":"secret/data/db"}}` + "\n"
	r.write("audit.log", fmt.Sprintf(vault+vault, "request", "response"))
	r.start("vault", "exonode submit --raw --mapping vault")

	n.want(func(e client.Entry) string {
		return fmt.Sprintf("%s %s%s %.9s", e.Header.Kind, e.Header.Subject, january(e), e.Envelope.Payload)
	},
		`app.request ann 12:00 {"time":"`, `host.log  [12:02] i`,
		`order.placed  12:01 {"Order N`, `vault.request secret/data/db 12:03 {"time":"`, `vault.response secret/data/db 12:03 {"time":"`)
}

// TestHookRecipes runs the section "Receive webhooks". curl stands in for the senders, with the URLs and
// credentials that the commands print.
func TestHookRecipes(t *testing.T) {
	t.Parallel()
	r := prepare(t, "webhooks.md")
	n := startReceiver(r, "--log-level", "debug")
	r.write("settings", n.govern(r.read("setup.sh")))

	line := func(file string) string { return strings.TrimSpace(r.read(file)) }
	setting := func(pattern string) string {
		return regexp.MustCompile(pattern).FindStringSubmatch(r.read("settings"))[1]
	}
	post := func(status, url, body string, headers ...string) {
		t.Helper()
		r.write("body", body)
		r.write("headers", strings.Join(append(headers, "Content-Type: application/json"), "\n"))
		url = strings.Replace(url, "exonode.example.org:7482", n.Addrs()[0], 1)
		if out := r.run(`curl -sS --noproxy '*' --cacert "$EXONODE_TLS_CA" -w '%{http_code}' -H @headers --data-binary @body '` + url + `'`); !strings.HasSuffix(out, status) {
			t.Errorf("%.60s: %s, want %s", body, out, status)
		}
	}
	sign := func(key, text string) []byte {
		mac := hmac.New(sha256.New, []byte(key))
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	const hooks = "https://exonode.example.org:7482/v1/hooks/"
	github := func(status, key, event, id, body string) {
		t.Helper()
		post(status, hooks+"github", body, "X-GitHub-Event: "+event, "X-GitHub-Delivery: "+id, fmt.Sprintf("X-Hub-Signature-256: sha256=%x", sign(key, body)))
	}
	const (
		pull    = `{"action":"closed","number":4,"repository":{"full_name":"acme/shop"},"sender":{"login":"ann"}}`
		stage   = `{"level":"Metadata","auditID":"5c1e","stage":"%s","verb":"delete","user":{"username":"ann"},"objectRef":{"resource":"pods","namespace":"shop","name":"web"},"stageTimestamp":"2026-01-31T12:0%d:00.000001Z"}`
		alert   = `{"hostname":"web1","output":"A shell was started","priority":"Notice","rule":"Terminal shell","time":"2026-01-31T12:02:00.123456789Z","output_fields":{"proc.name":"sh"}}`
		invoice = `{"id":"evt_1","created":1769861040,"type":"invoice.paid","data":{"object":{"id":"in_1"}}}`
		chat    = `{"type":"event_callback","event_id":"Ev1","team_id":"T1","event":{"type":"message","channel":"C1"}}`
		paid    = `{"type":"order.paid","timestamp":"2026-01-31T12:03:00Z","data":{}}`
	)
	list := fmt.Sprintf(`{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[`+stage+","+stage+"]}\n", "RequestReceived", 0, "ResponseComplete", 1)
	apiserver := "Authorization: Bearer " + setting(`user: {token: (.*?)}`)
	shopKey, err := base64.StdEncoding.DecodeString(line("shop.secret"))
	must(t, err)
	for range 2 { // each sender redelivers
		github("200", setting(`Secret +(\S+)`), "ping", "d1", `{"zen":"Test it.","hook_id":1,"organization":{"login":"acme"}}`)
		github("200", line("github.secret"), "pull_request", "d2", pull)
		post("200", setting(`server: "(.*?)"`)+"?timeout=30s", list, apiserver)
		post("200", setting(`url: (.*)`), alert)
		now := fmt.Sprint(time.Now().Unix())
		post("200", hooks+"stripe", invoice, fmt.Sprintf("Stripe-Signature: t=%s,v1=%x", now, sign(line("stripe.secret"), now+"."+invoice)))
		post("200", hooks+"slack", chat, "X-Slack-Request-Timestamp: "+now, fmt.Sprintf("X-Slack-Signature: v0=%x", sign(line("slack.secret"), "v0:"+now+":"+chat)))
		post("200", hooks+"shop", paid, "webhook-id: m1", "webhook-timestamp: "+now, "webhook-signature: v1,"+base64.StdEncoding.EncodeToString(sign(string(shopKey), "m1."+now+"."+paid)))
	}
	github("401", "an old secret", "push", "d3", pull)
	post("403", hooks+"falco", strings.Replace(alert, "web1", "web2", 1), apiserver) // outside its grant
	r.run("exonode grant revoke github submitter --scope 'workspace=default kind=github source=hook:github'")
	github("403", line("github.secret"), "push", "d4", pull)
	n.want(func(e client.Entry) string {
		return e.Header.Principal + " " + e.Header.Kind + " " + e.Header.Subject + january(e)
	},
		"falco falco.alert Terminal shell 12:02", "github github.ping acme", "github github.pull_request acme/shop",
		"kubernetes kubernetes.audit pods/shop/web 12:00", "kubernetes kubernetes.audit pods/shop/web 12:01", "shop shop.order.paid  12:03",
		"slack slack.message C1", "stripe stripe.invoice.paid in_1 12:04")

	log, err := os.ReadFile(n.LogFile(n.Nodes()[0].Name))
	must(t, err)
	for place, text := range map[string]string{
		"log": string(log), "chain": r.run("exonode list --limit 0 -o json"),
		"debug bundle": r.run("exonode debug --out debug.tar.gz >/dev/null 2>&1; tar -xzOf debug.tar.gz"),
	} {
		if !strings.Contains(text, "hook") {
			t.Errorf("the %s doesn't mention hooks: is it complete?", place)
		}
		for _, file := range []string{"github.secret", "github.token", "shop.secret", "falco.token"} {
			if strings.Contains(text, line(file)) {
				t.Errorf("the %s contains %s", place, file)
			}
		}
	}
}

// TestDevHooks checks that a dev cluster takes deliveries without a token, and tells equal bodies apart by
// their signed IDs.
func TestDevHooks(t *testing.T) {
	t.Parallel()
	port := freePort(t)
	address := "127.0.0.1:" + port
	r := &recipes{t: t, dir: t.TempDir(), starts: []string{"exonode dev --nodes 1 --hooks hooks.yaml --port " + port}}
	const key, body = "the key of the test's door", `{"door":"open"}`
	r.write("hooks.yaml", "plain: {kind: door.plain}\nsigned: {kind: door.signed, signature: webhook-signature, secret-file: secret}\n")
	r.write("secret", "whsec_"+base64.StdEncoding.EncodeToString([]byte(key)))
	r.use(processes.Binary(t), address)
	r.start("dev", "exonode dev")
	await(t, "the cluster", func() bool { return strings.Contains(r.read("dev.log"), "Ctrl-C") })
	curl := fmt.Sprintf("curl -sS --fail-with-body --noproxy '*' http://%s/v1/hooks/", address)
	for _, id := range []string{"m1", "m2", "m1"} {
		now, mac := time.Now().Unix(), hmac.New(sha256.New, []byte(key))
		fmt.Fprintf(mac, "%s.%d.%s", id, now, body)
		r.run(fmt.Sprintf("%ssigned -d '%s' -H 'webhook-id: %s' -H 'webhook-timestamp: %d' -H 'webhook-signature: v1,%s'",
			curl, body, id, now, base64.StdEncoding.EncodeToString(mac.Sum(nil))))
		r.run(curl + "plain -H 'Idempotency-Key: d1' -d '[" + body + "," + body + "]'")
	}
	for _, kind := range []string{"door.signed", "door.plain"} {
		if out := r.run("exonode list -o json --kind " + kind); strings.Count(out, body) != 2 {
			t.Errorf("want two entries of %s:\n%s", kind, out)
		}
	}
}
