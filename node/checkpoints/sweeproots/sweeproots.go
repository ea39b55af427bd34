// Package sweeproots is a node's work on the roots of sweeps. The leader records them, voters check them, and extracts prove
// expiry with them. docs/decisions/0043-customers-check.md has the design.
package sweeproots

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/seek"
)

// window is how far apart two open entries may be, and still be looked up together.
const window = 4096

var (
	sweepEntries = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.ExpireKind}
	rootEntries  = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: sweeproot.Kind, Source: sweeproot.Source}
)

// Ledger is what a Builder reads. It must be safe for concurrent use.
type Ledger interface {
	Header(seq uint64) ([]byte, error)
	Outlines(from, to uint64, visit func(*seek.Outline)) error
	Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error]
}

// Builder builds the trees of sweeps from a node's index. It stores nothing on the disk, and is safe for concurrent use.
type Builder struct {
	// Ledger returns a reader that ends its waits with a context.
	Ledger func(context.Context) Ledger
	// Workspaces returns those that have one of the first size entries.
	Workspaces func(ctx context.Context, size uint64) ([]string, error)

	last atomic.Pointer[built]
}

// built is the tree of a sweep. It is immutable.
type built struct {
	sweep  uint64
	tree   *sweeproot.Tree
	owners map[uint64]string
}

// Newest describes a chain's newest sweep.
type Newest struct {
	// Sweep is the sweep's sequence, and Root that of its root, or 0 if it has none yet.
	Sweep, Root uint64
	Statement   sweeproot.Statement
}

// Newest finds the newest sweep of a view, which must have one. The ledger must have the view's entries.
func (b *Builder) Newest(ctx context.Context, view *fsm.View) (n Newest, err error) {
	sweeps := view.Expiry().Sweeps()
	size := view.Head().Size
	if n.Sweep, err = b.lastSweep(ctx, sweeps[len(sweeps)-1].Size, size); err != nil {
		return n, err
	}
	if n.Sweep == 0 {
		return n, fmt.Errorf("the newest sweep is not among the first %d entries of the ledger", size)
	}
	for r, err := range b.search(ctx, rootEntries, n.Sweep, size, false) {
		if err != nil {
			return n, err
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil {
			return n, err
		}
		if s, ok := sweeproot.Read(&h); ok && s.Sweep == n.Sweep {
			return Newest{Sweep: n.Sweep, Root: h.Sequence, Statement: s}, nil
		}
	}
	return n, nil
}

// Check compares a root with the chain before it. expiry is the effect of the sweeps in that chain. The error wraps
// sweeproot.ErrFalse, unless the node couldn't read something.
func (b *Builder) Check(ctx context.Context, h *chain.Header, expiry *chain.Expiry) error {
	s, ok := sweeproot.Read(h)
	if !ok {
		return nil
	}
	newest, err := b.lastSweep(ctx, s.Sweep, h.Sequence)
	if err == nil && newest != s.Sweep { // a sweep whose outcome the leader didn't know has overtaken the root
		expiry, err = b.foldAgain(ctx, s.Sweep)
	}
	if _, lost := errors.AsType[*chain.LostError](err); lost {
		return nil // no one can check it any more, and waiting would stop all checkpoints
	}
	if err != nil {
		return err
	}
	tree, err := b.Tree(ctx, s.Sweep, expiry)
	if err != nil {
		return err
	}
	return s.Compare(tree)
}

// Tree returns the tree of the sweep with a sequence. expiry is the effect of the sweeps up to that one.
func (b *Builder) Tree(ctx context.Context, sweep uint64, expiry *chain.Expiry) (_ *sweeproot.Tree, err error) {
	last := b.last.Load()
	if last == nil {
		last = new(built)
	} else if last.sweep == sweep {
		return last.tree, nil
	}
	ledger := b.Ledger(ctx)
	in := sweeproot.Input{Expiry: expiry}
	if in.Header, err = ledger.Header(sweep); err != nil {
		return nil, err
	}
	if h, err := chain.DecodeHeader(in.Header); err != nil || h.Workspace != catalog.SystemWorkspace || h.Kind != chain.ExpireKind {
		return nil, fmt.Errorf("%w: entry %d is not a sweep", sweeproot.ErrFalse, sweep)
	}
	if in.Workspaces, err = b.Workspaces(ctx, sweep); err != nil {
		return nil, err
	}
	if in.Owners, err = ownersOf(ledger, sweeproot.OpenEntries(expiry), last.owners); err != nil {
		return nil, err
	}
	tree := sweeproot.NewTree(in)
	b.last.Store(&built{sweep: sweep, tree: tree, owners: in.Owners})
	return tree, nil
}

// ownersOf returns the workspace of each of some ascending sequences. known may have some of them.
func ownersOf(ledger Ledger, open []uint64, known map[uint64]string) (map[uint64]string, error) {
	owners := make(map[uint64]string, len(open))
	var unknown []uint64
	for _, seq := range open {
		owners[seq] = known[seq]
		if known[seq] == "" {
			unknown = append(unknown, seq)
		}
	}
	note := func(o *seek.Outline) {
		if _, isOpen := owners[o.Sequence]; isOpen {
			owners[o.Sequence] = o.Entry.Workspace
		}
	}
	for i, seq := range unknown {
		if owners[seq] != "" {
			continue
		}
		end := seq + 1
		for _, later := range unknown[i:] {
			if later >= seq+window {
				break
			}
			end = later + 1
		}
		if err := ledger.Outlines(seq, end, note); err != nil {
			return nil, err
		}
		if owners[seq] == "" {
			return nil, fmt.Errorf("the index lacks entry %d", seq)
		}
	}
	return owners, nil
}

// lastSweep returns the sequence of the last sweep in [from, to), or 0.
func (b *Builder) lastSweep(ctx context.Context, from, to uint64) (uint64, error) {
	for r, err := range b.search(ctx, sweepEntries, from, to, true) {
		if lost, ok := errors.AsType[*chain.LostError](err); ok && !lost.Loss.Headers {
			return lost.Sequence, nil // the state has the sweep, and the tree needs only its header
		}
		return r.Sequence, err
	}
	return 0, nil
}

// foldAgain returns the effect of the sweeps up to a sequence.
func (b *Builder) foldAgain(ctx context.Context, last uint64) (expiry *chain.Expiry, _ error) {
	for r, err := range b.search(ctx, sweepEntries, 0, last+1, false) {
		if err != nil {
			return nil, err
		}
		e, err := r.Decode()
		if err != nil {
			return nil, err
		}
		sweep, err := e.Sweep()
		if sweep == nil {
			return nil, fmt.Errorf("the sweep in entry %d can't be read: %w", r.Sequence, err)
		}
		expiry = expiry.With(sweep)
	}
	return expiry, nil
}

func (b *Builder) search(ctx context.Context, filter chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return b.Ledger(ctx).Search(ctx, seek.Query{Filter: filter, From: from, To: to, Reverse: reverse})
}
