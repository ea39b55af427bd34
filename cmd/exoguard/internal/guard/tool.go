package guard

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/internal/mask"
)

// Action says what sort of thing a tool does, in the same words on every host.
type Action string

// The actions.
const (
	Shell Action = "shell"
	Read  Action = "read"
	Write Action = "write"
	Fetch Action = "fetch"
	MCP   Action = "mcp"
	Other Action = "other"
)

// Tool is one call of a tool. Its JSON form is the arguments that conditions read: see docs/guard/GUARD.md.
type Tool struct {
	Name   string `json:"tool"`
	Action Action `json:"action"`
	Cwd    string `json:"cwd"`
	// Server is the name of an MCP server.
	Server string `json:"server,omitempty"`
	// Input is the tool's input, without the fields in Command and Context.
	Input map[string]json.RawMessage `json:"input"`
	// Command is the text of a shell call, and Commands the list of its simple commands.
	Command  *string `json:"command,omitempty"`
	Commands any     `json:"commands,omitempty"`
	// Paths lists the files that the call writes: absolute, clean, and with forward slashes.
	Paths []string `json:"paths"`
	// Unresolved says in words what the guard couldn't work out.
	Unresolved []string `json:"unresolved"`

	// Context is recorded, but doesn't tell calls apart. Session groups an agent's calls, and is permanent.
	Context map[string]any `json:"-"`
	Session string         `json:"-"`
}

// maxContext is the room that arguments always leave for the context. If its actual size counted, a longer
// description could change the arguments, and a repeated call would miss its approval.
const maxContext = 16 << 10

// Call returns the call of kind agent.tool that asks for t.
func (t Tool) Call(m *mask.Masker) (api.Call, error) {
	if t.Input == nil {
		t.Input = map[string]json.RawMessage{}
	}
	t.Action = cmp.Or(t.Action, Other)
	t.Paths = append([]string{}, t.Paths...)
	t.Unresolved = append([]string{}, t.Unresolved...)
	call := api.Call{Kind: Kind, Subject: t.Name, Session: t.Session}
	hidden, err := fill(&call, m, t, t.Context, api.MaxArguments-maxContext)
	if hidden { // has(input.x) would be false, and not unknown
		t.Unresolved = append(t.Unresolved, "the input has too many fields to record")
		_, err = fill(&call, m, t, t.Context, api.MaxArguments-maxContext)
	}
	return call, err
}

// Define returns the call of kind agent.tool.define that asks for a tool's definition.
func Define(m *mask.Masker, tool, session string, arguments map[string]any) (api.Call, error) {
	call := api.Call{Kind: KindDefine, Subject: tool, Session: session}
	_, err := fill(&call, m, arguments, nil, api.MaxArguments)
	return call, err
}

// fill sets the arguments and context of every call that exoguard makes. It masks before it omits large values, so
// that their hashes tell nothing about a secret. It reports whether the names of some arguments are hidden.
func fill(call *api.Call, m *mask.Masker, arguments any, context map[string]any, limit int) (hidden bool, err error) {
	call.Arguments, err = encode(arguments)
	if err == nil && len(context) > 0 {
		call.Context, err = encode(context)
	}
	if err == nil {
		err = m.JSON(&call.Arguments, &call.Context)
	}
	if err == nil {
		call.Context, _, err = fit(call.Context, maxContext)
	}
	if err == nil {
		call.Arguments, hidden, err = fit(call.Arguments, limit)
	}
	return hidden, err
}

// Result describes a tool's result by its size and hash, as the Result of an api.CallReport. A result may repeat a
// secret of the tool's input.
func Result(m *mask.Masker, input, result []byte) json.RawMessage {
	hash := m.Hash(fmt.Sprintf("%x", sha256.Sum256(result)), input, result)
	return fmt.Appendf(nil, `{"result_bytes":%d,"result_sha256":%q}`, len(result), hash)
}

// fit shortens an object to at most limit bytes. It replaces the largest values with their size and hash, such as
// {"omitted_bytes":2000000,"sha256":"…"}, so that conditions on them are unknown. It never cuts a text. It also reports
// whether it replaced an object, and so hid the names of its members.
func fit(b json.RawMessage, limit int) (_ json.RawMessage, hidden bool, err error) {
	if len(b) <= limit {
		return b, false, nil
	}
	const depth = 3 // each level parses its value again
	b, hidden = shrink(b, len(b)-limit, depth)
	if len(b) > limit {
		return nil, false, fmt.Errorf("the call has %d bytes without its large values, and the limit is %d", len(b), limit)
	}
	return b, hidden, nil
}

// shrink omits the largest members of a compact JSON object, until it has saved excess bytes.
func shrink(object json.RawMessage, excess, depth int) (_ json.RawMessage, hidden bool) {
	var members map[string]json.RawMessage
	if json.Unmarshal(object, &members) != nil {
		return object, false
	}
	names := slices.SortedFunc(maps.Keys(members), func(a, b string) int {
		return cmp.Or(len(members[b])-len(members[a]), cmp.Compare(a, b))
	})
	for _, name := range names {
		old := members[name]
		short := omitted(old)
		hides := old[0] == '{'
		if excess <= 0 || len(short) >= len(old) {
			break
		}
		if hides && depth > 1 {
			const small = 4 << 10
			if inner, h := shrink(old, excess, depth-1); len(old)-len(inner) >= excess || len(inner) <= small {
				short = inner
				hides = h
			}
		}
		members[name] = short
		excess = excess - len(old) + len(short)
		hidden = hidden || hides
	}
	b, _ := encode(members) // they are valid JSON
	return b, hidden
}

// omitted returns what stands for a value: the size and hash of a string's text, or else of its JSON.
func omitted(value json.RawMessage) json.RawMessage {
	if text := ""; value[0] == '"' && json.Unmarshal(value, &text) == nil {
		value = []byte(text)
	}
	return fmt.Appendf(nil, `{"omitted_bytes":%d,"sha256":"%x"}`, len(value), sha256.Sum256(value))
}

// encode returns compact JSON without the escapes that only HTML needs.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSpace(b.Bytes()), err
}
