package submit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// check reads the rest of the input, and reports the lines that are malformed. It doesn't know
// policy, registered schemas or the chain. Afterwards, in yields the bytes that were checked, and no others.
func (r *linesRun) check(ctx context.Context, in *eventInput) (err error) {
	rewind := func() {} // with several files, each pass opens them again
	if r.f.files == nil {
		if rewind, err = in.snapshot(r.a); err != nil {
			return err
		}
	}
	var malformed uint64
	seen := make(firstUses)
	own := sync.OnceValue(func() []string { return r.ownKinds(ctx) })
	refuse := func(h *inputRecord, err error) {
		malformed++
		r.refuse(r.placeOf(h), err)
	}
	// Payloads that may vary are compared in a second pass, so that only those of repeated IDs stay in memory.
	varies := r.mapping != nil && r.mapping.File().Varies != ""
	originals := make(map[chain.Hash][]byte)
	err = r.checkEach(ctx, in, func(h *inputRecord) {
		err := seen.check(h, own)
		if varies && api.CodeOf(err) == api.Conflict {
			originals[h.Event.Key().Hash()] = nil
		} else if err != nil {
			refuse(h, err)
		}
	})
	rewind()
	if err != nil {
		return err
	}
	if len(originals) > 0 {
		err = r.checkEach(ctx, in, func(h *inputRecord) {
			err := seen.check(h, own)
			key := h.Event.Key().Hash()
			first, repeated := originals[key]
			if repeated && first == nil && err == nil {
				originals[key] = bytes.Clone(h.Event.Payload)
			} else if api.CodeOf(err) == api.Conflict && !r.mapping.Repeats(first, h.Event.Payload, h.from.Origin) {
				refuse(h, err)
			}
		})
		rewind()
		if err != nil {
			return err
		}
	}
	if r.failedFiles > 0 {
		return cli.Failf(cli.CodeInput, "correct the files, or leave them out", "--check can't read every file: nothing was submitted")
	}
	if malformed > 0 {
		return cli.Failf(cli.CodeInput, "correct the input, or omit --check to submit the other lines",
			"--check refused %s: nothing was submitted", plural.Of(malformed, "event"))
	}
	return nil
}

// ownKinds returns the kinds that the cluster has registered, or none if it doesn't answer.
func (r *linesRun) ownKinds(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, r.a.Timeout)
	defer cancel()
	c, err := r.a.Connect(ctx)
	if err != nil {
		return nil
	}
	defer c.Close()
	kinds, _ := c.Kinds(ctx, "")
	return cli.NamesOfKinds(slices.DeleteFunc(kinds, func(k client.Kind) bool { return k.BuiltIn }))
}

// checkEach visits the records that a run would submit.
func (r *linesRun) checkEach(ctx context.Context, in *eventInput, visit func(*inputRecord)) error {
	return r.eachInput(ctx, in, func(in *eventInput) error { return r.checkInput(ctx, in, visit) })
}

func (r *linesRun) checkInput(ctx context.Context, in *eventInput, visit func(*inputRecord)) error {
	grows := r.state.path != ""
	remaining, err := r.remainingRecords(ctx, in, grows)
	if err != nil {
		return err
	}
	answered := r.state.Last
	for h, err := range remaining {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return err
		case h.at() == answered, h.Err != nil && h.Unfinished && grows:
			continue
		}
		visit(&h)
	}
	return nil
}

// firstUses remembers the first event with each key.
type firstUses map[chain.Hash]firstUse

type firstUse struct {
	at      linePlace
	payload [sha256.Size]byte
}

// check returns an error if a record is invalid, or conflicts with an earlier one. It calls own only for a payload
// that doesn't fit a built-in kind.
func (seen firstUses) check(h *inputRecord, own func() []string) error {
	if h.Err != nil {
		return h.Err
	}
	ev := &h.Event
	ev.SetDefaults()
	if err := ev.Validate(0); err != nil {
		return &api.Error{Code: api.BadField, Message: err.Error()}
	}
	if kind, builtin := catalog.Lookup(ev.Kind); builtin {
		if err := kind.Validate(ev.ContentType, ev.Payload); err != nil && !slices.Contains(own(), ev.Kind) {
			return &api.Error{Code: api.PayloadInvalid, Message: err.Error()}
		}
	}
	key := ev.Key().Hash()
	this := firstUse{linePlace{File: h.file, Line: h.At.Line}, sha256.Sum256(ev.Payload)}
	first, ok := seen[key]
	if !ok {
		seen[key] = this
		return nil
	}
	if first.payload != this.payload && !h.Identity.ByContent {
		return &api.Error{Code: api.Conflict, Message: fmt.Sprintf("%v has the same id %q, but another payload", first.at, ev.ID)}
	}
	return nil
}

// snapshot fixes the input's end, and returns a function that rewinds it. It copies a pipe to a temporary
// file, once.
func (in *eventInput) snapshot(a *cli.App) (rewind func(), err error) {
	file := cmp.Or(in.file, in.copy)
	if file == nil {
		scratch, err := a.PipeCopy()
		if err != nil {
			return nil, fmt.Errorf("copy the input to check it: %w", err)
		}
		pipe := in.Closer
		file = scratch.File
		in.copy = file
		in.Closer = closer(func() error { return errors.Join(pipe.Close(), scratch.Close()) })
		if in.size, err = io.Copy(file, in.r); err != nil {
			return nil, fmt.Errorf("copy the input to check it: %w", err)
		}
	}
	rewind = func() {
		in.r = io.NewSectionReader(file, 0, in.size)
		in.n = 0
	}
	rewind()
	return rewind, nil
}

type closer func() error

func (c closer) Close() error { return c() }
