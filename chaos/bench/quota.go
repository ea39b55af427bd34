package bench

import "sync/atomic"

// quota limits the number of events in a measurement. It is safe for concurrent use.
type quota struct {
	// limit is 0 if there is none.
	limit int64
	taken atomic.Int64
	// warm is closed once a quarter of the events are taken, and spent once all are.
	warm, spent chan struct{}
}

func newQuota(limit int) *quota {
	return &quota{limit: int64(limit), warm: make(chan struct{}), spent: make(chan struct{})}
}

// take returns how many of n further events are within the limit.
func (q *quota) take(n int) int {
	if q.limit == 0 {
		return n
	}
	after := q.taken.Add(int64(n))
	before := after - int64(n)
	if quarter := (q.limit + 3) / 4; before < quarter && quarter <= after {
		close(q.warm)
	}
	if before < q.limit && q.limit <= after {
		close(q.spent)
	}
	return int(max(0, min(after, q.limit)-before))
}
