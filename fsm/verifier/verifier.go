// Package verifier decides whether a chain is valid. It combines all checks: those of package chain
// (encodings, links, times, redactions, sweeps, losses, the tree), the replay of governance, the schemas of payloads,
// tallies, and the uniqueness of IDs.
//
// The commands verify, backup verify, restore, audit report and audit verify call this package, so they
// reject the same chains. It prints nothing, and needs a temporary file only for a long chain.
package verifier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// Chain is a chain to verify, with what its store says about it. Only Source is required.
type Chain struct {
	// Source has the entries from 0 on. Only an *export.Reader may begin later.
	Source chain.Source
	// Head and Root are the expected end of the chain.
	Head *chain.Head
	Root *chain.Hash
	// Tiles are the stored tiles.
	Tiles chain.TileReader
	// Lookup is the stored index of keys, with which each entry is compared. For a store, it must be safe for concurrent use.
	Lookup func(chain.Key) (chain.Slot, bool, error)
	// ReadTile returns at least the first width hashes of a tile, even a partial one. With it, the entries after a loss
	// can be checked.
	ReadTile func(ctx context.Context, level int, index uint64, width int) ([]byte, error)
	// IndexProgress follows the check of a store's indexes, which runs beside that of the entries. It is called on other goroutines.
	IndexProgress func(percent int)
}

// store is a source whose indexes can be checked in the background; see ledger.Source.
type store interface {
	chain.Growing
	StartIndexCheck(ctx context.Context, slots bool, progress func(percent int)) (see func([]chain.Entry) bool, wait func() error)
}

// checking is a store whose indexes are being checked.
type checking struct {
	chain.Growing
	wait func() error
}

// CheckIndexes implements chain.Indexed.
func (c checking) CheckIndexes(context.Context) error { return c.wait() }

// Observer follows a verification, and can't weaken it. Its functions may be nil. They run on the
// calling goroutine, and an entry is only valid during the call.
//
// Before and After get the entries in order, until the first problem is found. Repeated IDs and missing
// payloads are only found at the end, so discard all that was observed unless the chain is valid.
type Observer struct {
	// Before is called before an entry is replayed, and After once it has passed. An error from After
	// ends the verification, and doesn't count against the chain.
	Before   func(*chain.Entry, State)
	After    func(*chain.Entry, State) error
	Progress func(chain.Progress)
}

// State is the folded state of the entries that were replayed so far. It stays empty if the chain
// doesn't begin with entry 0.
type State interface{ View() *fsm.View }

// Verify verifies a chain, in bounded memory. It continues after problems that leave the later entries
// meaningful, such as a wrong verdict.
//
// The result is never nil, and lists the chain's problems. An error means that verification could not
// finish: it comes from reading, from ctx or from the observer, or wraps ErrTemporary or gates.ErrNewerRules.
func Verify(ctx context.Context, c Chain, o Observer) (*Result, error) {
	return verify(ctx, c, o, idsInMemory)
}

// verify is Verify with a limit on the IDs in memory.
func verify(ctx context.Context, c Chain, o Observer, mostIDs int) (*Result, error) {
	r := &Result{source: c.Source}
	p := newPass(o, r, mostIDs)
	defer p.close()
	p.index = c.Lookup
	if c.Lookup != nil {
		p.audit.Lookup = p.lookup
	}

	r.From = c.From()
	if r.Replayed() {
		p.tallies = tally.NewChecker()
	}
	var err error
	r.VerifyReport, err = c.read(ctx, p.prepare, p.entry, o.Progress)
	err = r.verifyRest(ctx, c, err)
	return r, p.finish(err)
}

// From returns the first entry. It is 0 unless the chain is a partial export.
func (c Chain) From() uint64 {
	if file, ok := c.Source.(*export.Reader); ok {
		return file.Info().From
	}
	return 0
}

// read runs the checks of package chain, of an export's frame and of a store's indexes. It passes each entry to check.
// prepare, unless nil, is like chain.VerifyOptions.Prepare. sealed says whether c.Lookup is known to have those entries.
func (c Chain) read(ctx context.Context, prepare func(entries []chain.Entry, sealed bool), check func(*chain.Entry) error,
	progress func(chain.Progress),
) (chain.VerifyReport, error) {
	var checkIndexes func([]chain.Entry) bool // set below, for a store
	options := chain.VerifyOptions{Head: c.Head, Root: c.Root, Tiles: c.Tiles, Check: check, Progress: progress, Scratch: Scratch}
	options.Prepare = func(entries []chain.Entry) {
		sealed := false
		if checkIndexes != nil {
			sealed = checkIndexes(entries)
		}
		if prepare == nil {
			return
		}
		// Large entries come in parts of a tile, which checkIndexes can't confirm. At least their lookups use all cores.
		if !sealed && checkIndexes != nil && len(entries) < chain.TileWidth {
			sealed = c.areSealed(entries)
		}
		prepare(entries, sealed)
	}
	switch source := c.Source.(type) {
	case *export.Reader:
		return export.Verify(ctx, source, options)
	case store:
		ctx, cancel := context.WithCancel(ctx)
		indexes := checking{Growing: source}
		checkIndexes, indexes.wait = source.StartIndexCheck(ctx, prepare != nil && c.Lookup != nil, c.IndexProgress)
		defer indexes.wait() // after an error in the entries, the result doesn't matter
		defer cancel()
		c.Source = indexes
	}
	return chain.Verify(ctx, c.Source, options)
}

