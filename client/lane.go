package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/resend"
)

// call is an event that is being submitted. Its Append owns it until it is pushed. The lane owns it
// until it is settled or dropped, and then Append owns it again. A dropped call stays with the
// lane, which ignores its answer.
type call struct {
	key    chain.Key
	frame  []byte       // the encoded event; see appendFrame
	memory []byte       // the memory behind frame, for reuse
	event  *chain.Event // set if Config.VerifyAcks is
	// since is when the call began, if RetryFor limits it. It is zero if the context does.
	since time.Time
	// lastTry, unless zero, is shortly before the caller stops waiting; see tooLate.
	lastTry time.Time
	// guard, unless nil, is the only history to which the event may be sent; see streamGuard.
	guard *api.History

	// done receives one value once ack and err are set.
	done chan struct{}
	ack  Ack
	err  error
	// history is the one that answered, if that is known.
	history api.History

	// lane.mu guards the fields below.

	settled bool // ack and err are final
	dropped bool // the caller has given up
	flying  bool // sent on the current stream
	sent    bool // sent on an earlier stream, where a node may have read it
}

// lane is a pipelined AppendStream that is reopened after failures. Calls are sent in order, and
// answered in that order by the node that the lane is connected to. The goroutine run sends. While
// a stream is open, a second goroutine receives. Between two streams nothing is in flight.
type lane struct {
	c     *Client
	start int // the endpoint to try first, with Config.Spread
	// shared is set on the shared road. A call above its workspace's rate then ends with errAboveRate.
	shared bool

	// load counts calls that are neither settled nor dropped.
	load atomic.Int64
	// wake holds a token if the sender has something to do.
	wake chan struct{}
	// packed is the number of events in the last message. The sender owns it.
	packed int
	// guards are the histories that the last message's calls expect. The sender owns them.
	guards []api.History
	// wait tells the prober about the calls in flight. The sender replaces it between two streams.
	wait *wait

	mu sync.Mutex // guards the fields below
	// queue holds the calls to send, inflight those that were sent, in order. again holds the calls
	// that the node asked to retry later. They come before both.
	queue    fifo
	inflight fifo
	again    []*call
	// hold stops sending until inflight is empty, and then for at least pause.
	hold  bool
	pause time.Duration
	// progress counts the answers that settled a call, or asked to wait for the rate.
	progress uint64
	started  bool
	closed   bool
	// failure is the reason of the last failed attempt, and failing is the time since which all
	// attempts have failed. Any progress resets both.
	failure error
	failing time.Time
	// quiet is the time since which the calls in flight have had no answer.
	quiet time.Time
}

// push queues calls in order. After close they fail at once.
func (l *lane) push(calls ...*call) {
	l.mu.Lock()
	l.load.Add(int64(len(calls)))
	if l.closed {
		l.failLocked(l.failure, ErrClosed, calls...)
		l.mu.Unlock()
		return
	}
	if !l.started {
		l.started = true
		l.c.wg.Go(l.run)
	}
	idle := l.queue.len() == 0
	for _, k := range calls {
		l.queue.push(k)
	}
	l.mu.Unlock()
	if idle {
		l.signal()
	}
}

func (l *lane) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// drop abandons a call whose caller has stopped waiting. It returns nil if the call is already
// settled.
func (l *lane) drop(k *call, cause error) *IncompleteError {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k.settled {
		return nil
	}
	k.dropped = true
	l.load.Add(-1)
	return &IncompleteError{Key: k.key, Sent: k.sent || k.flying, Last: l.failure, Cause: cause}
}

// close refuses new calls.
func (l *lane) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
}

// settleLocked sets the outcome of a call that wasn't dropped. The caller of settleLocked must then
// send on done, which never blocks.
func (l *lane) settleLocked(k *call, err error) {
	k.err = err
	k.settled = true
	l.load.Add(-1)
}

