package ledger

import (
	"sort"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/ledger/segments"
)

// within narrows [from, to) to the entries that may match a filter's times. If sorted is true, they
// all match. Times ascend, except after a recovery that moved the time back because a clock had
// been ahead. If the range contains such a recovery, the scan must check the time of each entry.
func (r Reader) within(f *chain.Filter, from, to uint64) (first, last uint64, sorted bool, err error) {
	if f.TimeFrom == 0 && f.TimeTo == 0 || from >= to {
		return from, to, true, nil
	}
	// A lost header has no time. Leave those out only if a later entry shows that they are too old.
	if kept := r.afterLostHeaders(to); kept > from && f.TimeFrom != 0 {
		if h, err := r.headerAt(kept); err == nil && h.Time <= f.TimeFrom {
			from = kept
		}
	}
	first, last, sorted = to, from, true
	for end := to; end > from; {
		begin, err := r.risesFrom(end)
		if err != nil {
			return 0, 0, false, err
		}
		sorted = sorted && begin <= from
		begin = max(begin, from)
		low, high := begin, end
		if f.TimeFrom != 0 {
			low, err = r.seekTime(f.TimeFrom, begin, end)
		}
		if f.TimeTo != 0 && err == nil {
			high, err = r.seekTime(f.TimeTo, begin, end)
		}
		if err != nil {
			return 0, 0, false, err
		}
		if low < high {
			first, last = min(first, low), max(last, high)
		}
		end = begin
	}
	return first, max(first, last), sorted, nil
}

// risesFrom returns the first entry from which times ascend up to end, which must be above 0. This
// is entry 0, or the last recovery that moved the time back.
func (r Reader) risesFrom(end uint64) (uint64, error) {
	last, err := r.headerAt(end - 1)
	if err != nil || last.Epoch == 0 {
		return 0, err
	}
	if first, ok := r.store.rises.Load(last.Epoch); ok {
		return first.(uint64), nil
	}
	first, err := r.findRise(last, end)
	if err == nil {
		r.store.rises.Store(last.Epoch, first)
	}
	return first, err
}

// findRise is risesFrom without its memory. last is the header before end.
func (r Reader) findRise(last chain.Header, end uint64) (_ uint64, err error) {
	kept := r.afterLostHeaders(end)
	for err == nil && last.Epoch > 0 {
		var begin uint64
		begin, err = r.search(kept, end, func(h *chain.Header) bool { return h.Epoch >= last.Epoch })
		if err != nil || begin == kept {
			break
		}
		var before, recovery chain.Header
		if before, err = r.headerAt(begin - 1); err == nil {
			recovery, err = r.headerAt(begin)
		}
		if err == nil && recovery.Time <= before.Time {
			return begin, nil
		}
		last = before
	}
	return kept, err
}

// afterLostHeaders returns the entry after the last loss of headers that ends before entry end-1, or 0.
func (r Reader) afterLostHeaders(end uint64) (kept uint64) {
	for _, l := range r.store.erasures.Losses() {
		if l.Headers && l.Last+1 < end {
			kept = max(kept, l.Last+1)
		}
	}
	return kept
}

// seekTime returns the first entry of [from, to) whose time is t or later, or to if there is none.
// Times must ascend in this range.
func (r Reader) seekTime(t int64, from, to uint64) (uint64, error) {
	return r.search(from, to, func(h *chain.Header) bool { return h.Time >= t })
}

// search returns the first entry of [from, to) that satisfies there. All later entries must satisfy
// it too.
func (r Reader) search(from, to uint64, there func(*chain.Header) bool) (uint64, error) {
	// Most searches are for recent entries, and shouldn't need the archive. So try the oldest local entry first.
	local := from + uint64(sort.Search(int(to-from), func(i int) bool {
		segment, _ := r.store.files.At(from + uint64(i)) // the read reports the error
		return segment.Tier != segments.Archived
	}))
	if from < local && local < to {
		h, err := r.headerAt(local)
		if err != nil {
			return 0, err
		}
		if there(&h) {
			to = local
		} else {
			from = local + 1
		}
	}
	var failed error
	n := sort.Search(int(to-from), func(i int) bool {
		if failed != nil {
			return true
		}
		h, err := r.headerAt(from + uint64(i))
		failed = err
		return err != nil || there(&h)
	})
	return from + uint64(n), failed
}

func (r Reader) headerAt(seq uint64) (chain.Header, error) {
	b, err := r.header(seq)
	if err != nil {
		return chain.Header{}, err
	}
	return decodeHeader(seq, b)
}
