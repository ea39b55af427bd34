package server_test

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// intakeRig is a server with the hook h.
type intakeRig struct {
	t    *testing.T
	node *servertest.Node
	// post sends a request, and returns its status and answer.
	post func(path, body string, headers ...string) (int, string)
	rpc  *connect.Client[otlp.Request, otlp.Response]
}

func startIntake(t *testing.T, spec mapping.Spec) intakeRig {
	m, err := mapping.New(spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) {
		c.Hooks = map[string]server.Hook{"h": {Mapping: m, Workspace: "default", Source: "hook"}}
	})
	post := func(path, body string, headers ...string) (int, string) {
		h := map[string]string{"Content-Type": otlp.JSON}
		for pair := range slices.Chunk(headers, 2) {
			h[pair[0]] = pair[1]
		}
		res, text := r.do(t, "POST", path, h, strings.NewReader(body))
		return res.StatusCode, text
	}
	return intakeRig{t, r.node, post, connect.NewClient[otlp.Request, otlp.Response](r.http, r.url+otlp.Procedure, connect.WithGRPC())}
}

// entries returns the events in the workspace default.
func (r intakeRig) entries() (list []chain.Event) {
	size, _ := r.node.TreeSize(r.t.Context())
	for record, err := range r.node.Scan(r.t.Context(), chain.Filter{Workspace: "default"}, 0, size, false) {
		h, _ := chain.DecodeHeader(record.Header)
		e, _ := chain.DecodeEnvelope(record.Envelope)
		if err != nil {
			r.t.Fatal(err)
		}
		list = append(list, chain.Event{Kind: h.Kind, Source: h.Source, ID: h.ID, Subject: h.Subject, ClientTime: h.ClientTime, Extensions: h.Extensions, Payload: e.Payload})
	}
	return list
}

// waysIn send a text with the settings of the hook h.
var waysIn = map[string]func(r intakeRig, text string) (int, string){
	"hook": func(r intakeRig, text string) (int, string) { return r.post("/v1/hooks/h", text) },
	"CloudEvents": func(r intakeRig, text string) (int, string) {
		return r.post("/v1/events", text, "X-Exonode-Mapping", "h", "Content-Type", "text/plain", "ce-specversion", "1.0", "ce-type", "any.thing", "ce-source", "s", "ce-id", "m1")
	},
	"OTLP": func(r intakeRig, text string) (int, string) {
		body, _ := json.Marshal(text)
		return r.post(otlp.Path, logsOf(`{"timeUnixNano":"5","body":{"stringValue":`+string(body)+`}}`), "X-Exonode-Mapping", "h")
	},
}