// failLocked ends calls whose outcome no node has reported, and wakes their callers.
func (l *lane) failLocked(last, cause error, calls ...*call) {
	for _, k := range calls {
		if !k.dropped {
			l.settleLocked(k, &IncompleteError{Key: k.key, Sent: k.sent || k.flying, Last: last, Cause: cause})
			k.done <- struct{}{}
		}
	}
}

// run keeps a stream open while there are calls to send.
func (l *lane) run() {
	ctx := l.c.ctx
	if l.shared {
		ctx = context.WithValue(ctx, sharedLaneKey{}, true)
	}
	n := len(l.c.endpoints)
	pace := pacer{rand: l.c.cfg.Rand}
	tried := make([]Attempt, 0, n)
	at := l.start
	if !l.c.cfg.Spread {
		at = int(l.c.writing.Load())
	}
	failures := 0        // since the last progress
	var left []*endpoint // the nodes that the prober has made the lane leave since then
	for l.awaitWork(ctx) {
		ep := l.c.endpoints[at%n]
		before := l.answered()
		used := l.c.credential()
		l.c.discover(ctx, l.c.endpoints)
		turn := ep.host.Turn()
		opened, err := l.session(ctx, ep, used, slices.Contains(left, ep))
		if ctx.Err() != nil {
			break
		}
		if api.ReasonOf(err) == api.WorkspaceRate {
			l.awaitRate(ctx, err)
			continue
		}
		if changed, ok := errors.AsType[*resend.Changed](err); ok {
			l.turnAway(changed)
			continue
		}
		l.c.noteSilence(err)
		served := l.answered() != before
		if served {
			pace.reset()
			failures = 0
			tried = tried[:0]
			left = nil
		}
		tried = appendAttempt(tried, ep.place(turn), err)
		l.c.failOver(ctx, ep, turn, err)
		lost := misdirected(tried, countNodes(l.c.endpoints))
		if errors.Is(err, errRenewed) || l.c.renewed(ctx, used, err, lost, l.answered() > 0) {
			l.restart()
			tried = tried[:0]
			continue
		}
		waiting := l.ended(ep, err, tried, opened, served)
		next := (at + 1) % n
		d, departed := errors.AsType[*departure](err)
		if departed {
			left = append(left, ep)
			next = d.to
		}
		if departed || api.ReasonOf(err) == api.Rehearsal { // reads about these events, as for their checkpoint, must move on too
			l.c.current.CompareAndSwap(uint32(at), uint32(next))
		}
		l.c.writing.CompareAndSwap(uint32(at), uint32(next))
		at = next
		if waiting == 0 {
			continue
		}
		failures++
		if failures%n == 0 {
			if sleep(ctx, max(pace.next(), retryAfter(err))) != nil {
				break
			}
			l.mu.Lock()
			l.expireLocked()
			l.mu.Unlock()
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requeueLocked(l.inflight.takeAll())
	l.failLocked(l.failure, ErrClosed, l.queue.takeAll()...)
}

// awaitWork blocks until a call is queued. It returns false if the client is closing.
func (l *lane) awaitWork(ctx context.Context) bool {
	for ctx.Err() == nil {
		l.mu.Lock()
		n := l.queue.len()
		l.mu.Unlock()
		if n > 0 {
			return true
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
		}
	}
	return false
}

// trouble returns why the lane gets no answers, or nil if it does.
func (l *lane) trouble() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// hasCalls reports whether any calls are queued or in flight, even dropped ones.
func (l *lane) hasCalls() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.queue.len()+l.inflight.len() > 0
}

func (l *lane) answered() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.progress
}

