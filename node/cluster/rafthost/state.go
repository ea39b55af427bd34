package rafthost

import (
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
)

// This file tells other parts of the node about raft's state.

// Configuration returns raft's latest configuration, which may not be committed. It is empty before raft runs.
func (h *Host) Configuration() raft.Configuration {
	r := h.Current()
	if r == nil {
		return raft.Configuration{}
	}
	f := r.GetConfiguration()
	if f.Error() != nil {
		return raft.Configuration{}
	}
	return f.Configuration()
}

// LeaderID returns the node ID of the leader, or "".
func (h *Host) LeaderID() string { return h.Current().LeaderID() }

// Started reports whether raft has ever run in this process.
func (h *Host) Started() bool { return h.Current() != nil }

// CommitIndex returns the last committed index that this node has synced, or 0 before raft runs.
func (h *Host) CommitIndex() uint64 {
	r := h.Current()
	if r == nil {
		return 0
	}
	return h.log.Synced(r.CommitIndex())
}

// HearsLeader reports whether this node leads, or still counts on its leader. Raft keeps naming a lost one for seconds. In
// that time, a copy may have been elected behind a partition.
func (h *Host) HearsLeader() bool {
	r := h.Current()
	if r.LeaderID() == "" || r.watch != nil && r.watch.Lost() {
		return false
	}
	return r.State() == raft.Leader || time.Since(r.LastContact()) < h.timing.Lease
}

// LogEnd returns the position of the last entry in raft's log, or nil if that is unknown.
func (h *Host) LogEnd() *api.LogPosition {
	if r := h.Current(); r != nil { // its disk may hang
		term, _ := strconv.ParseUint(r.Stats()["last_log_term"], 10, 64) // raft has formatted it
		return &api.LogPosition{Term: term, Index: r.LastIndex()}
	}
	state, err := h.stores.State()
	if err != nil || !state.Configured() {
		return nil
	}
	if state.LastLog <= state.SnapshotIndex {
		return &api.LogPosition{Term: state.SnapshotTerm, Index: state.SnapshotIndex}
	}
	var last raft.Log
	if h.stores.Log.GetLog(state.LastLog, &last) != nil {
		return nil
	}
	return &api.LogPosition{Term: last.Term, Index: last.Index}
}

// FailedSnapshots returns the number of snapshots that this process has failed to take.
func (h *Host) FailedSnapshots() uint64 { return h.failed.count.Load() }

// SnapshotProblem returns the error of the last attempt to take a snapshot, or "" if it succeeded.
func (h *Host) SnapshotProblem() string { return h.failed.problem() }
