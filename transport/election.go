package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/wait"
)

// Election is the part of a session with which a follower replaces a lost leader before raft's timer fires
// (docs/decisions/0046-failover.md). It is safe for concurrent use.
type Election struct {
	r       *RaftTransport
	elector atomic.Pointer[Elector]
	// stood is the last election that Stand has started, or nil.
	stood atomic.Pointer[candidacy]

	mu sync.Mutex // guards the fields below
	// term is the highest one in which a leader has sent something, and last is when that leader's last request arrived.
	term uint64
	last time.Time
	// conns has the open connections whose last request was from that leader.
	conns map[*conn]struct{}
}

// candidacy is an election that this node has started.
type candidacy struct {
	term uint64
	// until is when this node stops refusing rivals.
	until time.Time
}

// Elector notices a lost leader earlier than raft does. It must be safe for concurrent use.
type Elector interface {
	// HungUp is called after a connection from the leader has ended. It must not block.
	HungUp()
	// Lost reports whether this node has given up the leader that raft still names. It must not block.
	Lost() bool
	// Backs reports whether to grant a pre-vote. If not, raft answers it.
	Backs(*raft.RequestPreVoteRequest) bool
}

// Election returns the session's Election.
func (r *RaftTransport) Election() *Election { return &r.election }

// SetElector sets the elector. Without one, raft alone decides.
func (e *Election) SetElector(elector Elector) { e.elector.Store(&elector) }

func (e *Election) lost() bool {
	elector := e.elector.Load()
	return elector != nil && (*elector).Lost()
}

// answerPreVote returns the answer to a request, or nil if raft must give that.
func (e *Election) answerPreVote(req *raft.RequestPreVoteRequest) *raft.RequestPreVoteResponse {
	resp := &raft.RequestPreVoteResponse{RPCHeader: e.r.header(), Term: req.Term}
	// Raft would back a rival for the term in which it stands. If its disk is slow, that splits the vote.
	if own := e.stood.Load(); own != nil && own.term == req.Term && time.Now().Before(own.until) {
		return resp
	}
	if elector := e.elector.Load(); elector != nil && (*elector).Backs(req) {
		resp.Granted = true
		return resp
	}
	return nil
}

// note records a request that has arrived on a connection.
func (e *Election) note(c *conn, req raft.WithRPCHeader) {
	var term uint64 // only leaders' requests have one here
	switch req := req.(type) {
	case *raft.AppendEntriesRequest:
		term = req.Term
	case *raft.InstallSnapshotRequest:
		term = req.Term
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if term == 0 || term < e.term {
		delete(e.conns, c)
		return
	}
	if term > e.term {
		e.term = term
		e.conns = make(map[*conn]struct{})
	}
	e.conns[c] = struct{}{}
	e.last = time.Now()
}

// ended records that a connection's last request has been passed to raft.
func (e *Election) ended(c *conn) {
	e.mu.Lock()
	_, fromLeader := e.conns[c]
	delete(e.conns, c)
	e.mu.Unlock()
	if elector := e.elector.Load(); fromLeader && elector != nil {
		(*elector).HungUp()
	}
}

// Heard returns when the newest leader was last heard, even with a part of a request. open is the same for only the
// connections that are still open. Both are zero if there is no such time.
func (e *Election) Heard() (last, open time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for c := range e.conns {
		open = later(open, c.activity.heard())
	}
	return later(e.last, open), open
}

// Refuses reports whether nothing listens at a node's address. A proxy that accepts and then resets doesn't count.
func (e *Election) Refuses(ctx context.Context, nodeID string) bool {
	addr, known := e.r.t.cfg.Resolve(nodeID)
	if !known {
		return false
	}
	raw, err := e.r.t.cfg.Dial(ctx, addr)
	if err == nil {
		_ = raw.Close() // nothing was written
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// Ask asks a voter for its pre-vote. It sets the request's header.
func (e *Election) Ask(voter raft.Server, req raft.RequestPreVoteRequest) (granted bool) {
	req.RPCHeader = e.r.header()
	var resp raft.RequestPreVoteResponse
	return e.r.RequestPreVote(voter.ID, voter.Address, &req, &resp) == nil && resp.Granted
}

// Settle waits until raft has finished the RPCs that have arrived so far. It returns false if ctx ends first.
func (e *Election) Settle(ctx context.Context) bool {
	return e.whenSettled(ctx, func() bool { return true })
}

// Stand makes raft hold an election for a term, and reports whether it did. Raft would obey in any state, so Stand first
// calls still, while no other RPC can change that state. This node then refuses rivals for some time.
func (e *Election) Stand(ctx context.Context, term uint64, refuseFor time.Duration, still func() bool) bool {
	return e.whenSettled(ctx, func() bool {
		if !still() {
			return false
		}
		e.stood.Store(&candidacy{term, time.Now().Add(refuseFor)})
		if e.hand(ctx, &raft.TimeoutNowRequest{RPCHeader: e.r.header()}) == nil {
			e.stood.Store(nil)
			return false
		}
		return true
	})
}

// whenSettled closes the door, waits until raft is idle, and returns the result of f.
func (e *Election) whenSettled(ctx context.Context, f func() bool) bool {
	select {
	case e.r.door <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	defer func() { <-e.r.door }()
	// Raft ignores an append of an earlier term.
	answer := e.hand(ctx, &raft.AppendEntriesRequest{RPCHeader: e.r.header()})
	return answer != nil && wait.On(ctx, answer) && f()
}

// hand gives raft a request of this node's own. It returns nil if ctx ends first. The caller has closed the door.
func (e *Election) hand(ctx context.Context, req raft.WithRPCHeader) <-chan raft.RPCResponse {
	answer := make(chan raft.RPCResponse, 1)
	select {
	case e.r.consumer <- raft.RPC{Command: req, RespChan: answer}:
		return answer
	case <-ctx.Done():
		return nil
	}
}

// plainVote returns the request to send for a vote. After Stand, raft would claim a transfer of leadership, for which
// even the leader and the voters that hear it give way.
func (e *Election) plainVote(req *raft.RequestVoteRequest) *raft.RequestVoteRequest {
	if own := e.stood.Load(); own == nil || own.term != req.Term {
		return req
	}
	plain := *req // raft shares req among its calls
	plain.LeadershipTransfer = false
	return &plain
}
