package verifier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// A node can't supply an entry whose header is lost, or whose payload is lost in workspace system. Its chain then can't
// be replayed. The entries after the loss can still be checked as a partial export is.

// afterLoss returns the first entry after the loss that made a read fail.
func afterLoss(err error) (next uint64, lost bool) {
	if e, ok := errors.AsType[*chain.LostError](err); ok {
		return e.Loss.Last + 1, true
	}
	if api.ReasonOf(err) == api.EntryLost {
		return api.AsError(err).Sequence, true
	}
	return 0, false
}

// ResumesAt returns the first entry at which an export can begin after the loss that made a read fail.
func ResumesAt(err error) (from uint64, lost bool) {
	next, lost := afterLoss(err)
	return nextTile(next) + 1, lost
}

// nextTile rounds a sequence up to the start of a tile. The tree up to there can be had without any earlier header.
func nextTile(seq uint64) uint64 {
	return (seq + chain.TileWidth - 1) / chain.TileWidth * chain.TileWidth
}

// Resume continues after err, as long as that is about a lost entry. It checks the links of the next few entries, and
// passes them to seen. It then calls run with the point that they lead to. It returns the last error.
func (c Chain) Resume(ctx context.Context, err error, seen func(*chain.Entry), run func(first uint64, start *chain.Start) error) error {
	var previous uint64
	for {
		first, lost := afterLoss(err)
		if !lost || first <= previous {
			return err
		}
		if c.ReadTile == nil || nextTile(first) >= c.Source.Size() { // there is no point to resume from
			return err
		}
		previous = first
		var start *chain.Start
		start, err = c.startAfter(ctx, first, seen)
		if err == nil {
			err = run(first, start)
		}
	}
}

// startAfter checks the entries from first to the start of the next tile, and returns the point after them. Only the
// root at the end of the chain confirms its tree.
func (c Chain) startAfter(ctx context.Context, first uint64, seen func(*chain.Entry)) (*chain.Start, error) {
	last := nextTile(first)
	edge, err := c.storedTiles(ctx).edge(last)
	if err != nil {
		return nil, err
	}
	tree, err := chain.NewTree(last, edge)
	if err != nil {
		return nil, err
	}
	head := chain.Head{Size: first}
	for r, err := range c.Source.Records(ctx, first, last+1) {
		if err != nil {
			return nil, err
		}
		e, err := r.Check()
		if err != nil {
			return nil, err
		}
		h := &e.Header
		linked := head.Size == first || h.Previous == head.Hash // the hash before the first entry is lost
		if h.Sequence != head.Size || !linked {
			return nil, &chain.BadEntryError{Sequence: head.Size, Part: chain.PartLink, Err: errors.New("it doesn't follow the previous entry")}
		}
		seen(&e)
		head = chain.Head{Size: h.Sequence + 1, Hash: e.Hash, Time: h.Time}
		if h.Sequence == last {
			tree.Append(r.Header, nil)
			return &chain.Start{ChainID: h.ChainID, Epoch: h.Epoch, Head: head, Tree: tree}, nil
		}
	}
	return nil, errors.Join(ctx.Err(), fmt.Errorf("the source ended before entry %d", head.Size))
}

// verifyRest checks the entries after the loss that has ended a pass, and makes that loss a problem. It returns the
// error that ended these checks.
func (r *Result) verifyRest(ctx context.Context, c Chain, ended error) error {
	growing, ok := c.Source.(chain.Growing)
	if _, lost := afterLoss(ended); !lost || !ok {
		return ended
	}
	var resumed []uint64
	err := c.Resume(ctx, ended, r.noteLosses, func(first uint64, start *chain.Start) error {
		resumed = append(resumed, first)
		source := struct{ chain.Growing }{growing} // hides the store's indexes, whose check needs all entries
		report, err := chain.Verify(ctx, source, chain.VerifyOptions{
			Start:   start,
			Head:    c.Head,
			Root:    c.Root,
			Tiles:   c.Tiles,
			Scratch: Scratch,
			Check: func(e *chain.Entry) error {
				r.noteLosses(e)
				return nil
			},
		})
		if err == nil {
			r.Rest = &Rest{From: first, To: report.Head.Size, Hash: report.Head.Hash, Root: report.Root}
		}
		return err
	})
	part := PartLost
	why := errors.New("it can't be read, and the chain records a loss there")
	if r.Rest == nil || !r.recordsLossesBefore(resumed) {
		part = chain.PartRecord
		why = fmt.Errorf("it can't be read, and no entry that was verified confirms the node's reason: %w", ended)
	}
	r.found(new(r.Head.Size), part, why)
	return err
}

// recordsLossesBefore reports whether a recorded loss ends just before each of some entries.
func (r *Result) recordsLossesBefore(entries []uint64) bool {
	for _, seq := range entries {
		if !slices.ContainsFunc(r.Losses, func(l chain.Loss) bool { return l.Last+1 == seq }) {
			return false
		}
	}
	return true
}

// noteLosses adds the losses that an entry records. Package chain reports errors in them.
func (r *Result) noteLosses(e *chain.Entry) {
	recorded, _ := e.Losses()
	r.Losses = append(r.Losses, recorded...)
}
