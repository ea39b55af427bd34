package failover

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/wait"
)

// contender is a voter, with the last entry of its log.
type contender struct {
	id          raft.ServerID
	term, index uint64
}

// prefers reports whether a voter prefers a candidate to itself. Of two voters that could both stand, exactly one
// prefers the other, so their votes don't split.
func prefers(candidate, self contender, couldStand bool) bool {
	if order := cmp.Or(cmp.Compare(candidate.term, self.term), cmp.Compare(candidate.index, self.index)); order != 0 {
		return order > 0
	}
	return !couldStand || candidate.id < self.id
}

// Backs implements transport.Elector.
func (w *Watch) Backs(req *raft.RequestPreVoteRequest) bool {
	if !w.Lost() {
		return false
	}
	// The leader's last entries may still be on their way to the disk. They would make raft refuse the vote.
	if !w.settle() {
		return false
	}
	candidate := contender{raft.ServerID(req.ID), req.LastLogTerm, req.LastLogIndex}
	if !w.Lost() || req.Term <= w.Raft.CurrentTerm() || !w.votes(candidate.id) {
		return false
	}
	couldStand := w.Raft.State() == raft.Follower && (w.competes.Load() || w.Fit())
	if !prefers(candidate, w.self(), couldStand) {
		wait.Wake(w.poll, struct{}{})
		return false
	}
	now := time.Now()
	w.backed.Store(&now)
	return true
}

// settle reports whether raft has finished its work in time.
func (w *Watch) settle() bool {
	ctx, cancel := context.WithTimeout(w.ctx, w.Lease)
	defer cancel()
	return w.Election.Settle(ctx)
}

func (w *Watch) self() contender {
	stats := w.Raft.Stats()
	number := func(key string) uint64 {
		n, _ := strconv.ParseUint(stats[key], 10, 64) // raft has formatted it
		return n
	}
	if number("last_snapshot_index") > number("last_log_index") {
		return contender{w.ID, number("last_snapshot_term"), number("last_snapshot_index")}
	}
	return contender{w.ID, number("last_log_term"), number("last_log_index")}
}

func (w *Watch) voters() []raft.Server {
	servers := slices.Clone(w.Raft.GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

func (w *Watch) votes(id raft.ServerID) bool {
	return slices.ContainsFunc(w.voters(), func(s raft.Server) bool { return s.ID == id })
}
