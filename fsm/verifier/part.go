package verifier

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/gates"
)

// Part is a chain with gaps, as a report about a period has it; see docs/audit/AUDIT.md. It can be read once. Nothing is proved
// before the end is reached.
type Part struct {
	// Withheld is set if the payload of the newest entry was left out on purpose.
	Withheld bool
	// Paths gets the inclusion proofs of the entries that Prove names.
	Paths map[uint64][]chain.Hash

	entries *extract.Reader
	permits *bufio.Scanner
	note    *checkpoint.Note
	edge    []extract.Subtree
	proved  []uint64 // sorted

	// permit is the next withheld permit. It is nil after the last one, or if permitErr is set.
	permit    *chain.Entry
	permitErr error
}

// NewPart reads an extract that must lead to a checkpoint. permits has the headers of the permits whose payload is withheld,
// which an extract can't express. They fill gaps of the extract.
func NewPart(entries, permits io.Reader, note *checkpoint.Note) (*Part, error) {
	r, err := extract.NewReader(entries)
	p := &Part{entries: r, permits: bufio.NewScanner(permits), note: note, Paths: make(map[uint64][]chain.Hash)}
	p.permits.Buffer(nil, 1<<20)
	return p, err
}

// Private reports whether an entry may hold an application's payload. A permit does if people approved it, or an
// emergency let it through.
func Private(h *chain.Header) bool {
	if h.Workspace != catalog.SystemWorkspace || h.Kind == catalog.KindGovernanceEscalate {
		return true
	}
	return gates.IsPermit(h.Workspace, h.Kind) && gates.BasisOf(h.Verdict) != (gates.Basis{})
}

// Size implements chain.Source.
func (p *Part) Size() uint64 { return p.note.Checkpoint.Size }

