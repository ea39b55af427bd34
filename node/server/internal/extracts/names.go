package extracts

import (
	"cmp"
	"context"
	"slices"

	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
)

// prepareNames adapts an extraction to a chain that may have erasable names.
func (x *extraction) prepareNames() {
	if !x.Reader.View().Gates().HadErasableNames() {
		return
	}
	x.info.ErasableNames = true
	if f := &x.search.Filter; f.Subject != "" || f.Actor != "" {
		first, _ := slices.BinarySearch(x.keep, x.info.Selection.From)
		x.nameless = slices.Compact(slices.Clone(x.keep[first:]))
	}
}

// takeNameless writes the entries to keep that precede the search's next result, if their names may have been erased. A
// search by subject or actor no longer finds them.
func (x *extraction) takeNameless(ctx context.Context, next uint64) error {
	for len(x.nameless) > 0 && x.nameless[0] <= next {
		seq := x.nameless[0]
		x.nameless = x.nameless[1:]
		if seq == next {
			return nil
		}
		takeErr := x.takeIfNameless(ctx, seq)
		if err := cmp.Or(takeErr, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// takeIfNameless writes an entry that has neither a payload nor names, if it matches the other filters.
func (x *extraction) takeIfNameless(ctx context.Context, seq uint64) error {
	q := seek.Query{Filter: x.search.Filter, From: seq, To: seq + 1, Want: 1}
	q.Filter.Subject = ""
	q.Filter.Actor = ""
	for r, err := range x.Reader.Search(ctx, q) {
		if err != nil {
			return err
		}
		e, err := r.Decode()
		if err != nil {
			return nodeapi.StoreError(err)
		}
		if !e.Lacks() || e.Header.HasNames() {
			continue
		}
		if err := x.take(ctx, &r); err != nil {
			return err
		}
	}
	return nil
}