// take moves queued calls to inflight, as far as the message size and the window allow, and appends
// their frames to buf. It copies them under the lock, since the memory of a settled call may be
// reused.
func (l *lane) take(buf []byte) ([]byte, int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	before := len(buf)
	l.guards = l.guards[:0]
	if l.hold {
		return buf, 0
	}
	if l.inflight.len() == 0 {
		l.quiet = time.Now()
	}
	for l.queue.len() > 0 && n < maxMessageEvents && l.inflight.len() < l.c.cfg.MaxInFlight {
		k := l.queue.front()
		if k.dropped || l.failure != nil && k.tooLate() {
			l.queue.pop()
			continue
		}
		if n > 0 && len(buf)+len(k.frame) > maxMessageBytes {
			break
		}
		l.queue.pop()
		k.flying = true
		l.inflight.push(k)
		if k.guard != nil && !slices.Contains(l.guards, *k.guard) {
			l.guards = append(l.guards, *k.guard)
		}
		buf = append(buf, k.frame...)
		n++
	}
	l.wait.sent(n, len(buf)-before)
	return buf, n
}

// held reports whether sending is on hold and nothing is in flight, and how long the node asked to
// wait.
func (l *lane) held() (time.Duration, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pause, l.hold && l.inflight.len() == 0
}

// requeueLocked ends a hold. It returns the calls to retry, followed by unanswered, to the front of the
// queue.
func (l *lane) requeueLocked(unanswered []*call) {
	l.queue.prepend(append(l.again, unanswered...))
	l.again = nil
	l.hold = false
	l.pause = 0
}

// release ends a hold.
func (l *lane) release(ep *endpoint) {
	l.mu.Lock()
	n := len(l.again)
	cause := l.failure
	l.requeueLocked(nil)
	l.expireLocked()
	l.mu.Unlock()
	if f := l.c.cfg.Observer.Retried; f != nil {
		f(ep.address, n, cause)
	}
}

// answer matches acks with the calls in flight, in order. It returns the settled calls, whose callers
// are woken outside the lock, and an error if the lane has to leave the stream.
func (l *lane) answer(settled []*call, acks []framed.Ack, ep *endpoint) ([]*call, error) {
	var leave error
	var seen uint64
	bytes := 0
	l.mu.Lock()
	if len(acks) > l.inflight.len() {
		n := l.inflight.len()
		l.mu.Unlock()
		return settled, fmt.Errorf("%s acknowledged %d events, but only %d were in flight", ep.address, len(acks), n)
	}
	for i := range acks {
		a := &acks[i]
		k := l.inflight.pop()
		k.flying = false
		bytes += len(k.frame)
		failed := a.Err
		open := k.sent // an earlier attempt may have committed the event
		k.sent = k.sent || failed == nil || !didNothing(failed)
		moves := l.shared && failed != nil && failed.Reason == api.WorkspaceRate
		if failed != nil && !moves {
			switch classifyAck(failed) {
			case later:
				l.hold = true
				l.pause = max(l.pause, retryAfter(failed))
				l.noteLocked(failed)
				l.again = append(l.again, k)
				continue
			case elsewhere:
				leave = failed
				l.again = append(l.again, k)
				continue
			}
		}
		l.progress++
		l.failure = nil
		l.failing = time.Time{}
		if k.dropped {
			continue
		}
		k.ack = Ack{Key: k.key, Sequence: a.Sequence, Hash: a.Hash, Time: a.Time, Duplicate: a.Duplicate, Verdict: a.Verdict}
		switch {
		case failed == nil:
			seen = max(seen, k.ack.Sequence+1)
			l.settleLocked(k, nil)
		case moves:
			l.settleLocked(k, errAboveRate)
		default:
			l.settleLocked(k, lastWord(k, failed, open))
		}
		settled = append(settled, k)
	}
	l.quiet = time.Now()
	l.wait.answered(len(acks), bytes)
	more := l.queue.len() > 0 || l.hold
	l.mu.Unlock()
	l.c.observe(seen)
	if more {
		l.signal()
	}
	return settled, leave
}

