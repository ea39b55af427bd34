package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// If the transport's type doesn't support pre-vote, raft disables it and only logs a line.
var (
	_ raft.Transport   = (*RaftTransport)(nil)
	_ raft.WithPreVote = (*RaftTransport)(nil)
	_ raft.WithClose   = (*RaftTransport)(nil)
)

const (
	// idlePerPeer is the number of unused connections to keep per peer: one for heartbeats, one for
	// appends, and one for votes.
	idlePerPeer = 3
	// timeoutScale is the number of snapshot bytes that must arrive within Limits.RPC.
	timeoutScale = 256 << 10
)

// RaftTransport is the raft.Transport of one raft instance. It is a session on the node's
// transport. Server addresses are node IDs. Every RPC in progress has its own connection, so a
// heartbeat never waits behind an append.
type RaftTransport struct {
	t      *Transport
	ctx    context.Context // ends with the session
	cancel context.CancelFunc

	consumer chan raft.RPC
	// door contains a token while someone sends to consumer.
	door chan struct{}
	// beats has a heartbeat that is answered, but that raft hasn't seen.
	beats    chan *raft.AppendEntriesRequest
	role     atomic.Pointer[Role]
	election Election

	mu   sync.Mutex // guards idle
	idle map[raft.ServerID][]*raftConn
}

// Role reports the state of a raft instance. A *raft.Raft implements it.
type Role interface {
	State() raft.RaftState
	CurrentTerm() uint64
}

// AttachRaft starts a raft session, which serves one raft instance. Only one can be attached at a
// time. Raft closes it when it shuts down, but the transport stays open, so that raft can be
// restarted in place.
func (t *Transport) AttachRaft() (*RaftTransport, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, ErrClosed
	}
	if t.raft != nil {
		return nil, errors.New("transport: a raft session is already attached")
	}
	r := &RaftTransport{
		t: t, consumer: make(chan raft.RPC), door: make(chan struct{}, 1), beats: make(chan *raft.AppendEntriesRequest, 1),
		idle: make(map[raft.ServerID][]*raftConn),
	}
	r.election.r = r
	r.ctx, r.cancel = context.WithCancel(t.ctx)
	t.wg.Go(r.passHeartbeats)
	t.raft = r
	return r, nil
}

// Close implements raft.WithClose. It ends the session and all raft connections. RPCs in progress
// fail. It may be called twice.
func (r *RaftTransport) Close() error {
	r.cancel()
	r.t.mu.Lock()
	mine := r.t.raft == r
	if mine {
		r.t.raft = nil
	}
	r.t.mu.Unlock()
	if mine {
		r.t.closeWhere(ErrClosed, func(c *conn) bool { return c.peer.Class == ClassRaft })
	}
	return nil
}

// Consumer implements raft.Transport.
func (r *RaftTransport) Consumer() <-chan raft.RPC { return r.consumer }

// LocalAddr implements raft.Transport. The address is the node ID.
func (r *RaftTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(r.t.NodeID()) }

// EncodePeer implements raft.Transport.
func (r *RaftTransport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(addr)
}

// DecodePeer implements raft.Transport.
func (r *RaftTransport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// header returns the header of this node's RPCs.
func (r *RaftTransport) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(r.t.ServerID()), Addr: []byte(r.t.NodeID())}
}

// Watch sets the raft instance of the session. Until then, no heartbeat overtakes appends.
func (r *RaftTransport) Watch(role Role) { r.role.Store(&role) }

// checkTerm rejects an append that a leader assembled while it was being deposed. Its log may have
// been truncated in between, so that the entry before the first one belongs to another log
// (replication.go:579). Raft adopts the newer term before it truncates. So if the term is still the
// same, the log hasn't been truncated.
func (r *RaftTransport) checkTerm(req *raft.AppendEntriesRequest) error {
	if role := r.role.Load(); role != nil && (*role).CurrentTerm() != req.Term {
		return fmt.Errorf("transport: append of term %d, which has ended", req.Term)
	}
	return nil
}

// AppendEntries implements raft.Transport.
func (r *RaftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !isHeartbeat(req) {
		if err := r.checkTerm(req); err != nil {
			return err
		}
		return r.appendInParts(id, target, req, resp)
	}
	start := time.Now()
	err := r.roundTrip(id, target, kindAppend, req, resp, r.t.cfg.Limits.Beat)
	if err == nil {
		r.t.counters.observeRTT(string(target), time.Since(start))
	}
	return err
}

// appendRetry is the time between attempts to reach a peer for an append.
const appendRetry = 50 * time.Millisecond

