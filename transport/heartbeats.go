package transport

import "github.com/hashicorp/raft"

// Raft 1.7.3 can handle heartbeats beside its main goroutine, so that a follower's slow disk doesn't cost the leader its
// lease. But that changes its state without a lock. A heartbeat that races with an election undoes the new term
// (raft.go:1463), and a leader that was paused writes entries with its successor's term (raft.go:1248).
//
// So the transport answers the heartbeats of a follower's current term itself, and passes them on to the main goroutine.
// The answer is true: raft raises its term before it votes in the next one.

// SetHeartbeatHandler implements raft.Transport. The handler is never called.
func (*RaftTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// answerHeartbeat returns the answer to a request, or nil if raft must give that.
func (r *RaftTransport) answerHeartbeat(req *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	role := r.role.Load()
	follows := role != nil && (*role).State() == raft.Follower && (*role).CurrentTerm() == req.Term
	if !follows || !isHeartbeat(req) {
		return nil
	}
	select {
	case r.beats <- req:
	default: // an earlier one is still waiting
	}
	return &raft.AppendEntriesResponse{RPCHeader: r.header(), Term: req.Term, Success: true}
}

// passHeartbeats hands raft the heartbeats that have been answered, until the session ends.
func (r *RaftTransport) passHeartbeats() {
	for {
		select {
		case req := <-r.beats:
			_ = r.deliver(raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}, nil, nil) // fails only if the session ends
		case <-r.ctx.Done():
			return
		}
	}
}

// isHeartbeat distinguishes raft's heartbeats from appends, as raft's own transport does
// (net_transport.go, handleCommand).
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.Term != 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 &&
		len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}
