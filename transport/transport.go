package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/internal/timing/backoff"
)

// Transport manages a node's connections with other nodes. All methods are safe for concurrent use.
type Transport struct {
	cfg      Config
	cert     atomic.Pointer[tls.Certificate] // replaced by SetIdentity
	joinKey  atomic.Pointer[[]byte]          // replaced by SetSecret
	counters counters
	// peerRules is the highest rules version in force that a peer has reported.
	peerRules atomic.Uint64

	// ctx ends when the transport closes.
	ctx    context.Context
	cancel context.CancelFunc
	// wg counts every goroutine of the transport.
	wg sync.WaitGroup
	// pending holds a token for each connection in its handshake.
	pending chan struct{}

	handlers handlers
	callers  callers
	backoffs backoffs

	mu     sync.Mutex // guards the fields below
	closed bool
	conns  []*conn        // admitted and open, oldest first
	raft   *RaftTransport // the attached session
}

// New returns a Transport. It accepts connections once Run is called, but calls and raft's RPCs to
// other nodes work at once. The caller must call Close, even if Run was never called.
func New(cfg Config) (*Transport, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.Dial == nil {
		cfg.Dial = DialTCP
	}
	t := &Transport{
		cfg:     cfg,
		pending: make(chan struct{}, cfg.Limits.Pending),
	}
	if err := t.SetIdentity(cfg.Identity); err != nil {
		return nil, err
	}
	t.SetSecret(cfg.Secret)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.handlers.m = make(map[handlerKey]Handler)
	t.callers.m = make(map[callerKey]*caller)
	t.backoffs.m = make(map[backoffKey]backoffState)
	return t, nil
}

// DialTCP is the default for Config.Dial.
func DialTCP(ctx context.Context, addr string) (net.Conn, error) {
	dialer := &net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3,
	}}
	return dialer.DialContext(ctx, "tcp", addr)
}

// NodeID returns this node's ID.
func (t *Transport) NodeID() string { return t.cfg.Identity.NodeID() }

// ServerID returns this node's raft server ID.
func (t *Transport) ServerID() raft.ServerID { return ServerID(t.NodeID(), t.cfg.Incarnation) }

// Run accepts connections until ctx ends or Close is called, and then closes the transport. It
// returns an error if it can't accept connections.
func (t *Transport) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, t.shutdown)
	defer stop()
	err := t.accept()
	return errors.Join(err, t.Close())
}

// accept accepts connections until the listener is closed.
func (t *Transport) accept() error {
	delays := backoff.Delays{First: 5 * time.Millisecond, Max: time.Second}
	for {
		raw, err := t.cfg.Listener.Accept()
		switch {
		case err == nil:
			delays.Reset()
		case t.ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("transport: accept: %w", err)
		default: // temporary, such as a lack of file descriptors
			delay := delays.Next()
			t.cfg.Logger.Warn("failed to accept a connection; will retry", "error", err, "retry_in", delay)
			select {
			case <-time.After(delay):
			case <-t.ctx.Done():
				return nil
			}
			continue
		}
		select {
		case t.pending <- struct{}{}:
		default:
			t.counters.overload.Add(1)
			_ = raw.Close()
			continue
		}
		if !t.spawn(func() { t.serve(raw) }) {
			_ = raw.Close()
			return nil
		}
	}
}

// serve runs an accepted connection until it ends.
func (t *Transport) serve(raw net.Conn) {
	c, err := t.handshakeInbound(raw)
	<-t.pending
	if err != nil {
		_ = raw.Close()
		return
	}
	defer t.unregister(c)
	t.spawn(c.sendSigns) // if the transport is closed, so is c
	if c.peer.Class == ClassRaft {
		err = t.serveRaft(c)
	} else {
		err = t.serveCalls(c)
	}
	c.fail(err)
	t.cfg.Logger.Debug("connection ended", "peer", c.peer.NodeID, "class", string(c.peer.Class), "reason", err)
}

