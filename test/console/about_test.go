package console

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestConcerns gives the console's function concerns the cases of package gates/about, which answers the same question
// for Go code. If the event is unknown, the console shows the entry's own kind and subject.
func TestConcerns(t *testing.T) {
	t.Parallel()
	type named struct{ Workspace, Kind, Subject string }
	var cases []struct {
		Name, Payload string
		Entry         named
		Operation     *named
	}
	text, err := os.ReadFile("../../gates/about/testdata/cases.json")
	must(t, err)
	must(t, json.Unmarshal(text, &cases))
	if len(cases) < 20 {
		t.Fatalf("read only %d cases", len(cases))
	}
	p := start(t, lab.Config{Nodes: 1, Principals: true}).open("auditor", "events")
	for _, c := range cases {
		payload := map[string]any{}
		if json.Valid([]byte(c.Payload)) {
			payload["data"] = json.RawMessage(c.Payload)
		}
		entry := map[string]any{"workspace": c.Entry.Workspace, "kind": c.Entry.Kind, "subject": c.Entry.Subject, "payload": payload}
		var got named
		p.eval(&got, `import("./entries.js").then((m) => m.concerns(%s))`, entry)
		want := c.Entry
		if c.Operation != nil {
			want = *c.Operation
		}
		if got.Kind != want.Kind || got.Subject != want.Subject {
			t.Errorf("%s: got %q %q, want %q %q", c.Name, got.Kind, got.Subject, want.Kind, want.Subject)
		}
	}
}
