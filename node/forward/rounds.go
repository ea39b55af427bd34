package forward

import (
	"context"
	"sync"

	"github.com/exonode/exonode/internal/timing/wait"
)

// round is one agreement on the positions of many destinations. Each agreement writes all positions on all voters, so
// hundreds of destinations can't have one per batch.
type round struct {
	positions Positions
	// awaited is set if a stream waits for the round. urgent has a value if that stream can't wait for Lead's next tick.
	awaited bool
	urgent  chan struct{}
	// done closes once err has the result.
	done chan struct{}
	err  error
}

func newRound() *round {
	return &round{positions: make(Positions), urgent: make(chan struct{}, 1), done: make(chan struct{})}
}

// rounds collects positions for the next round. Safe for concurrent use.
type rounds struct {
	mu   sync.Mutex // guards next, with its positions and awaited
	next *round
}

// note adds a position to the next round.
func (rs *rounds) note(name string, p Position) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if p.compare(rs.next.positions[name]) > 0 {
		rs.next.positions[name] = p
	}
}

// await returns nil once a quorum has all positions that were noted before, and this node has merged the quorum's copies.
func (rs *rounds) await(ctx context.Context, urgent bool) error {
	rs.mu.Lock()
	r := rs.next
	r.awaited = true
	rs.mu.Unlock()
	if urgent {
		wait.Wake(r.urgent, struct{}{})
	}
	if !wait.On(ctx, r.done) {
		return ctx.Err()
	}
	return r.err
}

// urgent receives a value if the next round should begin now.
func (rs *rounds) urgent() <-chan struct{} {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.next.urgent
}

// begin hands the next round to the caller, who must close its done.
func (rs *rounds) begin() *round {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.next
	rs.next = newRound()
	return r
}

// runRound stores the noted positions: on a quorum if a stream waits for that, and otherwise only here. Only Lead calls it.
func (f *Forwarder) runRound(ctx context.Context) {
	r := f.rounds.begin()
	defer close(r.done)
	if len(r.positions) > 0 {
		f.Add(r.positions)
	}
	r.err = ctx.Err()
	if r.awaited && r.err == nil {
		r.err = f.agree(ctx)
	}
}
