package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/stall"
)

// callerKey identifies the connection for a call. There is one per class and peer.
type callerKey struct {
	class Class
	peer  string // node ID, or the address if that is unknown
}

// callers holds the outgoing call connections.
type callers struct {
	mu sync.Mutex // guards m
	m  map[callerKey]*caller
}

// caller is a call connection that is open or being opened. ready is closed once c or err is set.
type caller struct {
	ready chan struct{}
	err   error
	c     *conn
	w     *frameWriter
	// transit says which requests have arrived. arriving is the number of the call whose long answer is being read, or 0.
	// It belongs to the reader.
	transit  transit
	arriving uint64

	mu    sync.Mutex // guards the fields below
	next  uint64     // number of the last call
	calls map[uint64]*openCall
	ended bool // no more answers will come
}

type result struct {
	payload []byte
	err     error
}

// Call sends a request to a peer and waits for the answer. If the peer answers with an error, that
// is a *RemoteError. ErrUnreachable means that nothing was sent, and ErrTooLarge that the request
// exceeds the limit. After ErrInterrupted or the context's error, the outcome is unknown.
//
// If ctx has no deadline, the call fails once it has made no progress for Limits.Call.
func (t *Transport) Call(ctx context.Context, class Class, to PeerRef, method string, request []byte) ([]byte, Peer, error) {
	if err := t.checkCall(class, to, method, request); err != nil {
		return nil, Peer{}, err
	}
	if _, ok := ctx.Deadline(); !ok && stall.TimerOf(ctx) == nil {
		var cancel context.CancelFunc
		ctx, cancel = stall.WithLimit(ctx, t.cfg.Limits.Call)
		defer cancel()
	}
	k, err := t.caller(ctx, class, to)
	if err != nil {
		return nil, Peer{}, err
	}
	answer, err := k.call(ctx, method, request)
	return answer, k.c.peer, err
}

func (t *Transport) checkCall(class Class, to PeerRef, method string, request []byte) error {
	switch {
	case !class.valid() || class == ClassRaft:
		return fmt.Errorf("transport: no calls in class %q", class)
	case to.NodeID == "" && class != ClassJoin:
		return fmt.Errorf("transport: a call in class %q requires a node id", class)
	case to.NodeID == "" && to.Addr == "":
		return errors.New("transport: a call requires a node id or an address")
	case len(method) == 0 || len(method) > maxMethod:
		return fmt.Errorf("transport: method name of %d bytes", len(method))
	case len(request) > t.cfg.Limits.CallFrame:
		return fmt.Errorf("transport: request of %d bytes, limit %d: %w", len(request), t.cfg.Limits.CallFrame, ErrTooLarge)
	}
	return nil
}

// caller returns the connection for a call, and opens it if necessary. All calls that wait for the
// same connection share one attempt, which continues even if they give up.
func (t *Transport) caller(ctx context.Context, class Class, to PeerRef) (*caller, error) {
	key := callerKey{class, to.NodeID}
	if to.NodeID == "" {
		key.peer = to.Addr
	}
	t.callers.mu.Lock()
	k := t.callers.m[key]
	if k == nil || k.failed() {
		k = &caller{ready: make(chan struct{}), calls: make(map[uint64]*openCall)}
		t.callers.m[key] = k
		if !t.spawn(func() { t.runCaller(key, k, to) }) {
			delete(t.callers.m, key)
			t.callers.mu.Unlock()
			return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, ErrClosed)
		}
	}
	t.callers.mu.Unlock()
	select {
	case <-k.ready:
		return k, k.err
	case <-ctx.Done():
		return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, ctx.Err())
	}
}

// failed reports whether the connection was open, and has been closed.
func (k *caller) failed() bool {
	select {
	case <-k.ready:
		return k.c != nil && k.c.failed() != nil
	default:
		return false
	}
}

// runCaller opens a connection and runs it until it ends.
func (t *Transport) runCaller(key callerKey, k *caller, to PeerRef) {
	forget := func() {
		t.callers.mu.Lock()
		if t.callers.m[key] == k {
			delete(t.callers.m, key)
		}
		t.callers.mu.Unlock()
	}
	var target raft.ServerID
	if !key.class.provesSecret() {
		target, _ = t.cfg.Members.Member(to.NodeID) // if there is none, dial returns the error
	}
	c, err := t.dial(t.ctx, key.class, to, target)
	if err != nil {
		k.err = err
		forget()
		close(k.ready)
		return
	}
	k.c = c
	k.w = newFrameWriter(c)
	c.onRead = k.heardAcceptor
	close(k.ready)
	var writing sync.WaitGroup
	onSilence := func(since time.Time) { t.closeIdle(c.peer.NodeID, since) }
	writing.Go(func() { c.fail(k.write(t.cfg.Limits, onSilence)) })
	c.fail(k.read(t.cfg.Limits))
	forget()
	k.end()
	writing.Wait()
	t.unregister(c)
}

