//go:build js && wasm

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"syscall/js"
	"time"

	"github.com/exonode/exonode/chain/extract"
)

// verifyExtract(extract, policy, previous, views, allowLaterStart, expect); policy and previous may be null, and expect is JSON.
// The result is JSON in the member "json".
func verifyExtract(args []js.Value) (_ map[string]any, err error) {
	opts := extract.Options{AllowLaterStart: args[4].Truthy()}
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
		Completeness string   `json:"completeness"`
	}{r, r.Summary(), r.Completeness()})
	out["json"] = string(text)
	out["cosigned"] = verified(r.End.Note, &r.By)["cosigned"]
	out["trust"] = ""
	if r.Trusted {
		out["trust"] = r.Followed.String()
	}
	return out, err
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
