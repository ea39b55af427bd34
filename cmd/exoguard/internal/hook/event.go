package hook

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
	"github.com/exonode/exonode/cmd/internal/mask"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/textfile"
)

// maxInput limits what a host sends, which can include a whole file or a tool's output.
const maxInput = 64 << 20

// event is what a host sends to a hook. It has the fields of all hosts.
type event struct {
	Name    string          `json:"hook_event_name"`
	Session string          `json:"session_id"`
	Cwd     string          `json:"cwd"`
	Tool    string          `json:"tool_name"`
	Input   json.RawMessage `json:"tool_input"`
	UseID   string          `json:"tool_use_id"` // Gemini CLI has none
	Model   json.RawMessage `json:"model"`
	Agent   json.RawMessage `json:"agent_type"`

	Response    json.RawMessage `json:"tool_response"`
	Error       json.RawMessage `json:"error"`
	Interrupted bool            `json:"is_interrupt"`

	// Codex turns the shell command apply_patch into a second call, and reports only on that one. It also
	// shows hooks calls that it reviews, but doesn't run.
	ParentID   string `json:"parent_tool_use_id"`
	ReviewOnly bool   `json:"review_only"`

	// Gemini CLI
	MCP struct {
		Server string `json:"server_name"`
	} `json:"mcp_context"`

	// Cursor
	CursorVersion string          `json:"cursor_version"`
	Conversation  string          `json:"conversation_id"`
	Roots         []string        `json:"workspace_roots"`
	Output        json.RawMessage `json:"tool_output"`
	ErrorMessage  json.RawMessage `json:"error_message"`
	FailureType   string          `json:"failure_type"`
}

// readEvent reads an event. On Windows, Cursor puts a byte order mark before it.
func readEvent(r io.Reader) (e event, err error) {
	b, err := smallfile.ReadAll(textfile.Reader(r), "the hook's input", maxInput)
	switch {
	case err != nil:
		return e, err
	case !utf8.Valid(b):
		return e, errors.New("the hook's input isn't UTF-8")
	}
	if err := json.Unmarshal(b, &e); err != nil {
		return e, fmt.Errorf("the hook's input isn't the JSON object that a host sends: %w", err)
	}
	e.Session = cmp.Or(e.Conversation, e.Session)
	return e, nil
}

// key identifies a call between its two hooks, without its session.
func (e *event) key() string { return cmp.Or(e.UseID, e.Tool+" "+e.inputDigest()) }

// inputDigest is the same for equal inputs, whatever the order of their members.
func (e *event) inputDigest() string {
	var input any
	_ = json.Unmarshal(e.Input, &input) // nil if there is none
	return digest(marshal(input))
}

// report says what became of the call, after its tool has ended.
func (e *event) report(h *host, action guard.Action, m *mask.Masker) api.CallReport {
	var result []byte
	for _, raw := range []json.RawMessage{e.ErrorMessage, e.Error, e.Output, e.Response} {
		if text, ok := asText(raw); ok {
			result = []byte(text)
		} else if raw != nil {
			result = raw
		}
	}
	return api.CallReport{Outcome: e.outcome(h, action, result), Result: guard.Result(m, e.Input, result)}
}

func (e *event) outcome(h *host, action guard.Action, result []byte) api.Outcome {
	var r map[string]json.RawMessage
	_ = json.Unmarshal(result, &r) // a text has no members
	has := func(name string) bool {
		v := string(r[name])
		return v != "" && v != "null" && v != "false" && v != "0"
	}
	switch {
	case e.FailureType == "permission_denied":
		return api.NotRun
	case e.Interrupted || e.FailureType == "timeout":
		return api.Undetermined
	case strings.HasSuffix(e.Name, "Failure"), action == guard.MCP && has("isError"), h == gemini && has("error"):
		return api.Failed
	case action != guard.Shell:
		return api.Succeeded
	case h == codex, has("interrupted"), has("backgroundTaskId"): // Codex leaves out the exit status
		return api.Undetermined
	case h == gemini:
		text, _ := asText(r["llmContent"])
		return geminiOutcome(text)
	case has("exitCode"):
		return api.Failed
	}
	return api.Succeeded
}

// geminiOutcome reads the text in which Gemini CLI tells its model how a shell command ended.
func geminiOutcome(text string) api.Outcome {
	text = strings.TrimPrefix(text, "<untrusted_context>\n")
	switch {
	case strings.HasPrefix(text, "Command was cancelled by user before it could start"):
		return api.NotRun
	case !strings.Contains(text, "Output: ") || strings.HasPrefix(text, "Command "): // cancelled, or in the background
		return api.Undetermined
	case regexp.MustCompile(`\n(Exit Code|Signal): .*(\n(Background PIDs|Process Group PGID): .*)*(\n</untrusted_context>)?$`).MatchString(text):
		return api.Failed
	}
	return api.Succeeded
}

// asText returns the text of a JSON string.
func asText(raw json.RawMessage) (text string, ok bool) {
	ok = len(raw) > 0 && raw[0] == '"' && json.Unmarshal(raw, &text) == nil
	return text, ok
}