// TestSettingsOnEveryWayIn sends the same texts on each way. testdata/script/intake.txtar does so for imports.
func TestSettingsOnEveryWayIn(t *testing.T) {
	const iso = "2026-02-01T12:00:00Z"
	common := mapping.Spec{KindFrom: "app.{.op|'other'}", SubjectFrom: ".user", TimeFrom: ".at", IDFrom: ".id"}
	covered := map[string]bool{"Builtin": true, "Kind": true} // TestHookSignatures and TestHookCallers
	for name, c := range map[string]struct {
		mapping.Spec
		texts []string // each is sent, and all are one record
	}{
		"json":    {mapping.Spec{Varies: ".try,.a.n"}, []string{`{"id":1,"op":"Sign In","user":"ann","at":"` + iso + `","a":{"n":1}}`, `{"id":1,"op":"Sign In","user":"ann","at":"` + iso + `","a":{"n":2},"try":2}`}},
		"each":    {mapping.Spec{Each: ".x|.list"}, []string{`{"list":[{"id":1,"op":"Sign In","user":"ann","at":"` + iso + `"}]}`}},
		"inner":   {mapping.Spec{Inner: ".log", TimeLayout: "dmy", TimeZone: "Europe/Berlin"}, []string{`{"id":1,"log":"{\"op\":\"Sign In\",\"user\":\"ann\",\"at\":\"01/02/2026 13:00\"}"}`}},
		"pattern": {mapping.Spec{Pattern: `^(?P<at>.{15}) (?P<user>\w+): (?P<op>.*)` + "\n" + `#(?P<id>\d)`, Skip: "^--", Continues: `^\t`, TimeZone: "UTC", TimeYear: "2026"}, []string{"--\nFeb  1 12:00:00 ann: Sign In\n\t#1\n"}},
		"columns": {mapping.Spec{Columns: "id,op,user,at"}, []string{"1,Sign In,ann," + iso}},
		"header":  {mapping.Spec{Format: "csv", Header: "yes", LastColumn: "more", JSONColumns: "more", Inner: ".more"}, []string{"id,op\n1,Sign In,\"{\"\"user\"\":\"\"ann\"\",\"\"at\"\":\"\"" + iso + "\"\"}\"\n"}},
	} {
		spec := c.Spec
		spec.KindFrom, spec.SubjectFrom, spec.TimeFrom, spec.IDFrom = common.KindFrom, common.SubjectFrom, common.TimeFrom, common.IDFrom
		spec.WorkspaceFrom = "{.tenant|'default'}" // TestWorkspaceOnEveryWayIn has others
		spec.ActorFrom = "user/{.user}"
		for field, value := range reflect.ValueOf(spec).Fields() {
			covered[field.Name] = covered[field.Name] || !value.IsZero()
		}
		for way, send := range waysIn {
			r := startIntake(t, spec)
			for _, text := range append(c.texts, c.texts[0]) {
				if status, answer := send(r, text); status > 299 || strings.Contains(answer, "unreadable") {
					t.Errorf("%s by %s: %d %s", name, way, status, answer)
				}
			}
			var got []string
			for _, e := range r.entries() {
				got = append(got, fmt.Sprint(e.Kind, " ", e.ID, " ", e.Subject, " ", e.Actor(), " ", time.Unix(0, e.ClientTime).UTC().Format(time.RFC3339)))
			}
			if want := "app.sign-in 1 ann user/ann " + iso; !slices.Equal(got, []string{want}) {
				t.Errorf("%s by %s: %q, want %s", name, way, got, want)
			}
		}
	}
	for name, ok := range covered {
		if !ok {
			t.Errorf("no case has the setting %s", name)
		}
	}
}

func TestWorkspaceOnEveryWayIn(t *testing.T) {
	for way, send := range waysIn {
		r := startIntake(t, mapping.Spec{Kind: "shop.order", WorkspaceFrom: ".tenant", IDFrom: ".id"})
		send(r, `[{"id":1,"tenant":"acme"},{"id":1,"tenant":"globex"},{"tenant":"acme"},{"id":2},{"id":3,"tenant":"system"}]`)
		var got []string
		for _, record := range r.node.Ledger().Records() {
			if h, _ := chain.DecodeHeader(record.Header); strings.HasPrefix(h.Kind, "shop.") {
				got = append(got, h.Workspace+" "+h.Kind)
			}
		}
		want := []string{"acme shop.order", "globex shop.order", "acme shop.unreadable", "default shop.unreadable", "default shop.unreadable"}
		if way == "CloudEvents" { // their sender gets refusals instead
			want = want[:2]
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", way, got, want)
		}
	}
}

func TestRedeliveryAfterErasure(t *testing.T) {
	wants := map[string]struct {
		status int
		text   string
	}{
		"hook":        {409, "event_erased"},
		"OTLP":        {409, "redacted"},
		"CloudEvents": {409, "event_erased"},
	}
	for way, send := range waysIn {
		r := startIntake(t, mapping.Spec{Kind: "shop.order", IDFrom: ".id"})
		ledger := r.node.Ledger()
		send(r, `{"id":1}`)
		size := len(ledger.Records())
		ledger.Redact(uint64(size - 1))
		status, answer := send(r, `{"id":1}`)
		if want := wants[way]; status != want.status || !strings.Contains(answer, want.text) {
			t.Errorf("%s: got %d %s, want %v", way, status, answer, want)
		}
		if len(ledger.Records()) != size {
			t.Errorf("%s recorded the erased record again", way)
		}
	}
}

