package integrations_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/test/kit/kills"
)

// TestSIEM runs docs/connect/siem.md. It adds a destination per format and real receiver to a running cluster, and kills the
// leader while entries flow.
func TestSIEM(t *testing.T) {
	t.Parallel()
	r := prepare(t, "siem.md")
	destinations, victoria := r.startSIEMs()
	r.write("forward.yaml", "{}")
	c := kills.Start(t, "--forward", filepath.Join(r.dir, "forward.yaml"))
	r.use(c.Binary, c.Addrs()...)
	r.write("forward.yaml", destinations)

	var want []string
	var last uint64
	submit := func() {
		var events []chain.Event
		for i := range 200 {
			events = append(events, customerEvent("other", len(want)+i), customerEvent("acme", len(want)+i))
		}
		for i, result := range c.Client.AppendBatch(t.Context(), events) {
			must(t, result.Err)
			if events[i].Workspace == "acme" {
				want = append(want, events[i].ID)
				last = result.Ack.Sequence
			}
		}
	}
	for range min(*kills.Kills, 20) {
		c.Revive()
		must(t, c.WaitReady(t.Context()))
		before := len(r.read("otlp.jsonl"))
		await(t, "entries to flow", func() bool {
			submit()
			return len(r.read("otlp.jsonl")) > before
		})
		c.KillLeader()
		submit()
	}
	c.Revive()

	check := func(name string, keepsOrder bool, read func() string) {
		var got []string
		var repeats int
		await(t, "all entries at "+name, func() bool {
			got, repeats = customerIDs(read())
			return len(got) >= len(want)
		})
		if !keepsOrder {
			slices.Sort(got)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has other entries than the customer's, or another order", name)
		}
		t.Logf("%s: %d entries, %d repeats", name, len(got), repeats)
	}
	for _, format := range []string{"json", "splunk", "otlp"} {
		check("the Collector, "+format, true, func() string { return r.read(format + ".jsonl") })
	}
	for account, format := range victoriaFormats {
		check("VictoriaLogs, "+format, false, func() string { // a database has no order of arrival
			return r.run(fmt.Sprintf("curl -fsS -u exonode:secret -H 'AccountID: %d' %s/select/logsql/query -d 'query=*'", account, victoria))
		})
	}

	must(t, c.WaitReady(t.Context()))
	erased := r.run(fmt.Sprintf("exonode redact %d --reason test --yes", last))
	if !strings.Contains(erased, "the destination acme at https://localhost:") {
		t.Errorf("the erasure doesn't name the destination:\n%s", erased)
	}

	r.write("datadog.headers", "Authorization: Basic THE-CUSTOMERS-TOKEN")
	await(t, "status to report the wrong token", func() bool {
		submit()
		return strings.Contains(r.run("exonode status || true"), "401 Unauthorized")
	})
	shown := r.run("exonode status -o json || true; exonode list --workspace system -o json; exonode debug --out debug.tar.gz; tar -xzOf debug.tar.gz")
	if strings.Contains(shown, "THE-CUSTOMERS-TOKEN") || strings.Contains(shown, victoriaLogin) {
		t.Error("a header's value is in the status, the chain or the diagnostics")
	}
	if !strings.Contains(shown, "failed to forward entries") {
		t.Error("the diagnostics lack the leader's log")
	}
}

var victoriaFormats = []string{"datadog", "splunk", "otlp"}

// victoriaLogin is exonode:secret.
const victoriaLogin = "ZXhvbm9kZTpzZWNyZXQ="

// startSIEMs starts the guide's Collector, and VictoriaLogs with an account per format. It returns a file of destinations
// for them, and the URL of VictoriaLogs.
func (r *recipes) startSIEMs() (destinations, victoria string) {
	programs, err := filepath.Abs("../../bin/integrations")
	must(r.t, err)
	r.use(filepath.Join(programs, "otelcol"))
	ports := strings.NewReplacer("8088", freePort(r.t), "4318", freePort(r.t), "8089", freePort(r.t))
	r.write("collector.yaml", ports.Replace(r.read("collector.yaml")))
	r.start("collector", "otelcol")
	destinations = ports.Replace(r.read("forward.yaml") + `
collector-otlp: {http: 'http://127.0.0.1:4318', format: otlp, filter: {workspace: acme}}
collector-json: {http: 'http://127.0.0.1:8089/events', format: json, filter: {workspace: acme}}
`)

	address := "127.0.0.1:" + freePort(r.t)
	r.starts = append(r.starts, "victoria-logs -httpAuth.username=exonode -httpAuth.password=secret -httpListenAddr="+address)
	r.start("victoria", "victoria-logs")
	paths := map[string]string{"otlp": "/insert/opentelemetry/v1/logs"}
	for account, format := range victoriaFormats {
		r.write(format+".headers", fmt.Sprintf("Authorization: Basic %s\nAccountID: %d\n", victoriaLogin, account))
		destinations += fmt.Sprintf("%s: {http: 'http://%s%s', format: %[1]s, headers-file: %[1]s.headers, filter: {workspace: acme}}\n", format, address, paths[format])
	}
	return destinations, "http://" + address
}

// customerEvent returns an event of about 200 bytes. Its payload has its ID too, after "marker ".
func customerEvent(workspace string, n int) chain.Event {
	id := fmt.Sprintf("%s-%08d", workspace, n)
	payload, _ := json.Marshal(map[string]string{"note": "marker " + id, "text": "two\nlines \"ü\" " + strings.Repeat("x", 130)})
	return chain.Event{Workspace: workspace, Source: "documents", ID: id, Kind: "document.shared", Payload: payload, ContentType: "application/json"}
}

var marker = regexp.MustCompile(`marker (\w+-\d{8})`)

// customerIDs returns the IDs in the payloads that a receiver has stored, in the order of their first occurrence.
func customerIDs(stored string) (ids []string, repeats int) {
	seen := make(map[string]bool)
	all := marker.FindAllStringSubmatch(stored, -1)
	for _, match := range all {
		if id := match[1]; !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	}
	return ids, len(all) - len(ids)
}