// handshakeInbound performs the handshake of an accepted connection.
func (t *Transport) handshakeInbound(raw net.Conn) (*conn, error) {
	stop := context.AfterFunc(t.ctx, func() { _ = raw.Close() })
	defer stop()
	c, s, err := t.handshakeTLS(t.ctx, raw, true, "", "")
	if err != nil {
		t.counters.handshakes.Add(1)
		t.cfg.Logger.Debug("handshake failed", "remote", raw.RemoteAddr().String(), "error", err)
		return nil, err
	}
	if err := t.answerHello(c, s); err != nil {
		c.fail(err)
		t.unregister(c)
		t.reportRefusal(c.peer, err)
		return nil, err
	}
	if held, ok := raw.(*conns.Conn); ok {
		held.Busy(true)
	}
	c.stats.accepted.Add(1)
	t.backoffs.clear(c.peer.NodeID) // the peer is alive
	return c, nil
}

// reportRefusal counts and logs a refused peer, and calls Config.Refused.
func (t *Transport) reportRefusal(p Peer, reason error) {
	t.counters.class(p.Class).refused.Add(1)
	t.cfg.Logger.Debug("peer refused", "peer", p.NodeID, "class", string(p.Class), "remote", p.Addr, "reason", reason)
	if t.cfg.Refused != nil {
		t.cfg.Refused(p.NodeID, p.Class, reason)
	}
}

// Close closes the listener and all connections, and returns once every
// goroutine of the transport has ended. It may be called twice.
func (t *Transport) Close() error {
	t.shutdown()
	t.wg.Wait()
	return nil
}

// shutdown closes the transport in this order. First, no new goroutine or connection can start.
// Then blocked reads and writes fail, so that a cancelled handler can't send its cancellation as an
// answer. Then everything that waits on ctx gives up: handlers, dials, handshakes and raft
// sessions. Last, the listener closes.
func (t *Transport) shutdown() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.closeWhere(ErrClosed, func(*conn) bool { return true })
	t.cancel()
	_ = t.cfg.Listener.Close()
}

// spawn runs f in a goroutine that Close waits for. It returns false if the transport is closed.
func (t *Transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.wg.Go(f)
	return true
}

// register adds an admitted connection, so that Recheck can find it.
func (t *Transport) register(c *conn) error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return ErrClosed
	}
	var evicted *conn
	if c.inbound {
		n, quietest := t.inboundFrom(c.peer.NodeID)
		if n >= t.cfg.Limits.PerPeer {
			// The peer may have replaced dead connections, which stay open at this end for minutes.
			if quietest == nil || time.Since(quietest.activity.heard()) < t.cfg.Limits.Ping/2 {
				t.mu.Unlock()
				return ErrBusy
			}
			evicted = quietest
			t.forget(evicted)
		}
	}
	t.conns = append(t.conns, c)
	t.mu.Unlock()
	if evicted != nil {
		evicted.fail(errSilent)
	}
	// Members may have changed, and Recheck may have run, since the peer was last checked.
	return t.checkConn(c)
}

// inboundFrom returns the number of connections from a node, and the one that has been silent for longest.
// The caller holds mu.
func (t *Transport) inboundFrom(nodeID string) (n int, quietest *conn) {
	for _, c := range t.conns {
		if !c.inbound || c.peer.NodeID != nodeID {
			continue
		}
		n++
		if quietest == nil || c.activity.heard().Before(quietest.activity.heard()) {
			quietest = c
		}
	}
	return n, quietest
}

func (t *Transport) unregister(c *conn) {
	t.mu.Lock()
	t.forget(c)
	t.mu.Unlock()
}

// forget removes a connection from the list, if it is there. The caller holds mu.
func (t *Transport) forget(c *conn) {
	t.conns = slices.DeleteFunc(t.conns, func(other *conn) bool { return other == c })
}

// closeWhere closes the registered connections that match. Their own
// goroutines unregister them.
func (t *Transport) closeWhere(reason error, match func(*conn) bool) {
	t.mu.Lock()
	conns := slices.Clone(t.conns)
	t.mu.Unlock()
	for _, c := range conns {
		if match(c) {
			c.fail(reason)
		}
	}
}

// Recheck asks Members about the peer of every connection, and closes the connections that are no
// longer allowed. Call it after the configuration has changed.
func (t *Transport) Recheck() {
	t.closeWhere(errRotated, func(c *conn) bool { return t.retired(c.peer) })
	t.closeWhere(ErrNotMember, func(c *conn) bool { return t.checkConn(c) != nil })
}

// attached returns the raft session, or nil if there is none.
func (t *Transport) attached() *RaftTransport {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.raft
}
