package client

import (
	"context"
	"slices"
	"sync"
	"time"
)

// checkEvery is how often the prober applies the rule while requests are overdue. Each check counts as this much time,
// however late it is. So a client that was frozen doesn't blame a node.
const checkEvery = 20 * time.Millisecond

// prober sends probes while requests are overdue, and ends those that should leave their node. While answers are quick,
// it only sets one timer. It is safe for concurrent use, and a nil prober ends nothing.
type prober struct {
	endpoints []*endpoint
	ask       func(*endpoint) (probeAnswer, error)
	probes    sync.WaitGroup

	mu sync.Mutex // guards the fields below, and those of the waits
	// nodes, waits and probing are in the order of endpoints. waits has only those with requests.
	nodes   []nodeState
	waits   [][]*wait
	probing []bool
	// round is when the last round of probes began.
	round time.Time
	// timer is nil unless a check is due.
	timer  *time.Timer
	closed bool
}

// newProber returns nil unless there are several addresses. A relay's socket rules it out too: events that left a relay
// would overtake its queue.
func newProber(endpoints []*endpoint, ask func(*endpoint) (probeAnswer, error)) *prober {
	n := len(endpoints)
	if n < 2 || slices.ContainsFunc(endpoints, (*endpoint).isRelay) {
		return nil
	}
	return &prober{endpoints: endpoints, ask: ask, nodes: make([]nodeState, n), waits: make([][]*wait, n), probing: make([]bool, n)}
}

// close waits for the probes. The caller must have cancelled them.
func (p *prober) close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.probes.Wait()
}

// check applies the rule to each node, sends probes if they are due, and sets the timer for the next check.
func (p *prober) check() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = nil
	if p.closed {
		return
	}
	now := time.Now()
	var longest time.Duration
	for i := range p.nodes {
		if len(p.waits[i]) == 0 {
			continue
		}
		if now.Sub(p.nodes[i].quiet) >= overdueAfter {
			p.checkOverdue(i)
			longest = max(longest, p.nodes[i].overdue)
		}
	}
	if longest > 0 && now.Sub(p.round) >= probeEvery(longest) {
		p.startRound(now)
	}
	p.schedule(now)
}

// checkOverdue ends a node's waits if the rule says so. The caller holds p.mu.
func (p *prober) checkOverdue(at int) {
	bytes := 0
	for _, w := range p.waits[at] {
		bytes += w.bytes
	}
	p.nodes[at].advance(checkEvery, bytes)
	d := destination(p.nodes, at)
	if d == nil {
		return
	}
	for _, w := range p.waits[at] {
		if !w.stays {
			w.cancel(d)
		}
	}
}

// schedule sets the timer, unless it is set or nothing waits. The caller holds p.mu.
func (p *prober) schedule(now time.Time) {
	if p.timer != nil {
		return
	}
	waiting := false
	next := overdueAfter
	for i := range p.nodes {
		if len(p.waits[i]) > 0 {
			waiting = true
			next = min(next, overdueAfter-now.Sub(p.nodes[i].quiet))
		}
	}
	if waiting {
		p.timer = time.AfterFunc(max(next, checkEvery), p.check)
	}
}

// startRound probes each node whose previous probe has ended. The caller holds p.mu.
func (p *prober) startRound(now time.Time) {
	p.round = now
	for i := range p.nodes {
		if p.probing[i] {
			continue
		}
		p.probing[i] = true
		if p.nodes[i].unanswered.IsZero() {
			p.nodes[i].unanswered = now
		}
		p.probes.Go(func() { p.probe(i) })
	}
}

func (p *prober) probe(at int) {
	answer, err := p.ask(p.endpoints[at])
	p.mu.Lock()
	defer p.mu.Unlock()
	p.probing[at] = false
	n := &p.nodes[at]
	n.last = answer
	if err == nil {
		n.unanswered = time.Time{}
		n.silent = 0
	}
	if !answer.asked.IsZero() {
		n.noteTrip(answer.took)
	}
}

// wait is a stream or a call that may leave its node. The methods of a nil wait do nothing.
type wait struct {
	p      *prober
	at     int
	cancel context.CancelCauseFunc

	// stays is set until the first answer, if the caller has left this node before. So no request goes back and forth.
	stays bool
	// requests and bytes are those without an answer.
	requests, bytes int
	// timed is when the request was sent whose answer will show the round trip, or zero.
	timed time.Time
}

// watch returns a wait at an endpoint, which the caller must end. cancel gets a *departure.
func (p *prober) watch(ep *endpoint, stays bool, cancel context.CancelCauseFunc) *wait {
	if p == nil {
		return nil
	}
	return &wait{p: p, at: slices.Index(p.endpoints, ep), stays: stays, cancel: cancel}
}

// sent records requests that need an answer.
func (w *wait) sent(requests, bytes int) {
	if w == nil || requests == 0 {
		return
	}
	p := w.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.requests == 0 {
		w.timed = time.Now()
		if len(p.waits[w.at]) == 0 {
			p.nodes[w.at].restart(w.timed)
		}
		p.waits[w.at] = append(p.waits[w.at], w)
		p.schedule(w.timed)
	}
	w.requests += requests
	w.bytes += bytes
}

// answered records a node's answer. It may settle no request, as when a stream opens.
func (w *wait) answered(requests, bytes int) {
	if w == nil {
		return
	}
	w.p.mu.Lock()
	defer w.p.mu.Unlock()
	now := time.Now()
	n := &w.p.nodes[w.at]
	n.restart(now)
	n.noteBytes(bytes, now)
	if !w.timed.IsZero() {
		n.noteTrip(now.Sub(w.timed))
		w.timed = time.Time{}
	}
	w.stays = w.stays && requests == 0
	w.requests -= requests
	w.bytes -= bytes
	if w.requests == 0 {
		w.remove()
	}
}

// end gives up the requests without an answer.
func (w *wait) end() {
	if w == nil {
		return
	}
	w.p.mu.Lock()
	defer w.p.mu.Unlock()
	w.remove()
}

// remove takes the wait off its node's list. The caller holds the prober's lock.
func (w *wait) remove() {
	waits := &w.p.waits[w.at]
	if i := slices.Index(*waits, w); i >= 0 {
		*waits = slices.Delete(*waits, i, i+1)
	}
}

// leaving returns a call that fails with a *departure if it should leave its node. It leaves each node only once.
func leaving[T any](p *prober, call func(context.Context, *endpoint) (T, error)) func(context.Context, *endpoint) (T, error) {
	var left []*endpoint
	return func(ctx context.Context, ep *endpoint) (T, error) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		w := p.watch(ep, slices.Contains(left, ep), cancel)
		defer w.end()
		w.sent(1, 0)
		out, err := call(ctx, ep)
		if err == nil {
			w.answered(1, 0)
		} else if cause := context.Cause(ctx); wraps[*departure](cause) {
			left = append(left, ep)
			return out, cause
		}
		return out, err
	}
}