// call sends a request and waits for the answer.
func (k *caller) call(ctx context.Context, method string, request []byte) ([]byte, error) {
	if !k.c.activity.begin() {
		return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, errSilent)
	}
	defer k.c.activity.end()
	call := newOpenCall(ctx)
	k.mu.Lock()
	if k.ended {
		k.mu.Unlock()
		return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, k.c.err)
	}
	k.next++
	number := k.next
	k.calls[number] = call
	k.mu.Unlock()

	f := callFrame{typ: frameRequest, number: number, method: method, payload: request}
	needsPing := false
	err := k.w.add(ctx, func(b []byte) []byte {
		f.left = call.handlerTime(ctx)
		needsPing = k.transit.queue(call, len(request))
		return f.append(b)
	})
	if err != nil {
		k.take(number)
		return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, err)
	}
	k.c.stats.sent.Add(1)
	if needsPing {
		_ = k.w.add(ctx, k.transit.appendPing) // after an error, the call ends below
	}
	select {
	case r := <-call.done:
		return r.payload, r.err
	case <-ctx.Done():
	}
	if k.take(number) == nil {
		r := <-call.done // the answer arrived at the same moment
		return r.payload, r.err
	}
	cancelFrame := callFrame{typ: frameCancel, number: number}
	k.w.offer(cancelFrame.append) // without waiting: the peer may well be gone
	return nil, fmt.Errorf("transport: call %s to %s: %w", method, k.c.peer.NodeID, ctx.Err())
}

// take removes a waiting call and returns its channel, or nil if the call isn't waiting.
func (k *caller) take(number uint64) chan result {
	k.mu.Lock()
	defer k.mu.Unlock()
	call := k.calls[number]
	if call == nil {
		return nil
	}
	delete(k.calls, number)
	return call.done
}

// end fails all waiting calls, and refuses new ones.
func (k *caller) end() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ended = true
	for number, call := range k.calls {
		call.done <- result{err: fmt.Errorf("transport: call to %s: %w: %w", k.c.peer.NodeID, ErrInterrupted, k.c.err)}
		delete(k.calls, number)
	}
}

// read passes answers to their calls until the connection ends.
func (k *caller) read(l Limits) error {
	for {
		b, err := k.readFrame(l.CallFrame + frameOverhead + maxText)
		if err != nil {
			return err
		}
		f, err := decodeCallFrame(b)
		if err != nil {
			return err
		}
		switch f.typ {
		case frameAnswer:
			if ch := k.take(f.number); ch != nil { // nil if the call was canceled
				ch <- result{payload: f.payload}
			}
		case frameFailure:
			if ch := k.take(f.number); ch != nil {
				ch <- result{err: &f.failure}
			}
		case framePong:
			k.transit.pongs++
		default:
			return fmt.Errorf("%w: frame %d from an acceptor", ErrProtocol, f.typ)
		}
	}
}

// write writes requests, and pings a silent peer. Before it gives a connection up, it calls onSilence with the start
// of the silence.
func (k *caller) write(l Limits, onSilence func(since time.Time)) error {
	tick := time.NewTicker(l.signEvery())
	defer tick.Stop()
	var spare []byte
	var err error
	used := time.Now()
	for {
		select {
		case <-k.w.wake:
			used = time.Now()
			if spare, err = k.w.flush(spare); err != nil {
				return err
			}
		case <-k.c.done:
			return k.c.err
		case now := <-tick.C:
			// While something is unanswered, the connection isn't idle, even if the caller has
			// given up: the next call would get no answer either.
			s, waiting := k.c.activity.silence()
			switch {
			case !waiting:
				if now.Sub(used) > l.Idle {
					return errIdle
				}
			case now.Sub(s.since) >= 3*l.Ping:
				onSilence(s.since)
				return errSilent
			case now.Sub(s.since) >= l.signEvery():
				k.w.offer(k.transit.appendPing) // if the queue is full, the next tick tries again
			}
		}
	}
}

var errIdle = errors.New("connection idle")
