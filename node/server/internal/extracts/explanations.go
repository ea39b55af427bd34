package extracts

import (
	"container/heap"
	"context"
	"iter"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
)

// explanations collects the redactions, sweeps and losses that explain the absent payloads of an extract. Each comes
// later in the chain than the payload, so it waits here for its turn, in 8 bytes.
type explanations struct {
	reader     *guarded.Reader
	redactions nodeapi.Redactions
	// shares is nil unless the extract proves expiry with them.
	shares *shares

	// public has the tallies and the roots of sweeps, which every caller may have.
	public  []uint64
	waiting sequenceHeap
	newest  uint64
	// known has the sweeps and losses that were added. One of them explains many payloads.
	known map[any]bool
}

func (x *explanations) add(seq uint64) {
	heap.Push(&x.waiting, seq)
	x.newest = max(x.newest, seq)
}

func (x *explanations) addPublic(seq uint64) {
	if !slices.Contains(x.public, seq) {
		x.public = append(x.public, seq)
		x.add(seq)
	}
}

// find adds the entries that explain why a record lacks its payload.
func (x *explanations) find(ctx context.Context, r *chain.Record) error {
	if found, err := x.look(ctx, r); found || err != nil {
		return err
	}
	// The store hides a payload just before the folded state shows why.
	if _, err := x.reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return err
	}
	_, err := x.look(ctx, r)
	return err
}

// look is one attempt of find. It reports whether it found an explanation.
func (x *explanations) look(ctx context.Context, r *chain.Record) (found bool, err error) {
	redaction, err := x.redactions.RedactedBy(r.Sequence)
	if err != nil {
		return false, nodeapi.StoreError(err)
	}
	if redaction != 0 {
		found = true
		x.add(redaction)
	}
	loss := x.reader.LostBy(r)
	if loss != 0 && x.isNew(loss) {
		x.add(loss)
	}
	e, _, err := chain.ErasableOf(r)
	if found || err != nil {
		return found, err
	}
	if x.shares != nil { // such an extract omits losses, so a lost payload is explained only once it has expired
		root, err := x.shares.explain(ctx, e, x.reader.View().Expiry())
		if root != 0 {
			x.addPublic(root)
		}
		if root != 0 || err != nil {
			return true, err
		}
	}
	if loss != 0 {
		return true, nil
	}
	for _, sweep := range slices.Backward(x.reader.View().Expiry().Sweeps()) {
		if sweep.Covers(e) {
			return true, x.addSweep(ctx, sweep)
		}
	}
	return false, nil
}

// isNew reports whether a sweep or loss is new, and remembers it.
func (x *explanations) isNew(key any) bool {
	if x.known == nil {
		x.known = make(map[any]bool)
	}
	known := x.known[key]
	x.known[key] = true
	return !known
}

// addSweep adds the entry of a sweep.
func (x *explanations) addSweep(ctx context.Context, sweep *chain.Sweep) error {
	if !x.isNew(sweep) {
		return nil
	}
	seq, found, err := x.reader.FindSweep(ctx, sweep)
	if found {
		x.add(seq)
	}
	return err
}

// before removes and yields the waiting entries before a sequence, in ascending order. It drops the one at that sequence.
func (x *explanations) before(end uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		last := end
		for len(x.waiting) > 0 && x.waiting[0] <= end {
			seq := heap.Pop(&x.waiting).(uint64)
			if seq == end || seq == last {
				continue
			}
			last = seq
			if !yield(seq) {
				return
			}
		}
	}
}

// sequenceHeap implements heap.Interface.
type sequenceHeap []uint64

func (h sequenceHeap) Len() int           { return len(h) }
func (h sequenceHeap) Less(i, j int) bool { return h[i] < h[j] }
func (h sequenceHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *sequenceHeap) Push(v any)        { *h = append(*h, v.(uint64)) }

func (h *sequenceHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