func TestActorOfLogRecord(t *testing.T) {
	r := startIntake(t, mapping.Spec{Kind: "shop.order"})
	status, answer := r.post(otlp.Path, logsOf(`{"timeUnixNano":"5","attributes":[{"key":"exonode.actor","value":{"stringValue":"u7"}}]}`))
	if got := r.entries(); len(got) != 1 || got[0].Actor() != "u7" {
		t.Errorf("got %+v after %d %s", got, status, answer)
	}
}

// kept returns the bytes of the unreadable entries, and the kinds of all entries.
func (r intakeRig) kept() (bytes, kinds string) {
	for _, e := range r.entries() {
		var p struct {
			Reason, Text string
			Base64       []byte
		}
		kinds += e.Kind + " "
		if !strings.HasSuffix(e.Kind, ".unreadable") {
			continue
		}
		_ = json.Unmarshal(e.Payload, &p)
		if p.Base64 != nil {
			p.Text = string(p.Base64)
		}
		bytes += p.Text
		showsDigest := strings.HasPrefix(e.ID, mapping.Digest([]byte(p.Text)))
		if p.Reason == "" || showsDigest == (e.Source == "hook") { // only hooks key their IDs
			r.t.Errorf("ID %s for %.200s", e.ID, e.Payload)
		}
	}
	return bytes, strings.TrimSpace(kinds)
}

func TestHookDropsNothing(t *testing.T) {
	const good = `{"id":1,"at":1769860800}`
	large := `{"id":2,"at":1769860800,"x":"` + strings.Repeat("é", chain.DefaultMaxPayload/2) + `"}`
	for _, bad := range []string{"{\"id\":\"\xf6\"}", `{"id":2}`, `{"id":2,"at":"soon"}`, `{"id":2,}`, "[WARN] text", "7", `{"id":"a\nb","at":1769860800}`, large} {
		r := startIntake(t, mapping.Spec{Kind: "shop.order", IDFrom: ".id", TimeFrom: ".at"})
		for range 2 { // the sender retries
			if status, answer := r.post("/v1/hooks/h", bad+"\n"+good+"\n"+bad); status != 200 || strings.Count(answer, `"unreadable"`) != 2 {
				t.Errorf("%.40q: %d %s", bad, status, answer)
			}
		}
		if bytes, kinds := r.kept(); len(bytes) != 2*len(bad) || bad != large && bytes != bad+bad || strings.Count(kinds, "shop.order") != 1 {
			t.Errorf("%.40q: %s with %d bytes: %.100q", bad, kinds, len(bytes), bytes)
		}
	}
}

// TestRefusalsStay checks that nothing that the cluster denies is kept as unreadable, and that its sender hears of it.
func TestRefusalsStay(t *testing.T) {
	for way, send := range waysIn {
		for _, text := range []string{`{"at":1769860800}`, `{"at":"soon"}`} {
			r := startIntake(t, mapping.Spec{Kind: "shop.order", TimeFrom: ".at"})
			r.node.Ledger().Decide(func(chain.Event) *chain.Verdict { return &chain.Verdict{Gate: "g", Decision: chain.Deny} })
			if status, answer := send(r, text); status/100 != 4 || len(r.entries()) != 0 {
				t.Errorf("%s by %s: %d %s, with %v", text, way, status, answer, r.entries())
			}
		}
	}
	r := startIntake(t, mapping.Spec{Kind: "a.b"})
	const batch = `[{"specversion":"1.0","id":"1","source":"s","type":"a.b","workspace":"system"},{"specversion":"1.0"}]`
	if status, answer := r.post("/v1/events", batch, "Content-Type", "application/cloudevents-batch+json"); status/100 != 4 {
		t.Errorf("a batch of which nothing is accepted: %d %s", status, answer)
	}
}

