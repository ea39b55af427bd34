package events

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// maxGap is the number of other entries that listErased reads rather than start another listing.
const maxGap = 100

// erasureList returns the entries that an erasure lists, given its sequence or that of its request.
func erasureList(ctx context.Context, r client.Reader, seq uint64) (seqlist.List, error) {
	e, err := r.Get(ctx, seq)
	if err != nil {
		return seqlist.List{}, err
	}
	v, err := cli.EntryView(&e)
	if err != nil {
		return seqlist.List{}, err
	}
	p, ok := cli.ErasureIn(&v)
	if !ok {
		return seqlist.List{}, &api.Error{
			Code: api.NotFound, Message: fmt.Sprintf("entry %d is neither an erasure nor the request for one", seq),
			Hint: "`exonode list --workspace system --kind chain.erase` shows the erasures, and `exonode request list` those that wait",
		}
	}
	return seqlist.Parse(p.Entries, seq)
}

// listErased is like Reader.List, but yields only the entries of a list. It uses listings because they leave out what the
// caller may not read: the chain would record each refused Get.
func listErased(ctx context.Context, r client.Reader, q client.ListQuery, list seqlist.List) iter.Seq2[client.Entry, error] {
	type span struct{ from, to uint64 }
	var spans []span
	for seq := range list.All() {
		beyond := q.To != 0 && seq >= q.To
		if seq < q.From || beyond {
			continue
		}
		if n := len(spans); n > 0 && seq-spans[n-1].to <= maxGap {
			spans[n-1].to = seq + 1
		} else {
			spans = append(spans, span{from: seq, to: seq + 1})
		}
	}
	if q.Reverse {
		slices.Reverse(spans)
	}
	return func(yield func(client.Entry, error) bool) {
		for _, s := range spans {
			q.From = s.from
			q.To = s.to
			for e, err := range r.List(ctx, q) {
				if err == nil && !list.Has(e.Sequence) {
					continue
				}
				if !yield(e, err) {
					return
				}
			}
		}
	}
}
