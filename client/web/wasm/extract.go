//go:build js && wasm

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall/js"
	"time"

	"github.com/exonode/exonode/chain/extract"
)

// verifyExtract(extract, policy, previous, views, allowLaterStart, expect, allowIncomplete, memory); policy and previous may
// be null, and expect and memory are JSON.
// The result is JSON in the member "json".
func verifyExtract(args []js.Value) (_ map[string]any, err error) {
	opts := extract.Options{AllowLaterStart: args[4].Truthy(), AllowIncomplete: args[6].Truthy()}
	if opts.Memory, err = parseMemory(args[7].String()); err != nil {
		return nil, fmt.Errorf("%w memory: %w", errArgument, err)
	}
	if opts.Expect, err = parseExpect(args[5].String()); err != nil {
		return nil, fmt.Errorf("%w expect: %w", errArgument, err)
	}
	in, err := readerAt(args, 0)
	if err != nil {
		return nil, err
	}
	if !args[1].IsNull() {
		if opts.Trust, err = policyAt(args, 1); err != nil {
			return nil, err
		}
	}
	if !args[2].IsNull() {
		if opts.Previous, err = readerAt(args, 2); err != nil {
			return nil, err
		}
	}
	out := make(map[string]any)
	if args[3].Truthy() {
		views := js.Global().Get("Array").New()
		out["views"] = views
		opts.Each = func(e *extract.Entry) error {
			view, err := extract.View(&e.Entry)
			views.Call("push", string(view))
			return err
		}
	}
	r, err := extract.Verify(in, opts)
	if err != nil {
		return nil, err
	}
	if r.Size > maxSafe {
		return nil, fmt.Errorf("%w: a tree of %d entries", errSize, r.Size)
	}
	text, err := json.Marshal(struct {
		*extract.Result
		Summary      []string `json:"summary"`
		Details      []string `json:"details"`
		Completeness string   `json:"completeness"`
	}{r, inOwnWords(r.Summary()), r.Details(), r.Completeness()})
	out["json"] = string(text)
	out["cosigned"] = verified(r.End.Note, &r.By)["cosigned"]
	if r.Mark != nil {
		opts.Memory = append(opts.Memory, *r.Mark)
	}
	memory, _ := json.Marshal(opts.Memory) // strings, numbers and hashes always encode
	out["memory"] = string(memory)
	out["trust"] = ""
	if r.Trusted && !slices.Contains(r.Inconclusive, extract.Future) {
		out["trust"] = r.Followed.String()
	}
	return out, err
}

// inOwnWords replaces the command's flags in some lines with the options of JavaScript.
func inOwnWords(lines []string) []string {
	options := strings.NewReplacer("--allow-incomplete", "allowIncomplete", "--expect-", "expect.",
		"run `exonode trust forget`", "drop the memory of those checks")
	for i := range lines {
		lines[i] = options.Replace(lines[i])
	}
	return lines
}

// parseMemory returns a list that isn't nil.
func parseMemory(text string) ([]extract.Mark, error) {
	marks := []extract.Mark{}
	if err := json.Unmarshal([]byte(text), &marks); err != nil {
		return nil, err
	}
	for i := range marks {
		if err := marks[i].Check(); err != nil {
			return nil, err
		}
	}
	return marks, nil
}

// parseExpect refuses unknown and empty members, so that a slip doesn't turn a check off.
func parseExpect(text string) (x extract.Expect, err error) {
	var members map[string]any
	if err := json.Unmarshal([]byte(text), &members); err != nil {
		return x, err
	}
	for name, value := range members {
		word, _ := value.(string)
		valid := false
		switch name {
		case "workspace":
			x.Workspace = word
			valid = word != ""
		case "kept":
			x.Kept = word
			valid = word != ""
		case "complete":
			x.Complete, valid = value.(bool)
		case "intact":
			x.Intact, valid = value.(bool)
		case "from":
			x.From, valid = parseTime(word)
		case "to":
			x.To, valid = parseTime(word)
		}
		if !valid {
			return x, fmt.Errorf("%q is unknown or invalid: want workspace (a name), complete or intact (a boolean), kept (a period), from or to (a date, or RFC 3339)", name)
		}
	}
	return x, x.Check()
}

func parseTime(text string) (_ *time.Time, valid bool) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t, err = time.Parse(time.DateOnly, text)
	}
	return &t, err == nil
}

// arrayReader reads a Uint8Array without copying all of it.
type arrayReader struct{ rest js.Value }

func readerAt(args []js.Value, i int) (io.Reader, error) {
	if !args[i].InstanceOf(js.Global().Get("Uint8Array")) {
		return nil, fmt.Errorf("%w %d: want a Uint8Array", errArgument, i)
	}
	return &arrayReader{args[i]}, nil
}

// Read implements io.Reader.
func (r *arrayReader) Read(p []byte) (int, error) {
	if r.rest.Length() == 0 {
		return 0, io.EOF
	}
	n := js.CopyBytesToGo(p, r.rest)
	r.rest = r.rest.Call("subarray", n)
	return n, nil
}
