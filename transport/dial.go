package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// minBackoff is the wait after the first failure to reach a peer. It doubles with each further
// failure, up to Limits.Backoff.
const minBackoff = 25 * time.Millisecond

// dial is like connect, and also watches the connection for silence.
func (t *Transport) dial(ctx context.Context, class Class, to PeerRef, target raft.ServerID) (*conn, error) {
	c, err := t.connect(ctx, class, to, target)
	if err != nil {
		return nil, err
	}
	probe := func() error {
		fresh, err := t.connect(ctx, class, to, target)
		if err != nil {
			return err
		}
		fresh.fail(ErrClosed)
		t.unregister(fresh)
		return nil
	}
	t.spawn(func() { t.watch(c, probe) }) // if the transport is closed, so is c
	return c, nil
}

// connect opens a connection and registers it. The caller must unregister it. If a recent attempt
// failed, connect returns at once. Its errors wrap ErrUnreachable.
func (t *Transport) connect(ctx context.Context, class Class, to PeerRef, target raft.ServerID) (*conn, error) {
	key := backoffKey{class: class, peer: to.NodeID}
	if to.NodeID == "" {
		key.peer = to.Addr
	}
	if err := t.backoffs.wait(key); err != nil {
		return nil, fmt.Errorf("transport: dial %s: %w: %w", key.peer, ErrUnreachable, err)
	}
	stats := t.counters.class(class)
	c, err := t.dialOnce(ctx, class, to, target)
	if t.ctx.Err() != nil || ctx.Err() != nil {
		if err == nil {
			c.fail(ErrClosed)
			t.unregister(c)
		}
		return nil, fmt.Errorf("transport: dial %s: %w: %w", key.peer, ErrUnreachable, ErrClosed)
	}
	if err != nil {
		stats.dialFailed.Add(1)
		t.backoffs.failed(key, err, t.cfg.Limits.Backoff)
		return nil, fmt.Errorf("transport: dial %s: %w: %w", key.peer, ErrUnreachable, err)
	}
	stats.dialed.Add(1)
	t.backoffs.clear(c.peer.NodeID)
	return c, nil
}

func (t *Transport) dialOnce(ctx context.Context, class Class, to PeerRef, target raft.ServerID) (*conn, error) {
	if to.NodeID == t.NodeID() {
		return nil, ErrSelf
	}
	if to.NodeID != "" {
		// These will be the peer's properties if it proves its identity.
		if err := t.checkPeer(Peer{NodeID: to.NodeID, ServerID: target, Class: class}); err != nil {
			return nil, asPeerError(err)
		}
	}
	addr := to.Addr
	missed := func() {}
	if addr == "" {
		var ok bool
		if addr, ok = t.cfg.Resolve(to.NodeID); !ok {
			return nil, errors.New("no known address")
		}
		if t.cfg.Missed != nil {
			missed = func() { t.cfg.Missed(to.NodeID, addr) }
		}
	}
	dialCtx, cancel := context.WithTimeout(ctx, t.cfg.Limits.Dial)
	defer cancel()
	raw, err := t.cfg.Dial(dialCtx, addr)
	if err != nil {
		missed()
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	cert := t.cert.Load()
	c, s, err := t.handshakeTLS(ctx, raw, false, class, to.NodeID)
	if err == nil && t.retired(c.peer) { // before the welcome, in which a retired key could claim anything
		err = asPeerError(ErrRetiredKey)
		c.fail(err)
	}
	if err != nil {
		missed()
		_ = raw.Close()
		return nil, err
	}
	if err = t.sendHello(c, s, target); err == nil {
		err = asPeerError(t.register(c))
	}
	if errors.Is(err, ErrRetiredKey) && cert != t.cert.Load() {
		err = ErrNotReady // this node rotated its key during the handshake
	}
	if errors.Is(err, ErrOtherProcess) {
		missed()
	}
	if err != nil {
		c.fail(err)
		t.unregister(c)
		return nil, err
	}
	return c, nil
}

// asPeerError converts the error with which the dialer itself rejects a peer. ErrRemoved means that
// the dialer was removed for good, and only its peer may say so. If the peer is the removed node,
// the dialer needs a different error. Otherwise it would shut down after rejecting a removed
// member. The same goes for ErrRetiredKey.
func asPeerError(err error) error {
	if errors.Is(err, ErrRemoved) {
		return fmt.Errorf("%w: the peer was removed from it", ErrNotMember)
	}
	if errors.Is(err, ErrRetiredKey) {
		return fmt.Errorf("%w: it has a retired key", ErrWrongIdentity)
	}
	return err
}

type backoffKey struct {
	class Class
	peer  string // node ID, or the address if that is unknown
}

type backoffState struct {
	failures int
	until    time.Time
	err      error
}

// backoffs records which peers couldn't be reached.
type backoffs struct {
	mu sync.Mutex // guards m
	m  map[backoffKey]backoffState
}

// wait returns an error if it is too early for another attempt.
func (b *backoffs) wait(key backoffKey) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	state, ok := b.m[key]
	if !ok || !time.Now().Before(state.until) {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrBackoff, state.err)
}

func (b *backoffs) failed(key backoffKey, err error, limit time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for k, old := range b.m { // forget addresses that are no longer dialed
		if now.Sub(old.until) > time.Minute {
			delete(b.m, k)
		}
	}
	state := b.m[key]
	wait := backoff.Delay(minBackoff, limit, min(state.failures, 10))
	b.m[key] = backoffState{failures: state.failures + 1, until: now.Add(wait), err: err}
}

// clear forgets the failures of a node that has shown a sign of life.
func (b *backoffs) clear(nodeID string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, class := range []Class{ClassRaft, ClassCall, ClassFetch, ClassJoin} {
		delete(b.m, backoffKey{class, nodeID})
	}
}