// TestStrayByteKeepsUserAndDay also sends a line again, at the same place of another delivery.
func TestStrayByteKeepsUserAndDay(t *testing.T) {
	for record, spec := range map[string]mapping.Spec{
		`{"user":"ann","at":1769860800,"x":"?"}`: {},
		"ann,1769860800,?":                       {Columns: "user,at,x"},
		"ann 1769860800 ?":                       {Pattern: `(?P<user>\w+) (?P<at>\d+)`},
	} {
		spec.Kind, spec.SubjectFrom, spec.TimeFrom, spec.IDFrom = "a.b", ".user", ".at", "{digest}/{place}"
		r := startIntake(t, spec)
		r.post("/v1/hooks/h", record+"\n"+strings.Replace(record, "?", "\xf6", 1))
		r.post("/v1/hooks/h", record)
		if _, kinds := r.kept(); kinds != "a.b a.unreadable a.b" || r.entries()[1].Subject != "ann" || r.entries()[1].ClientTime != 1769860800e9 {
			t.Errorf("%s: %s, %+v", record, kinds, r.entries())
		}
	}
}

func TestBrokenJSONIsNoLine(t *testing.T) {
	r := startIntake(t, mapping.Spec{Kind: "a.b"})
	r.post("/v1/hooks/h", "{id: 1}")
	if bytes, kinds := r.kept(); bytes != "{id: 1}" || kinds != "a.unreadable" {
		t.Errorf("%s with %q", kinds, bytes)
	}
}

func TestOtherConflictsStay(t *testing.T) {
	r := startIntake(t, mapping.Spec{Kind: "a.b", IDFrom: ".id", Varies: ".try"})
	r.post("/v1/hooks/h", `{"id":1,"try":1,"amount":5}`)
	for _, body := range []string{`{"id":1,"try":2,"amount":6}`, `{"id":1,"try":2}`, `{"id":1,"try":2,"amount":5.0}`} {
		if status, answer := r.post("/v1/hooks/h", body); status != 409 || len(r.entries()) != 1 {
			t.Errorf("%s: %d %s", body, status, answer)
		}
	}
}

func TestLogsDropNothing(t *testing.T) {
	const marker = "Gr??e"
	body := logsOf(`{"timeUnixNano":"5","eventName":"OrderPaid"}`, `{"timeUnixNano":"5","body":{"stringValue":"`+marker+`"}}`, `{}`, `{"attributes":[{"key":"otel","value":{"intValue":7}}]}`)
	req := new(otlp.Request)
	if err := otlp.Decode(otlp.JSON, []byte(body), req); err != nil {
		t.Fatal(err)
	}
	wire, _ := proto.Marshal(req)
	for contentType, body := range map[string]string{otlp.JSON: body, otlp.Protobuf: string(wire)} {
		for header, want := range map[string]string{"": "event.orderpaid otel.unreadable otel.log otel.log", "Host.Log": "event.orderpaid host.unreadable host.log host.log"} {
			r := startIntake(t, mapping.Spec{Kind: "a.b"})
			for range 2 {
				if status, answer := r.post(otlp.Path, strings.Replace(body, marker, "Gr\xf6\xdfe", 1), "Content-Type", contentType, "X-Exonode-Kind", header); status != 200 || !strings.Contains(answer, "record 2 was recorded as unreadable") {
					t.Errorf("%s: %d %s", contentType, status, answer)
				}
			}
			if bytes, kinds := r.kept(); kinds != want || !strings.Contains(bytes, "Gr\xf6\xdfe") {
				t.Fatalf("%s: %s with %q", contentType, kinds, bytes)
			}
			if e := r.entries(); fmt.Sprint(e[0].Extensions) != "[{type OrderPaid}]" || !strings.Contains(string(e[3].Payload), `"attribute":7`) {
				t.Errorf("%v, %s", e[0].Extensions, e[3].Payload)
			}
		}
	}
}