// lastWord returns the caller's error for a refused event. If an earlier attempt is open and the
// refusal names no entry, the outcome is still unknown: the earlier attempt may have committed the
// event. A relay that has queued the event delivers it in any case.
func lastWord(k *call, e *api.Error, open bool) error {
	if open && !e.HasSequence && e.Code != api.Queued {
		return &IncompleteError{Key: k.key, Sent: true, Cause: e}
	}
	return e
}

// ended handles the end of a stream. It returns the calls in flight to the front of the queue,
// settles those that must not be retried, and returns the number of queued calls. opened reports
// whether the stream was opened, and served whether it had any answers.
func (l *lane) ended(ep *endpoint, err error, tried []Attempt, opened, served bool) int {
	// Tell unauthorized callers at once. If the stream had answers before, only the token has
	// expired, and the next stream gets a new one.
	unauthorized := api.CodeOf(err) == api.Unauthorized
	lost := misdirected(tried, countNodes(l.c.endpoints))
	refused := lost || classifyWrite(err) == determinate && !(unauthorized && served)
	turnedAway := unauthorized || api.ReasonOf(err) == api.Rehearsal
	read := opened && !neverSent(err) && !turnedAway // the node may have read the events in flight
	l.mu.Lock()
	unanswered := l.inflight.takeAll()
	for _, k := range unanswered {
		k.sent = k.sent || read
		k.flying = false
	}
	flew := len(l.again) + len(unanswered)
	l.requeueLocked(unanswered)
	if lost {
		err = failureOf(err, tried)
	}
	if refused {
		l.failLocked(nil, err, l.queue.takeAll()...)
	} else {
		if l.failing.IsZero() && errors.Is(err, errStalled) {
			l.failing = l.quiet
		}
		l.noteLocked(failureOf(err, tried))
		l.expireLocked()
	}
	waiting := l.queue.len()
	l.mu.Unlock()
	if flew > 0 {
		l.c.log.Info("append stream ended", "address", ep.address, "error", err, "unanswered", flew, "waiting", waiting)
		if f := l.c.cfg.Observer.Retried; f != nil && waiting > 0 {
			f(ep.address, flew, err)
		}
	}
	return waiting
}

// expireLocked settles the calls that have waited longer than RetryFor, if no node has answered for
// that long.
func (l *lane) expireLocked() {
	hopeless := !l.failing.IsZero() && time.Since(l.failing) >= l.c.cfg.RetryFor
	for _, k := range l.queue.takeAll() {
		if hopeless && !k.since.IsZero() && time.Since(k.since) >= l.c.cfg.RetryFor {
			l.failLocked(l.failure, errRetryFor, k)
		} else if !k.dropped {
			l.queue.push(k)
		}
	}
}

// noteLocked records the reason of a failed attempt.
func (l *lane) noteLocked(err error) {
	l.failure = err
	if l.failing.IsZero() {
		l.failing = time.Now()
	}
}

// failureOf returns the error for a failed round of attempts: the last answer of a node, or an
// UnreachableError.
func failureOf(err error, tried []Attempt) error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	return &UnreachableError{Tried: append([]Attempt(nil), tried...)}
}

// appendAttempt records a failed attempt. Each address has one entry with its last failure. A
// timeout doesn't replace an earlier failure, which says more.
func appendAttempt(tried []Attempt, address string, err error) []Attempt {
	if i := slices.IndexFunc(tried, func(t Attempt) bool { return t.Address == address }); i >= 0 {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			err = tried[i].Err
		}
		tried = slices.Delete(tried, i, i+1)
	}
	return append(tried, Attempt{Address: address, Err: err})
}

// retryAfter returns the delay that an error asks for, or 0.
func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return min(time.Duration(e.RetryAfterMillis)*time.Millisecond, 10*time.Second)
	}
	return 0
}

// neverSent reports that nothing was sent to a node: no connection was made, a probe failed, or a proxy refused the request.
func neverSent(err error) bool {
	if proxy := proxyError(err); proxy != nil {
		return proxy.stopped()
	}
	return netOp(err) == "dial" || misplaced(err) || wraps[probeError](err)
}
