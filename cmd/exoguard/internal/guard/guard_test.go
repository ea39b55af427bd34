package guard

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
)

func TestLargeValuesAreOmitted(t *testing.T) {
	content := strings.Repeat("a<b\n", 300_000)
	text, _ := json.Marshal(content)
	tool := Tool{Name: "Write", Action: Write, Paths: []string{"/p/f"}, Input: map[string]json.RawMessage{"file_path": []byte(`"f"`), "content": text}}
	call, err := tool.Call(nil)
	want := fmt.Sprintf(`{"action":"write","cwd":"","input":{"content":{"omitted_bytes":1200000,"sha256":"%x"},"file_path":"f"},"paths":["/p/f"],"tool":"Write","unresolved":[]}`,
		sha256.Sum256([]byte(content)))
	if err != nil || string(call.Arguments) != want {
		t.Errorf("got %.300s, %v\nwant %s", call.Arguments, err, want)
	}

	tool.Context = map[string]any{"description": content[:20_000]}
	if again, err := tool.Call(nil); err != nil || string(again.Arguments) != want || !strings.Contains(string(again.Context), `"omitted_bytes":20000`) {
		t.Errorf("with a long description: %.300s, %.300s, %v", again.Arguments, again.Context, err)
	}
}

func TestHiddenFieldsAreUnresolved(t *testing.T) {
	tool := Tool{Name: "t", Input: map[string]json.RawMessage{}}
	for i := range 11_000 {
		tool.Input[fmt.Sprintf("%0100d", i)] = []byte("1")
	}
	call, err := tool.Call(nil)
	if err != nil || len(call.Arguments) > api.MaxArguments || !strings.Contains(string(call.Arguments), `"unresolved":["the input has too many fields`) {
		t.Errorf("got %.300s, %v", call.Arguments, err)
	}
}

func TestSettings(t *testing.T) {
	t.Setenv("EXONODE_ADDR", "127.0.0.1:1, 127.0.0.1:2")
	t.Setenv("EXONODE_TLS_CA", "ca.pem")
	t.Setenv("EXONODE_WORKSPACE", "loses")
	var s Settings
	if err := s.Parse(s.Flags(0), []string{"--workspace", "wins"}); err != nil || s.Workspace != "wins" || s.Guard(nil).Console != "https://127.0.0.1:1/ui/" {
		t.Errorf("got %+v, %v", s, err)
	}
	t.Setenv("EXONODE_TIMEOUT", "soon")
	if err := s.Parse(s.Flags(0), nil); err == nil || !strings.Contains(err.Error(), "EXONODE_TIMEOUT") {
		t.Errorf("a bad variable gives %v", err)
	}
}

func TestEmptyWorkspaceIsRefused(t *testing.T) {
	t.Setenv("EXONODE_WORKSPACE", "")
	var s Settings
	for _, args := range [][]string{nil, {"--workspace", ""}} {
		if err := s.Parse(s.Flags(0), args); err == nil || !strings.Contains(err.Error(), "EXONODE_WORKSPACE is empty") {
			t.Errorf("%q: %v", args, err)
		}
	}
	if err := s.Parse(s.Flags(0), []string{"--workspace", "acme"}); err != nil {
		t.Error(err)
	}
}

func TestMistypedProxyIsNotQuoted(t *testing.T) {
	const mistyped = "htp://ann:hunter2@proxy.invalid"
	t.Setenv("EXONODE_PROXY", mistyped)
	for _, args := range [][]string{{"--proxy", mistyped}, nil} {
		var s Settings
		err := s.Parse(s.Flags(0), args)
		if err == nil || !strings.Contains(err.Error(), "--proxy") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", args, err)
		}
	}
}

func TestReasonsNameTheCause(t *testing.T) {
	for want, err := range map[string]error{
		"request 7 (it requires 1 approval).": &api.Error{Code: api.Escalated, Sequence: 7, Message: "it requires 1 approval: request 7"},
		"has not run (queue_full: rate limit": fmt.Errorf("deadline exceeded; last failure: %w", &api.Error{Code: api.QueueFull, Message: "rate limit"}),
	} {
		if got := new(Guard).Reason(err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

func TestOutageIsReported(t *testing.T) {
	s := Settings{Addr: "unix:" + t.TempDir() + "/none", Timeout: time.Minute}
	synctest.Test(t, func(t *testing.T) {
		var stderr strings.Builder
		c, err := s.Connect(t.Context(), "s", &stderr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := s.Guard(c).Ask(ctx, api.Call{}); err == nil || strings.Count(stderr.String(), "no up-to-date node answers") != 1 ||
			strings.Contains(stderr.String(), "exonode dev") {
			t.Errorf("%v: %s", err, &stderr)
		}
	})
}