// appendEntries keeps trying to reach a peer for as long as an RPC may take. Raft itself would
// double its pause with every failure, up to ten seconds, and nothing ends that pause early. A peer
// that comes back would wait that long for its first entries.
func (r *RaftTransport) appendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	deadline := time.Now().Add(r.t.cfg.Limits.RPC)
	for {
		err := r.roundTripWithRetry(id, target, kindAppend, req, resp, r.t.cfg.Limits.RPC)
		if !errors.Is(err, ErrUnreachable) || errors.Is(err, ErrClosed) || time.Until(deadline) < appendRetry {
			return err
		}
		timer := time.NewTimer(appendRetry)
		select {
		case <-timer.C:
		case <-r.ctx.Done():
			timer.Stop()
			return err
		}
	}
}

// RequestVote implements raft.Transport.
func (r *RaftTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return r.roundTripWithRetry(id, target, kindVote, r.election.plainVote(req), resp, r.t.cfg.Limits.Beat)
}

// RequestPreVote implements raft.WithPreVote.
func (r *RaftTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return r.roundTripWithRetry(id, target, kindPreVote, req, resp, r.t.cfg.Limits.Beat)
}

// TimeoutNow implements raft.Transport.
func (r *RaftTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return r.roundTrip(id, target, kindTimeout, req, resp, r.t.cfg.Limits.Beat)
}

// InstallSnapshot implements raft.Transport. Its connection isn't reused.
func (r *RaftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	c, err := r.dial(id, target)
	if err != nil {
		return err
	}
	w := newWait(kindInstall, resp, installTimeout(r.t.cfg.Limits.RPC, req.Size))
	if err := c.send(req, w); err != nil {
		c.fail(err)
		return err
	}
	n, err := io.Copy(chunkWriter{c.conn}, io.LimitReader(data, req.Size))
	if err == nil && n != req.Size {
		err = fmt.Errorf("transport: snapshot has %d bytes, not %d: %w", n, req.Size, io.ErrUnexpectedEOF)
	}
	if err != nil {
		c.fail(err)
	}
	err = <-w.done
	c.fail(ErrClosed)
	return err
}

// installTimeout returns a timeout in proportion to the snapshot's size in bytes.
func installTimeout(d time.Duration, size int64) time.Duration {
	return d * time.Duration(max(1, size/timeoutScale))
}

// chunkWriter is an io.Writer over conn.write.
type chunkWriter struct{ c *conn }

