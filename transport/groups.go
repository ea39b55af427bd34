package transport

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// commitEvery is the time between two groups of commands that a follower applies.
	commitEvery = 20 * time.Millisecond
	// commitPause is the time without an append that ends a group early.
	commitPause = 5 * time.Millisecond
)

// commitGroups lets a follower apply several commands at once, which costs little more than applying one. Writers
// only wait for the leader's state machine.
type commitGroups struct {
	// passed is when raft last got the commit index from this connection. It belongs to the reader.
	passed time.Time
	// hidden is the last append without its entries, if raft didn't get its commit index.
	hidden atomic.Pointer[raft.AppendEntriesRequest]
	// quiet fires once no commit index has been hidden for commitPause.
	quiet *time.Timer
}

// hide removes the commit index from an append that closely follows another one, unless a reader waits.
func (g *commitGroups) hide(req *raft.AppendEntriesRequest, awaited func() bool) {
	now := time.Now()
	if awaited != nil && now.Sub(g.passed) < commitEvery && onlyNewCommands(req) && !awaited() {
		empty := *req
		empty.Entries = nil
		req.LeaderCommitIndex = 0
		g.hidden.Store(&empty)
		g.quiet.Reset(commitPause)
	} else if req.LeaderCommitIndex > 0 {
		g.passed = now
		g.hidden.Store(nil)
	}
}

// onlyNewCommands reports whether an append is the usual one of a busy leader. That excludes the empty append of an
// idle leader, the barrier of a read, and the committed entries of a catch-up.
func onlyNewCommands(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) > 0 && req.LeaderCommitIndex <= req.PrevLogEntry &&
		!slices.ContainsFunc(req.Entries, func(l *raft.Log) bool { return l.Type != raft.LogCommand })
}

// releaseCommits passes raft the hidden commit index when the appends pause, until the connection ends. An idle
// leader would only repeat it after up to 100 ms. Raft checks the term and the previous entry as for any late append.
func (s *raftServer) releaseCommits() {
	defer s.groups.quiet.Stop()
	for {
		select {
		case <-s.groups.quiet.C:
		case <-s.c.done:
			return
		}
		if req := s.groups.hidden.Swap(nil); req != nil {
			// The leader expects no answer, and its next append makes up for a failure.
			_ = s.dispatch(raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)})
		}
	}
}
