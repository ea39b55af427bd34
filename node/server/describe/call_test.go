package describe

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

func TestBelongs(t *testing.T) {
	permit := chain.Event{
		Workspace: "system", Kind: "governance.permit", ID: "permit/ci/1", Subject: gates.PermitSubject("w", "a.b", "s", "x y"),
		Causes: []uint64{7}, Payload: []byte(`{"args_hash":"entry 7"}`),
	}
	for name, change := range map[string]func(*chain.Header){
		"":          func(*chain.Header) {},
		"sequence":  func(h *chain.Header) { h.Sequence = 8 },
		"principal": func(h *chain.Header) { h.Principal = "eve" },
		"kind":      func(h *chain.Header) { h.Kind = "a.b" },
		"ID":        func(h *chain.Header) { h.ID = "call/ci/2" },
		"workspace": func(h *chain.Header) { h.Workspace = "v" },
		"source":    func(h *chain.Header) { h.Source = "t" },
		"subject":   func(h *chain.Header) { h.Subject = "a.b x" },
	} {
		call := chain.Header{Sequence: 7, Principal: "ci", Workspace: "w", Source: "s", ID: "call/ci/1", Kind: "governance.call", Subject: "a.b x y"}
		change(&call)
		if Belongs(&call, &permit, "ci") != (name == "") {
			t.Errorf("wrong answer for a change of %q", name)
		}
	}
}

func TestSummarise(t *testing.T) {
	for payload, want := range map[string]string{
		`{"cwd":"/w","command":"ls -l","call_context":{"a":1}}`:                "ls -l",
		`{"payee":"Zoë","currency":"EUR","amount":12345678901234567890.50}`:    "amount: 12345678901234567890.50 EUR, payee: Zoë",
		`{"command":"./pay","amount":5}`:                                       "amount: 5, ./pay",
		`{"command":"ls","command":"rm"}`:                                      "command: ls, command: rm",
		`{"tool":"Write","input":{"content":"hi","file_path":"/a"},"paths":1}`: "file_path: /a, content: hi",
		`{"command":"` + strings.Repeat("é", 1100) + `"}`:                      strings.Repeat("é", 1000) + "… (100 more characters)",
		"plain text": "plain text",
		"{}":         "",
	} {
		if got := Summarise([]byte(payload)); got != want {
			t.Errorf("%.60s: got %q, want %q", payload, got, want)
		}
	}
}

// TestArguments checks that splitting a call for display drops nothing.
func TestArguments(t *testing.T) {
	for payload, want := range map[string][3]string{
		`{"a":1.0,"command":"x\ny","call_context":{"d":1}}`: {"x\ny", `{"a":1.0}`, `{"d":1}`},
		`{"command":["rm"],"call_context":5}`:               {"", `{"command":["rm"],"call_context":5}`},
		`{"command":"a","command":"b"}`:                     {"", `{"command":"a","command":"b"}`},
		`{"command":"\ud800"}`:                              {"", `{"command":"\ud800"}`},
		`[1]`:                                               {"", `[1]`},
	} {
		if command, others, context := Arguments([]byte(payload)); [3]string{command, others, context} != want {
			t.Errorf("%s: got %q, %q and %q", payload, command, others, context)
		}
	}
}