// Records implements chain.Source, but ignores the range.
func (p *Part) Records(ctx context.Context, _, _ uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		stopped := errors.New("stopped")
		err := p.each(ctx, func(e *chain.Entry) error {
			if !yield(e.Record, nil) {
				return stopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, stopped) {
			yield(chain.Record{}, err)
		}
	}
}

// each calls do for each entry, which is then the last one of the tree.
func (p *Part) each(ctx context.Context, do func(*chain.Entry) error) error {
	p.permit, p.permitErr = p.nextPermit()
	for e, err := range p.entries.Entries() {
		if err != nil {
			return err
		}
		if err := p.addGap(ctx, e.Gap, e.Header.Sequence, do); err != nil {
			return err
		}
		if err := p.addEntry(&e.Entry, e.Withheld, do); err != nil {
			return err
		}
	}
	end := p.entries.End
	if err := p.addGap(ctx, end.Gap, end.Note.Checkpoint.Size, do); err != nil {
		return err
	}
	if !p.finishTree() {
		return fmt.Errorf("%w: the entries and the withheld permits do not lead to the report's checkpoint", chain.ErrProof)
	}
	return nil
}

// addEntry adds an entry to the tree, and calls do for it.
func (p *Part) addEntry(e *chain.Entry, withheld bool, do func(*chain.Entry) error) error {
	p.Withheld = withheld
	p.add(extract.Leaf(&e.Record))
	return do(e)
}

// addGap adds the extract's gap before the entry to. If the gap begins with a withheld permit, it must consist of such
// permits, and addGap calls do for each. The root at the end shows whether they really are the gap.
func (p *Part) addGap(ctx context.Context, gap []extract.Subtree, to uint64, do func(*chain.Entry) error) error {
	if len(gap) == 0 || !p.permitIsAt(gap[0].First) {
		for _, s := range gap {
			p.add(s)
		}
		return errors.Join(p.permitErr, ctx.Err())
	}
	for seq := gap[0].First; seq < to; seq++ {
		if !p.permitIsAt(seq) {
			return missing(seq)
		}
		if err := p.addEntry(p.permit, true, do); err != nil {
			return errors.Join(err, ctx.Err())
		}
		p.permit, p.permitErr = p.nextPermit()
		if p.permitErr != nil {
			break
		}
	}
	return errors.Join(p.permitErr, ctx.Err())
}

// permitIsAt reports whether the next withheld permit has a sequence.
func (p *Part) permitIsAt(seq uint64) bool { return p.permit != nil && p.permit.Header.Sequence == seq }

// finishTree completes the proofs in Paths. It reports whether all permits were used, and the tree is the checkpoint's.
func (p *Part) finishTree() bool {
	if p.permit != nil {
		return false
	}
	root := p.root(p.join)
	return root == p.note.Checkpoint.Root && bytes.Equal(p.entries.End.Note.Bytes(), p.note.Bytes())
}

// nextPermit returns nil after the last one.
func (p *Part) nextPermit() (*chain.Entry, error) {
	if !p.permits.Scan() {
		if err := p.permits.Err(); !errors.Is(err, bufio.ErrTooLong) {
			return nil, err
		}
	}
	header, _ := base64.StdEncoding.DecodeString(p.permits.Text()) // Decode rejects what is left
	e, err := (&chain.Record{Header: header}).Decode()
	if h := &e.Header; err != nil || !gates.IsPermit(h.Workspace, h.Kind) || !Private(h) {
		return nil, fmt.Errorf("%w: the list of withheld permits has a line that is no header of an approved permit", extract.ErrFormat)
	}
	e.Record.Sequence = e.Header.Sequence
	return &e, nil
}

func missing(seq uint64) error {
	return &chain.BadEntryError{Sequence: seq, Part: chain.PartRecord, Err: errors.New("it was left out")}
}

// Prove asks for the inclusion proofs of some entries. Call it before reading.
func (p *Part) Prove(entries iter.Seq[uint64]) { p.proved = slices.Sorted(entries) }

// add appends the next subtree to the right edge of the tree, and merges siblings.
func (p *Part) add(s extract.Subtree) {
	for n := len(p.edge) - 1; n >= 0 && p.edge[n].Height == s.Height; n-- {
		s = p.join(p.edge[n], s)
		p.edge = p.edge[:n]
	}
	p.edge = append(p.edge, s)
}

func parent(left, right extract.Subtree) extract.Subtree {
	return extract.Subtree{First: left.First, Height: left.Height + 1, Root: chain.NodeHash(left.Root, right.Root)}
}

// join returns the parent of two subtrees, and extends the proofs of the entries in them.
func (p *Part) join(left, right extract.Subtree) extract.Subtree {
	first, _ := slices.BinarySearch(p.proved, left.First)
	end := right.First + 1<<left.Height
	for _, seq := range p.proved[first:] {
		if seq >= end {
			break
		}
		sibling := right.Root
		if seq >= right.First {
			sibling = left.Root
		}
		p.Paths[seq] = append(p.Paths[seq], sibling)
	}
	return parent(left, right)
}

// Root returns the root of the tree up to the newest entry.
func (p *Part) Root() chain.Hash { return p.root(parent) }

func (p *Part) root(join func(left, right extract.Subtree) extract.Subtree) chain.Hash {
	if len(p.edge) == 0 {
		return chain.EmptyRoot()
	}
	all := p.edge[len(p.edge)-1]
	for _, s := range slices.Backward(p.edge[:len(p.edge)-1]) {
		all = join(s, all)
	}
	return all.Root
}

// Verify replays the entries from first up to end, and folds the others, as [fsm.Replay.Limit] describes. The observer must check
// why payloads are absent.
//
// It requires all that shows where a period lies: the range, the entries on both sides of it, the last entry, and each recovery
// with the entry before it. Between recoveries, times ascend.
func (p *Part) Verify(ctx context.Context, first, end uint64, o Observer) *Result {
	r := new(Result)
	run := newPass(o, r, idsInMemory)
	defer run.close()
	run.audit.Limit(first, end)
	var earlier []uint64
	err := p.each(ctx, func(e *chain.Entry) error {
		h := &e.Header
		if err := r.checkPlace(h, first, end); err != nil {
			return err
		}
		// The report must have the earlier entries that the period redacts.
		inPeriod := first <= h.Sequence && h.Sequence < end
		if target, ok := e.Redacts(); ok && inPeriod && target < first {
			if _, known := slices.BinarySearch(earlier, target); !known {
				return missing(target)
			}
		}
		if h.Sequence < first {
			earlier = append(earlier, h.Sequence)
		}
		if err := run.entry(e); err != nil {
			return &chain.BadEntryError{Sequence: h.Sequence, Part: chain.PartCheck, Err: err}
		}
		r.Head = chain.Head{Size: h.Sequence + 1, Hash: e.Hash, Time: h.Time}
		r.Epoch = h.Epoch
		r.Entries++
		if o.Progress != nil && r.Entries%1024 == 0 {
			o.Progress(chain.Progress{Done: r.Entries})
		}
		return nil
	})
	if err == nil && r.Head.Size < p.Size() {
		err = missing(p.Size() - 1)
	}
	_ = run.finish(err) // the result has it
	return r
}

// checkPlace checks that the next entry of a part follows r.Head, and that the gap between them hides no required entry.
// The period is [first, end).
func (r *Result) checkPlace(h *chain.Header, first, end uint64) error {
	bad := func(part chain.Part, problem string) error {
		return &chain.BadEntryError{Sequence: h.Sequence, Part: part, Err: errors.New(problem)}
	}
	next := r.Head.Size
	gap := h.Sequence > next
	recovers := h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindChainRecover
	newEpoch := h.Epoch != r.Epoch
	switch {
	case gap && next < 3: // the chain's genesis
		return missing(next)
	case gap && next <= end && h.Sequence >= first:
		beforePeriod := max(first, 1) - 1
		return missing(max(next, beforePeriod))
	case next > 0 && recovers != newEpoch, next > 0 && recovers && gap:
		return bad(chain.PartEpoch, "a recovery, or the entry before one, was left out")
	case next > 0 && !recovers && h.Time <= r.Head.Time:
		return bad(chain.PartTime, "it is not later than the previous entry")
	case !gap && h.Previous != r.Head.Hash:
		return bad(chain.PartLink, "it doesn't follow the previous entry")
	}
	return nil
}

// Sweep is a sweep with its entry.
type Sweep struct {
	Entry uint64
	*chain.Sweep
}

// Replaces reports whether s has the same retention periods as an earlier sweep, and covers every payload that it covers.
func (s Sweep) Replaces(old Sweep) bool {
	sameRule := func(a, b chain.Cutoff) bool {
		bothForever := a.Before == 0 && b.Before == 0
		samePeriod := s.Clock-a.Before == old.Clock-b.Before
		return a.What == b.What && (bothForever || samePeriod)
	}
	if !slices.EqualFunc(s.Rules, old.Rules, sameRule) {
		return false
	}
	both := chain.NewExpiry([]*chain.Sweep{old.Sweep}).With(s.Sweep)
	return len(both.Sweeps()) == 1
}
