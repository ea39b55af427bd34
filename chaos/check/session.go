package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// session checks the session reads of each client. They must include everything that the client has
// seen before through any operation, including its own appends.
func (r *run) session() history.Verdict {
	f := find(Session, "A client's session reads include everything that it has seen before, including its own events, whichever node answers.")
	clients := make(map[int][]int32)
	for i := range r.h.Ops {
		if op := &r.h.Ops[i]; op.Consistency == history.Session && answered(op) {
			clients[op.Client] = nil
		}
	}
	for i := range r.h.Ops {
		if ops, reads := clients[r.h.Ops[i].Client]; reads {
			clients[r.h.Ops[i].Client] = append(ops, int32(i))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(clients)) { // the order makes the evidence reproducible
		r.sessionOf(clients[name], &f)
	}
	f.note("%s", plural.Of(len(clients), "client"))
	return f.verdict()
}

// most is the longest chain that a client has seen, and the operation that showed it.
type most struct {
	size uint64
	op   int32
}

func (m *most) take(size uint64, op int32) {
	if size > m.size {
		m.size = size
		m.op = op
	}
}

// sessionOf checks the operations of one client, in the order in which they were recorded.
func (r *run) sessionOf(client []int32, f *collector) {
	ops := r.h.Ops
	// Operations outside a stream follow everything that was recorded before, even at the same
	// instant, as can happen in a simulation.
	follows := make(map[int32]most)
	var before most
	var last time.Duration
	for _, i := range client {
		if ops[i].Stream {
			continue
		}
		if before.size > 0 && last <= ops[i].Call && ops[i].Consistency == history.Session {
			follows[i] = before
		}
		before.take(shows(&ops[i]), i)
		last = max(last, ops[i].Return)
	}
	byCall := slices.Clone(client)
	slices.SortStableFunc(byCall, func(a, b int32) int { return cmp.Compare(ops[a].Call, ops[b].Call) })
	byReturn := client
	slices.SortStableFunc(byReturn, func(a, b int32) int { return cmp.Compare(ops[a].Return, ops[b].Return) })
	var over most // for operations that returned before the call
	next := 0
	for _, i := range byCall {
		op := &ops[i]
		for ; next < len(byReturn) && ops[byReturn[next]].Return < op.Call; next++ {
			over.take(shows(&ops[byReturn[next]]), byReturn[next])
		}
		if op.Consistency != history.Session || !answered(op) {
			continue
		}
		f.Checked++
		need := over
		if m := follows[i]; m.size > need.size {
			need = m
		}
		if had := r.hides(int(i)); had < need.size {
			f.wrong("%s was answered from a state with at most %d entries, after %s", tell(op), had, tell(&ops[need.op]))
		}
	}
}