// TestLargeBatches checks requests beyond the limits of the other routes.
func TestLargeBatches(t *testing.T) {
	r := startIntake(t, mapping.Spec{Kind: "a.b"})
	status, answer := r.post("/v1/hooks/h", strings.Repeat("{}\n", 5000)+"oops")
	if want := `"record":5001`; status != 200 || !strings.Contains(answer, want) || len(answer) > 1000 || len(r.entries()) != 5001 {
		t.Errorf("%d %.500s, want %s", status, answer, want)
	}
	req := new(otlp.Request)
	record := `{"timeUnixNano":"5","body":{"stringValue":"` + strings.Repeat("x", 1e6) + `"}}`
	if err := otlp.Decode(otlp.JSON, []byte(logsOf(slices.Repeat([]string{record}, 9)...)), req); err != nil {
		t.Fatal(err)
	}
	if _, err := r.rpc.CallUnary(t.Context(), connect.NewRequest(req)); err != nil || len(r.entries()) != 5010 {
		t.Errorf("9 MB over gRPC: %v", err)
	}
}

// TestAnswerToFluentBit checks that an answer fits the 4 KiB that Fluent Bit reads, with room for the headers.
func TestAnswerToFluentBit(t *testing.T) {
	r := startIntake(t, mapping.Spec{Kind: "a.b", IDFrom: ".id"})
	var body string
	for i := range 100 {
		body += fmt.Sprintf(`{"id":%d,"v":1}`+"\n"+`{"no id":%[1]d}`+"\n", i)
	}
	for _, c := range []struct {
		body, want string
		status     int
	}{{body, `"records":200`, 200}, {strings.ReplaceAll(body, `"v":1`, `"v":2`), `"record":1}`, 409}} {
		status, answer := r.post("/v1/hooks/h", c.body, "User-Agent", "Fluent-Bit")
		if status != c.status || !strings.Contains(answer, c.want) || len(answer) > 2048 {
			t.Errorf("%d, with %d bytes: %.500s, want %d with %s", status, len(answer), answer, c.status, c.want)
		}
	}
}

// TestUnreadableAvoidsNoApproval sends broken records of a kind that requires approval, and of one that doesn't.
func TestUnreadableAvoidsNoApproval(t *testing.T) {
	_, node := startFolding(t, nil)
	m, err := mapping.New(mapping.Spec{KindFrom: "agent.{.op}", IDFrom: ".id", TimeFrom: ".at"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) {
		c.Node, c.Hooks = node, map[string]server.Hook{"h": {Mapping: m, Workspace: "default", Source: "hook"}}
	})
	for _, rest := range []string{`"at":1769860800}`, `"id":1,"at":"soon"}`, `"id":1,"at":1769860800,"x":"` + strings.Repeat("x", chain.DefaultMaxPayload) + `"}`} {
		before := len(node.Ledger().Records())
		res, answer := r.do(t, "POST", "/v1/hooks/h", nil, strings.NewReader(`{"op":"kill",`+rest))
		if res.StatusCode/100 != 4 || !strings.Contains(answer, "agent.kill requires an approval") || len(node.Ledger().Records()) != before {
			t.Errorf("%.40s: %d %s", rest, res.StatusCode, answer)
		}
		if res, answer = r.do(t, "POST", "/v1/hooks/h", nil, strings.NewReader(`{"op":"other",`+rest)); res.StatusCode != 200 {
			t.Errorf("%.40s of another kind: %d %s", rest, res.StatusCode, answer)
		}
	}
}