// areSealed reports whether Lookup has each of some entries as sealed.
func (c Chain) areSealed(entries []chain.Entry) bool {
	if c.Lookup == nil {
		return false
	}
	for i := range entries {
		h := &entries[i].Header
		if slot, ok, _ := c.Lookup(h.Key()); !ok || slot != (chain.Slot{State: chain.SlotSealed, Sequence: h.Sequence}) {
			return false
		}
	}
	return true
}

// pass is a verification in progress.
type pass struct {
	Observer
	result *Result
	audit  *fsm.Audit
	ids    *usedIDs
	erased erased
	// tallies is nil unless the chain has all entries from 0 on.
	tallies *tally.Checker
	roots   sweepRoots
	// failed is an error that isn't the chain's fault. chain.Verify blames the entry for any error.
	failed error

	// index is Chain.Lookup. sealed has the ranges of entries ahead that are known to be in the index: each end by its start.
	index  func(chain.Key) (chain.Slot, bool, error)
	sealed sync.Map
	// current is the entry in the replay. sealedTo is the end of the newest such range that the replay has reached.
	current  *chain.Entry
	sealedTo uint64
}

func newPass(o Observer, r *Result, mostIDs int) *pass {
	p := &pass{Observer: o, result: r, audit: fsm.NewAudit(), ids: newUsedIDs(mostIDs)}
	p.audit.Target = p.target
	p.audit.Request = p.request
	p.audit.Wrong = func(seq uint64, err error) { r.found(&seq, chain.PartCheck, err) }
	return p
}

func (p *pass) close() {
	p.ids.close()
	p.erased.close()
	p.roots.runs.close()
}

// prepare does what can be done for entries out of order.
func (p *pass) prepare(entries []chain.Entry, sealed bool) {
	p.audit.Prepare(entries)
	if sealed {
		first := entries[0].Record.Sequence
		p.sealed.Store(first, first+uint64(len(entries)))
	}
}

// lookup implements fsm.Replay.Lookup.
func (p *pass) lookup(key chain.Key) (chain.Slot, bool, error) {
	if h := &p.current.Header; h.Sequence < p.sealedTo && key == h.Key() {
		return chain.Slot{State: chain.SlotSealed, Sequence: h.Sequence}, true, nil
	}
	return p.index(key)
}

// entry checks an entry that has passed the checks of package chain.
func (p *pass) entry(e *chain.Entry) error {
	r := p.result
	p.current = e
	if p.index != nil && e.Header.Sequence >= p.sealedTo {
		if end, ok := p.sealed.LoadAndDelete(e.Header.Sequence); ok {
			p.sealedTo = end.(uint64)
		}
	}
	r.noteRecovery(e)
	r.noteLosses(e)
	own, about, err := fsm.UsesOf(e)
	if err != nil {
		return err
	}
	p.failed = p.ids.note(own, about, e.Header.Sequence)
	if p.failed != nil {
		return p.failed
	}
	if p.Before != nil && len(r.Problems) == 0 {
		p.Before(e, p.audit)
	}
	if r.Replayed() {
		if err := p.audit.Check(e); err != nil {
			return err
		}
		p.failed = cmp.Or(p.failed, p.erased.note(e))
		if p.failed != nil {
			return p.failed
		}
	}
	if p.tallies != nil {
		if err := p.tallies.Add(&e.Header, e.Record.Header); err != nil {
			r.found(new(e.Header.Sequence), chain.PartCheck, err)
		}
		if err := p.roots.add(e); errors.Is(err, sweeproot.ErrFalse) {
			r.found(new(e.Header.Sequence), chain.PartCheck, err)
		} else if err != nil {
			p.failed = err
			return err
		}
	}
	if p.After != nil && len(r.Problems) == 0 {
		p.failed = p.After(e, p.audit)
	}
	return p.failed
}

// target implements fsm.Replay.Target. It keeps an error from the replay, which would blame the chain.
func (p *pass) target(seq uint64) (h *chain.Header, _ error) {
	h, _, p.failed = p.erased.header(seq)
	return h, nil
}

// request implements fsm.Replay.Request, like target.
func (p *pass) request(seq uint64) (payload []byte, _ error) {
	_, payload, p.failed = p.erased.header(seq)
	return payload, nil
}

// TooOld returns the error for an entry that raises the rules beyond this build's. Unlike a replay's error, it doesn't blame the entry.
func TooOld(sequence uint64) error {
	return fmt.Errorf("%w: it supports rules up to version %d, but entry %d puts a later version in force",
		gates.ErrNewerRules, gates.NewestRules, sequence)
}

// finish completes the result. ended is the error that ended the pass, or nil. finish returns it
// unless it is a problem of the chain.
func (p *pass) finish(ended error) error {
	r := p.result
	r.Replay = p.audit.Report()
	r.Payloads, r.UnknownPayloads = p.audit.Payloads()
	unsorted := p.ids.twice(func(first, again uint64) {
		r.found(&again, chain.PartCheck, fmt.Errorf("its event has the workspace, source and id of entry %d", first))
	})
	switch bad, isBad := errors.AsType[*chain.BadEntryError](ended); {
	case p.failed != nil:
		r.unfinished = p.failed
	case isBad && errors.Is(bad.Err, gates.ErrNewerRules): // nothing is known to be wrong with the chain
		r.unfinished = TooOld(bad.Sequence)
	case isBad:
		r.found(&bad.Sequence, bad.Part, bad.Err)
	case errors.Is(ended, export.ErrFormat), errors.Is(ended, export.ErrOrder):
		r.found(nil, PartExport, ended)
	default:
		r.unfinished = ended
	}
	r.unfinished = cmp.Or(r.unfinished, unsorted)
	return r.unfinished
}
