// Package rafthost runs a node's instance of hashicorp/raft. It starts and restarts raft, takes and installs snapshots, and
// guards against the library's known traps. It doesn't decide who the members are, or what a command contains.
package rafthost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/handover"
	"github.com/exonode/exonode/node/cluster/rafthost/failover"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/raftstore"
)

const (
	// minTrailing and maxTrailing limit the number of log entries that stay behind a snapshot,
	// so that a follower that was briefly away needs no install. Within these limits, as much
	// of the log stays as triggers the next snapshot.
	minTrailing = 128
	maxTrailing = 10240
	// longBacklog is the number of batches waiting for the state machine from which a new leader's barrier would be slow.
	longBacklog = 32
)

// Host owns the node's raft instance. Raft can be restarted in place, so callers must get the current instance each time.
type Host struct {
	ID raft.ServerID
	// Observed gets raft's observations about leaders and heartbeats.
	Observed chan raft.Observation
	// Syncs has the recent times of appends to raft's log. It needs Metrics.
	Syncs handover.Meter

	// The node sets this group before Start. Tests may leave all but Attach nil.

	// Attach starts a session of the transport.
	Attach  func() (Session, error)
	Metrics *Metrics
	// Pause holds back work that the next leader would repeat, during a transfer of leadership.
	Pause func() (resume func())
	// ClockAgrees returns false if this node is known to have a clock with which it may not lead.
	ClockAgrees func() bool
	// CheckSnapshot returns an error, and stops the node, if a leader's snapshot belongs to another history.
	CheckSnapshot func(ctx context.Context, leader string, m *fsm.Manifest) error
	// ApplyCommitted applies what the node can prove to be committed. Only its first call does anything.
	ApplyCommitted func() error

	timing  Timing
	limits  Limits
	without Without
	fsm     *raftFSM
	stores  *raftstore.Stores
	log     *raftstore.Overlap // the log of stores, as raft sees it; set by Start
	logger  *slog.Logger
	forked  func(why error)
	gate    Gate
	// restarts requests a restart, and says why.
	restarts chan string

	// unreadable is set if raft couldn't read a manifest. The next call of compact then takes a
	// new snapshot.
	unreadable atomic.Bool
	failed     failedSnapshots

	mu      longLock // serialises Start, restart and Stop; guards stopped
	current atomic.Pointer[Instance]
	stopped bool
}

// New returns a host whose raft doesn't run yet.
func New(cfg Config) *Host {
	h := &Host{
		ID:       cfg.ID,
		Observed: make(chan raft.Observation, 256),
		timing:   cfg.Timing,
		limits:   cfg.Limits,
		without:  cfg.Without,
		stores:   cfg.Stores,
		logger:   cfg.Log,
		forked:   cfg.Forked,
		gate:     cfg.Gate,
		restarts: make(chan string, 1),
	}
	h.fsm = &raftFSM{
		FSM:     cfg.FSM,
		holds:   h.holds,
		gate:    h.gate,
		stalled: cfg.Fatal,
		faults:  cfg.Faults,
		limit:   cfg.Limits.ApplyTimeout,
	}
	h.fsm.slow = h.probeDisk
	h.fsm.restored = func(index uint64) {
		cfg.Restored()
		h.installed(index)
	}
	return h
}

// Start creates the raft instance, unless the node has been fenced. It continues from the stores' state, if there is any.
func (h *Host) Start() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil
	}
	if h.ApplyCommitted != nil {
		if err := h.ApplyCommitted(); err != nil {
			return fmt.Errorf("apply the committed part of raft's log: %w", err)
		}
	}
	log := h.stores.Log
	if h.Metrics != nil {
		log = timedLog{log, h.Metrics.Syncs, &h.Syncs}
	}
	h.log = raftstore.NewOverlap(log, h.replicates)
	h.fsm.log = h.log
	return h.startLocked()
}

func (h *Host) startLocked() error {
	session, err := h.Attach()
	if err != nil {
		return fmt.Errorf("attach raft to the transport: %w", err)
	}
	kept := keptLog{LogStore: h.log, manifests: h.stores.Manifests, view: h.fsm.View, forked: h.forked}
	trans := distantSession{checkedSession{session, h.log}, h}
	r, err := raft.NewRaft(h.config(), h.fsm, rootedLog{kept, h.stores.Manifests}, h.stores.Vote, snapshots{h.stores.Manifests, &h.unreadable}, trans)
	if err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), session.Close())
	}
	session.Watch(r)
	i := &Instance{Raft: r, session: session, ended: make(chan struct{}), pause: h.Pause}
	if election := session.Election(); election != nil && !h.without.PreVote && !h.without.Failover {
		fit := func() bool { return h.fit(r) }
		i.watch = failover.Start(failover.Config{ID: h.ID, Raft: r, Election: election, Lease: h.timing.Lease, Fit: fit, Log: h.logger})
	}
	r.RegisterObserver(raft.NewObserver(h.Observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState, raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	}))
	h.current.Store(i)
	return i.electIfAlone()
}