// TestUnreadableKeepsWhatIsBesideTheBytes checks an OTLP record's name and time, which its payload lacks.
func TestUnreadableKeepsWhatIsBesideTheBytes(t *testing.T) {
	r := startIntake(t, mapping.Spec{Kind: "a.b"})
	r.post(otlp.Path, logsOf(`{"timeUnixNano":"5","eventName":"order.paid","body":{"stringValue":"`+strings.Repeat("x", chain.DefaultMaxPayload)+`"}}`))
	if payload := string(r.entries()[0].Payload); !strings.Contains(payload, `"kind":"order.paid"`) || r.entries()[0].ClientTime != 5 {
		t.Errorf("%.400s", payload)
	}
	// Equal rows in separate records are separate entries.
	r = startIntake(t, mapping.Spec{Kind: "a.b", Columns: "x,y"})
	r.post(otlp.Path, logsOf(`{"timeUnixNano":"5","body":{"stringValue":"1,2,3"}}`, `{"timeUnixNano":"6","body":{"stringValue":"1,2,3"}}`), "X-Exonode-Mapping", "h")
	if _, kinds := r.kept(); kinds != "a.unreadable a.unreadable" {
		t.Error(kinds)
	}
}

// submitCounter counts the events that are submitted.
type submitCounter struct {
	*servertest.Node
	events int
}

func (c *submitCounter) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	c.events += len(events)
	return c.Node.Submit(ctx, caller, events)
}

func TestEqualUnreadableRecordsAreSubmittedOnce(t *testing.T) {
	m, err := mapping.New(mapping.Spec{Kind: "a.b", IDFrom: ".id"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	node := new(submitCounter)
	r := start(t, func(c *server.Config) {
		node.Node = c.Node.(*servertest.Node)
		c.Node, c.Hooks = node, map[string]server.Hook{"h": {Mapping: m, Workspace: "default", Source: "hook"}}
	})
	if _, answer := r.do(t, "POST", "/v1/hooks/h", nil, strings.NewReader("{}\n{}\n{}")); strings.Count(answer, `"sequence"`) != 3 || strings.Contains(answer, "duplicate") || node.events != 3 {
		t.Errorf("%d events: %s", node.events, answer)
	}
}

func TestNoBodyVanishes(t *testing.T) {
	for _, c := range []struct{ contentType, body, want string }{
		{"text/csv", `{"id":1}`, "a.b"}, {"text/csv", "ann,login", "a.unreadable"},
		{"text/plain", "#5 failed", "a.unreadable"}, {otlp.JSON, "]]", "a.unreadable"}, {otlp.JSON, "[]", ""},
	} {
		r := startIntake(t, mapping.Spec{Kind: "a.b"})
		status, answer := r.post("/v1/hooks/h", c.body, "Content-Type", c.contentType)
		if _, kinds := r.kept(); status != 200 || kinds != c.want {
			t.Errorf("%s: %q, %d %s", c.body, kinds, status, answer)
		}
	}
}

func TestDecodingOnEveryWayIn(t *testing.T) {
	const lines = "{\"id\":1}\n{\"id\":2}\n"
	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	if _, err := w.Write([]byte(lines)); err != nil || w.Close() != nil {
		t.Fatal("gzip failed")
	}
	for way, send := range waysIn {
		for i, text := range []string{lines, "\ufeff" + lines, packed.String()} {
			if way == "OTLP" && i > 0 { // its bodies are decoded already
				continue
			}
			r := startIntake(t, mapping.Spec{Kind: "a.b", IDFrom: ".id"})
			status, answer := send(r, text)
			if _, kinds := r.kept(); kinds != "a.b a.b" {
				t.Errorf("%q by %s: %s, %d %s", text, way, kinds, status, answer)
			}
		}
	}
}

// TestStatusNamesUnreadableSource checks that a source is named only while most of its records are unreadable.
func TestStatusNamesUnreadableSource(t *testing.T) {
	for _, way := range []string{"hook", "OTLP"} {
		r, send := startIntake(t, mapping.Spec{Builtin: "syslog"}), waysIn[way]
		for _, step := range []struct {
			text  string
			named bool
		}{{"Mar  4 10:00:00 web1 cron: a", true}, {"2026-03-04T10:00:00Z web1 cron: b", false}} {
			send(r, step.text)
			_, status := r.post("/exonode.v1.ClusterService/Status", "{}")
			if strings.Contains(status, `"the time has no time zone"`) != step.named {
				t.Errorf("%s: after %q, the status is %s", way, step.text, status)
			}
		}
	}
}