func (w chunkWriter) Write(p []byte) (int, error) {
	if err := w.c.write(p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// roundTrip sends one RPC over a connection that no other RPC uses at the same time, and waits for
// the answer.
func (r *RaftTransport) roundTrip(id raft.ServerID, target raft.ServerAddress, k kind, req, resp any, timeout time.Duration) error {
	c, err := r.getConn(id, target)
	if err != nil {
		return err
	}
	defer r.putConn(id, c)
	return c.exchange(k, req, resp, timeout)
}

// roundTripWithRetry is like roundTrip, but repeats the RPC on a new connection if the first one is dead. Otherwise,
// a lost vote would cost an election. The retry gets its whole time, so an append also crosses a link that always stalls.
func (r *RaftTransport) roundTripWithRetry(id raft.ServerID, target raft.ServerAddress, k kind, req, resp any, timeout time.Duration) error {
	err := r.roundTrip(id, target, k, req, resp, timeout)
	if !errors.Is(err, errDead) {
		return err
	}
	c, err := r.dial(id, target)
	if err != nil {
		return err
	}
	defer r.putConn(id, c)
	c.patient.Store(true)
	defer c.patient.Store(false)
	return c.exchange(k, req, resp, timeout)
}

// getConn returns an idle connection to a server, or a new one.
func (r *RaftTransport) getConn(id raft.ServerID, target raft.ServerAddress) (*raftConn, error) {
	r.mu.Lock()
	for conns := r.idle[id]; len(conns) > 0; conns = r.idle[id] {
		c := conns[len(conns)-1]
		r.idle[id] = conns[:len(conns)-1]
		// Don't use a connection that the peer is about to close as idle.
		if c.failed() == nil && time.Since(c.idleSince) < r.t.cfg.Limits.Idle/2 {
			r.mu.Unlock()
			return c, nil
		}
		c.fail(ErrClosed)
	}
	r.mu.Unlock()
	return r.dial(id, target)
}

// putConn keeps a connection for reuse, or closes it if enough are idle.
func (r *RaftTransport) putConn(id raft.ServerID, c *raftConn) {
	if c.failed() != nil {
		return
	}
	r.mu.Lock()
	keep := len(r.idle[id]) < idlePerPeer
	if keep {
		c.idleSince = time.Now()
		r.idle[id] = append(r.idle[id], c)
	}
	r.mu.Unlock()
	if !keep {
		c.fail(ErrClosed)
	}
}

// dial opens a connection to a server.
func (r *RaftTransport) dial(id raft.ServerID, target raft.ServerAddress) (*raftConn, error) {
	nodeID, _, err := SplitServerID(id)
	if err != nil {
		return nil, err
	}
	if nodeID != string(target) {
		return nil, fmt.Errorf("transport: server %s has address %s, not its node id", id, target)
	}
	nc, err := r.t.dial(r.ctx, ClassRaft, PeerRef{NodeID: nodeID}, id)
	if err != nil {
		return nil, err
	}
	c := &raftConn{conn: nc}
	nc.onRead = c.heardAcceptor
	if !r.t.spawn(func() { r.run(c) }) {
		nc.fail(ErrClosed)
		r.t.unregister(nc)
		return nil, ErrClosed
	}
	return c, nil
}

// run passes answers to their RPCs until the connection ends. It then fails the unanswered RPCs.
func (r *RaftTransport) run(c *raftConn) {
	c.receive()
	r.t.unregister(c.conn)
	unanswered := c.end()
	if len(unanswered) > 0 && errors.Is(c.err, os.ErrDeadlineExceeded) {
		r.t.closeIdle(c.peer.NodeID, unanswered[0].sent)
	}
	for _, w := range unanswered {
		w.finish(fmt.Errorf("transport: RPC to %s: %w: %w", c.peer.NodeID, ErrInterrupted, c.err))
	}
}

// raftConn is an outgoing raft connection. Requests are answered in order.
type raftConn struct {
	*conn
	buf       []byte    // belongs to the sender
	idleSince time.Time // guarded by RaftTransport.mu

	mu      sync.Mutex // guards pending, ended and the read deadline
	pending []*rpcWait // sent but not answered, oldest first
	ended   bool       // no more answers will come
}

// rpcWait is an RPC that waits for its answer.
type rpcWait struct {
	kind     kind
	resp     any
	sent     time.Time
	deadline time.Time
	// patience, if not 0, replaces the deadline after each progress.
	patience time.Duration
	finish   func(error) // called exactly once after a successful send
	done     chan error  // set by newWait
}

func newWait(k kind, resp any, timeout time.Duration) *rpcWait {
	now := time.Now()
	w := &rpcWait{kind: k, resp: resp, sent: now, deadline: now.Add(timeout), done: make(chan error, 1)}
	w.finish = func(err error) { w.done <- err }
	return w
}

// exchange sends a request, and waits for its answer.
func (c *raftConn) exchange(k kind, req, resp any, timeout time.Duration) error {
	w := newWait(k, resp, timeout)
	if req, ok := req.(*raft.AppendEntriesRequest); ok && !isHeartbeat(req) {
		w.patience = timeout
	}
	if err := c.send(req, w); err != nil {
		return err
	}
	return <-w.done
}

// send writes a request. If it returns an error, nothing was sent. Otherwise w.finish gets the
// outcome. Only one goroutine may send at a time.
func (c *raftConn) send(req any, w *rpcWait) error {
	b, err := appendRequest(beginFrame(c.buf[:0]), req)
	if err != nil {
		return err
	}
	if len(b)-frameHeader > c.limits.RaftFrame {
		return fmt.Errorf("transport: raft RPC of %d bytes: %w", len(b)-frameHeader, ErrTooLarge)
	}
	c.mu.Lock()
	if c.ended {
		c.mu.Unlock()
		return fmt.Errorf("transport: %w: %w", ErrUnreachable, c.err)
	}
	if !c.activity.begin() {
		c.mu.Unlock()
		return fmt.Errorf("transport: %w: %w", ErrUnreachable, errSilent)
	}
	c.pending = append(c.pending, w)
	if len(c.pending) == 1 {
		_ = c.SetReadDeadline(w.deadline)
	}
	c.mu.Unlock()
	_ = c.write(endFrame(b, 0)) // an error ends receive, which finishes w
	c.stats.sent.Add(1)
	if cap(b) <= keepBuffer {
		c.buf = b
	}
	return nil
}

// end stops the connection from taking more requests, and returns the unanswered ones.
func (c *raftConn) end() []*rpcWait {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	unanswered := c.pending
	c.pending = nil
	return unanswered
}

// receive passes answers to their RPCs until the connection ends.
func (c *raftConn) receive() {
	for {
		frame, err := c.readAnswer(c.limits.RaftFrame)
		if err != nil {
			c.fail(err)
			return
		}
		w := c.popPending()
		if w == nil {
			c.fail(fmt.Errorf("%w: a response without a request", ErrProtocol))
			return
		}
		err = decodeResponse(frame, w.kind, w.resp)
		w.finish(err)
		if errors.Is(err, ErrProtocol) {
			c.fail(err)
			return
		}
	}
}

// popPending removes the oldest RPC from the queue and returns it, or nil if there is none.
func (c *raftConn) popPending() *rpcWait {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == 0 {
		return nil
	}
	w := c.pending[0]
	c.pending = c.pending[1:]
	c.activity.end()
	var next time.Time // no deadline: a connection may be idle
	if len(c.pending) > 0 {
		next = later(c.pending[0].deadline, time.Now().Add(c.pending[0].patience))
	}
	_ = c.SetReadDeadline(next)
	return w
}