// fit reports whether this node could take writes at once, if it were elected.
func (h *Host) fit(r *raft.Raft) bool {
	pending, _ := strconv.Atoi(r.Stats()["fsm_pending"]) // raft has formatted it
	return pending < longBacklog && (h.ClockAgrees == nil || h.ClockAgrees())
}

// replicates reports whether this node leads other servers. A single node has no replication to
// overlap with its sync.
func (h *Host) replicates() bool {
	r := h.Current()
	return r.Leads() && !r.Alone()
}

// Current returns the current instance, or nil before Start.
func (h *Host) Current() *Instance { return h.current.Load() }

// restart replaces the instance with a new one over the same stores. It first drops a log that
// doesn't fit the newest snapshot. Calls that wait for the old instance get ErrRaftShutdown, so
// their outcome is unknown.
func (h *Host) restart() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil
	}
	if err := cmp.Or(h.Current().shutdown(), h.log.Flush()); err != nil {
		return fmt.Errorf("stop raft to restart it: %w", err)
	}
	if _, err := h.stores.Mend(); err != nil {
		return fmt.Errorf("fit raft's log to its snapshot: %w", err)
	}
	return h.startLocked()
}

// Stop ends raft. Every future gets an answer. It may be called twice.
func (h *Host) Stop() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
	if r := h.Current(); r != nil {
		defer h.log.Flush() //nolint:errcheck // the log's guard reports a failure
		return r.shutdown()
	}
	return nil
}

// Apply implements pipeline.Log.
func (h *Host) Apply(command []byte, timeout time.Duration) pipeline.Future {
	if err := h.gate.Pass(0, timeout); err != nil {
		return refusedCommand{err}
	}
	return h.Current().Apply(command, timeout)
}

// Barrier implements pipeline.Log. It returns raft's errors unchanged.
func (h *Host) Barrier(timeout time.Duration) error {
	if err := h.gate.Pass(0, timeout); err != nil {
		return err
	}
	if err := h.Current().Barrier(timeout).Error(); err != nil {
		return err
	}
	return h.gate.Pass(0, timeout)
}

// probeDisk makes a leader write to raft's log, which has a shorter time limit than the state
// machine. While all commands in flight wait for a disk that hangs, nothing else would write there.
func (h *Host) probeDisk() {
	if r := h.Current(); r.Leads() {
		r.Barrier(h.limits.WriteTimeout) // only the write matters
	}
}

// holds reports whether this node has every log entry up to the one with this index and term.
// Either they are applied, or the log contains that entry.
func (h *Host) holds(index, term uint64) bool {
	log := h.stores.Log
	if r := h.Current(); r != nil {
		if r.AppliedIndex() >= index {
			return true
		}
		log = h.log
	}
	var entry raft.Log
	return log.GetLog(index, &entry) == nil && entry.Term == term
}

// AwaitApplied gives raft time to learn which entries in its log are committed, and to apply
// them. Without a leader, it learns nothing more. This matters if a newer build starts next:
// other nodes may have applied these entries by the older rules (see forgetOlder in package datadir).
func (h *Host) AwaitApplied(ctx context.Context) {
	r := h.Current()
	for last := r.LastIndex(); ; { // ignore later entries, which may keep coming
		last = min(last, r.LastIndex()) // the next leader truncates uncommitted entries
		if r.LeaderID() == "" {
			last = r.CommitIndex()
		}
		if h.appliedTo(r, last) {
			return
		}
		if !wait.For(ctx, 20*time.Millisecond) {
			return
		}
	}
}

// appliedTo reports whether the state machine has applied everything in raft's log up to an
// index that concerns it.
func (h *Host) appliedTo(r *Instance, last uint64) bool {
	for i := last; i > h.fsm.View().Meta().Applied; i-- {
		var l raft.Log
		if err := h.log.GetLog(i, &l); err != nil {
			// The entry is in a snapshot, or was truncated just now.
			return errors.Is(err, raft.ErrLogNotFound) && i <= r.AppliedIndex()
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			return false
		}
	}
	return true
}

// refusedCommand is the future of a command that didn't pass the gate.
type refusedCommand struct{ err error }

func (r refusedCommand) Error() error { return r.err }

func (refusedCommand) Response() any { return nil }
