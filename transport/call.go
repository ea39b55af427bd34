package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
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

	mu    sync.Mutex // guards the fields below
	next  uint64     // number of the last call
	calls map[uint64]chan result
	ended bool // no more answers will come
}

type result struct {
	payload []byte
	err     error
}

// Call sends a request to a peer and waits for the answer. If the peer answers with an error, that
// is a *RemoteError. ErrUnreachable means that nothing was sent, and ErrTooLarge that the request
// exceeds the limit. After ErrInterrupted or the context's error, the outcome is unknown.
func (t *Transport) Call(ctx context.Context, class Class, to PeerRef, method string, request []byte) ([]byte, Peer, error) {
	if err := t.checkCall(class, to, method, request); err != nil {
		return nil, Peer{}, err
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.cfg.Limits.Call)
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
	if k == nil {
		k = &caller{ready: make(chan struct{}), calls: make(map[uint64]chan result)}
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

// runCaller opens a connection and runs it until it ends.
func (t *Transport) runCaller(key callerKey, k *caller, to PeerRef) {
	forget := func() {
		t.callers.mu.Lock()
		delete(t.callers.m, key)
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
	close(k.ready)
	var writing sync.WaitGroup
	writing.Go(func() { c.fail(k.write(t.cfg.Limits)) })
	c.fail(k.read(t.cfg.Limits))
	forget() // before the calls fail, so that a retry gets a new connection
	k.end()
	writing.Wait()
	t.unregister(c)
}

// closeSilent closes the idle connections on which a node has sent nothing since it left one of raft's
// RPCs unanswered. They have probably died too, and the next call would wait for that to show, and end
// with an unknown outcome.
func (cs *callers) closeSilent(nodeID string, since time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.m {
		select {
		case <-k.ready:
		default:
			continue // still being opened
		}
		k.mu.Lock()
		if k.c.peer.NodeID == nodeID && len(k.calls) == 0 && k.c.lastRead.Load() < since.UnixNano() {
			k.c.fail(errSilent)
			k.ended = true
		}
		k.mu.Unlock()
	}
}

// call sends a request and waits for the answer.
func (k *caller) call(ctx context.Context, method string, request []byte) ([]byte, error) {
	ch := make(chan result, 1)
	k.mu.Lock()
	if k.ended {
		k.mu.Unlock()
		return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, k.c.err)
	}
	k.next++
	number := k.next
	k.calls[number] = ch
	k.mu.Unlock()

	deadline, _ := ctx.Deadline()
	f := callFrame{typ: frameRequest, number: number, method: method, payload: request}
	err := k.w.add(ctx, func(b []byte) []byte {
		// Send at least one microsecond, since zero means no limit.
		f.left = max(time.Until(deadline), time.Microsecond)
		return f.append(b)
	})
	if err != nil {
		k.take(number)
		return nil, fmt.Errorf("transport: %w: %w", ErrUnreachable, err)
	}
	k.c.stats.sent.Add(1)
	select {
	case r := <-ch:
		return r.payload, r.err
	case <-ctx.Done():
	}
	if k.take(number) == nil {
		r := <-ch // the answer arrived at the same moment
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
	ch := k.calls[number]
	delete(k.calls, number)
	return ch
}

// waiting returns the number of calls that wait for an answer.
func (k *caller) waiting() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.calls)
}

// end fails all waiting calls, and refuses new ones.
func (k *caller) end() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ended = true
	for number, ch := range k.calls {
		ch <- result{err: fmt.Errorf("transport: call to %s: %w: %w", k.c.peer.NodeID, ErrInterrupted, k.c.err)}
		delete(k.calls, number)
	}
}

// read passes answers to their calls until the connection ends.
func (k *caller) read(l Limits) error {
	for {
		b, err := readFrame(k.c.br, l.CallFrame+frameOverhead+maxText)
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
		default:
			return fmt.Errorf("%w: frame %d from an acceptor", ErrProtocol, f.typ)
		}
	}
}

// write writes requests, and checks whether a silent peer is still alive.
func (k *caller) write(l Limits) error {
	tick := time.NewTicker(l.Ping)
	defer tick.Stop()
	var spare []byte
	var err error
	used := time.Now()
	var asked time.Time // time of the first write since the last read
	for {
		heard := time.Unix(0, k.c.lastRead.Load())
		select {
		case <-k.w.wake:
			used = time.Now()
			if !asked.After(heard) {
				asked = used
			}
			if spare, err = k.w.flush(spare); err != nil {
				return err
			}
		case <-k.c.done:
			return k.c.err
		case now := <-tick.C:
			heard = time.Unix(0, k.c.lastRead.Load())
			switch {
			case k.waiting() == 0 && !asked.After(heard):
				// While something is unanswered, the connection isn't idle, even if the caller has
				// given up: the next call would get no answer either.
				if now.Sub(used) > l.Idle {
					return errIdle
				}
			case asked.After(heard) && now.Sub(asked) >= 3*l.Ping:
				return errSilent
			case now.Sub(heard) >= l.Ping:
				ping := callFrame{typ: framePing}
				k.w.offer(ping.append) // if the queue is full, the next tick tries again
			}
		}
	}
}

var (
	errIdle   = errors.New("connection idle")
	errSilent = errors.New("peer silent")
)
