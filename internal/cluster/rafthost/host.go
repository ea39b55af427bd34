package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/faults"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/cluster/handover"
	"github.com/exonode/exonode/internal/helpers/raftlog"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/transport"
)

// Timing contains raft's timeouts. The zero value is invalid: use LAN or Loopback.
type Timing struct {
	// Heartbeat is how long a follower waits for its leader before it starts an election.
	// Election is how long a candidate waits for votes. Lease is how long a leader continues
	// without hearing from a quorum.
	Heartbeat, Election, Lease time.Duration
	// Commit is the interval at which an idle leader announces what is committed.
	Commit time.Duration
}

// LAN returns the timing for hosts on one network. It is the default.
func LAN() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond, Commit: 50 * time.Millisecond}
}

// Loopback returns the timing for nodes that share a machine. A dead leader is replaced in well
// under a second, and a busy machine isn't mistaken for a dead one.
func Loopback() Timing {
	return Timing{Heartbeat: 600 * time.Millisecond, Election: 600 * time.Millisecond, Lease: 400 * time.Millisecond, Commit: 25 * time.Millisecond}
}

const (
	// minTrailing and maxTrailing limit the number of log entries that stay behind a snapshot,
	// so that a follower that was briefly away needs no install. Within these limits, as much
	// of the log stays as triggers the next snapshot.
	minTrailing = 128
	maxTrailing = 10240
)

// raftHost owns the node's raft instance. Raft can be restarted in place, so callers must get
// the current instance each time.
type raftHost struct {
	timing  Timing
	storage Storage
	without Without
	id      raft.ServerID
	fsm     *raftFSM
	stores  *raftstore.Stores
	log     *raftstore.Overlap // the log of stores, as raft sees it; set by start
	syncs   handover.Meter     // of that log
	// payload is the limit on payloads.
	payload int
	// attach starts a session of the transport.
	attach func() (raftSession, error)
	logger *slog.Logger
	// forked stops the node, because a leader lacks entries that it has committed.
	forked func(why error)
	// metrics and pause are set before start, like the next two functions. Each may be nil.
	metrics *metrics
	pause   func() (resume func())
	// checkSnapshot returns an error, and stops the node, if a leader's snapshot belongs to another history.
	checkSnapshot func(ctx context.Context, leader string, m *fsm.Manifest) error
	// applyCommitted applies what the node can prove to be committed. Only its first call does anything.
	applyCommitted func() error
	gate           *commitGate
	// observed gets raft's observations about leaders and heartbeats. restarts requests a restart, and says why.
	observed chan raft.Observation
	restarts chan string

	// unreadable is set if raft couldn't read a manifest. The next call of compact then takes a
	// new snapshot.
	unreadable atomic.Bool
	failed     failedSnapshots

	mu      sync.Mutex // serialises start, restart and stop; guards stopped
	current atomic.Pointer[instance]
	stopped bool
}

// newRaftHost returns the host of a node's raft. restored is called after each install of a snapshot.
func newRaftHost(s *storage, restored func()) *raftHost {
	h := &raftHost{
		timing:   s.cfg.Timing,
		storage:  s.cfg.Storage,
		without:  s.cfg.Platform.Without,
		id:       transport.ServerID(s.id, s.incarn),
		stores:   s.stores,
		logger:   s.log,
		forked:   s.dir.ForkedFromLeader,
		observed: make(chan raft.Observation, 256),
		restarts: make(chan string, 1),
		gate:     newCommitGate(s.faults.Now),
		payload:  s.cfg.Limits.Payload,
	}
	h.fsm = &raftFSM{
		FSM:     s.fsm,
		holds:   h.holds,
		gate:    h.gate,
		stalled: s.cfg.Fatal,
		faults:  s.faults,
		limit:   s.cfg.Storage.ApplyTimeout,
	}
	h.fsm.slow = h.probeDisk
	h.fsm.restored = func(index uint64) {
		restored()
		h.installed(index)
	}
	return h
}

func (h *raftHost) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = h.id
	c.HeartbeatTimeout = h.timing.Heartbeat
	c.ElectionTimeout = h.timing.Election
	c.LeaderLeaseTimeout = h.timing.Lease
	c.CommitTimeout = h.timing.Commit
	c.MaxAppendEntries = commandsIn(appendBytes, h.payload)
	// The node takes snapshots itself, depending on the log's size (see compact).
	c.SnapshotInterval = 24 * time.Hour
	c.SnapshotThreshold = 1 << 62
	c.TrailingLogs = maxTrailing
	// The ledger is its own snapshot. A manifest only records its position.
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.PreVoteDisabled = h.without.PreVote
	// Raft logs an error whenever a peer restarts or a partition occurs. The node itself reports
	// what is an error for the operator.
	c.Logger = raftlog.New(h.logger, "", raftlog.Levels{hclog.Error: slog.LevelWarn, hclog.Warn: slog.LevelInfo})
	return c
}

// start creates the raft instance, unless the node has been fenced. It continues from the stores' state, if there is any.
func (h *raftHost) start() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil
	}
	if h.applyCommitted != nil {
		if err := h.applyCommitted(); err != nil {
			return fmt.Errorf("apply the committed part of raft's log: %w", err)
		}
	}
	log := h.stores.Log
	if h.metrics != nil {
		log = timedLog{log, h.metrics.syncs, &h.syncs}
	}
	h.log = raftstore.NewOverlap(log, h.replicates)
	h.fsm.log = h.log
	return h.startLocked()
}

func (h *raftHost) startLocked() error {
	session, err := h.attach()
	if err != nil {
		return fmt.Errorf("attach raft to the transport: %w", err)
	}
	kept := keptLog{LogStore: h.log, manifests: h.stores.Manifests, view: h.fsm.View, forked: h.forked}
	r, err := raft.NewRaft(h.config(), h.fsm, rootedLog{kept, h.stores.Manifests}, h.stores.Vote, snapshots{h.stores.Manifests, &h.unreadable}, checkedSession{session, h.log})
	if err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), session.Close())
	}
	session.Watch(r)
	i := &instance{Raft: r, session: session, ended: make(chan struct{}), pause: h.pause}
	r.RegisterObserver(raft.NewObserver(h.observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState, raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	}))
	h.current.Store(i)
	return i.electIfAlone()
}

// replicates reports whether this node leads other servers. A single node has no replication to
// overlap with its sync.
func (h *raftHost) replicates() bool {
	r := h.get()
	return r.leads() && len(r.GetConfiguration().Configuration().Servers) > 1
}

// get returns the current instance, or nil before start.
func (h *raftHost) get() *instance { return h.current.Load() }

// restart replaces the instance with a new one over the same stores. It first drops a log that
// doesn't fit the newest snapshot. Calls that wait for the old instance get ErrRaftShutdown, so
// their outcome is unknown.
func (h *raftHost) restart() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil
	}
	if err := cmp.Or(h.get().shutdown(), h.log.Flush()); err != nil {
		return fmt.Errorf("stop raft to restart it: %w", err)
	}
	if _, err := h.stores.Mend(); err != nil {
		return err
	}
	return h.startLocked()
}

// stop ends raft. Every future gets an answer. It may be called twice.
func (h *raftHost) stop() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
	if r := h.get(); r != nil {
		defer h.log.Flush() //nolint:errcheck // the log's guard reports a failure
		return r.shutdown()
	}
	return nil
}

// Apply implements pipeline.Log.
func (h *raftHost) Apply(command []byte, timeout time.Duration) pipeline.Future {
	if err := h.gate.pass(0, timeout); err != nil {
		return refusedCommand{err}
	}
	return h.get().Apply(command, timeout)
}

// Barrier implements pipeline.Log.
func (h *raftHost) Barrier(timeout time.Duration) error {
	if err := h.gate.pass(0, timeout); err != nil {
		return err
	}
	if err := h.get().Barrier(timeout).Error(); err != nil {
		return err
	}
	return h.gate.pass(0, timeout)
}

// probeDisk makes a leader write to raft's log, which has a shorter time limit than the state
// machine. While all commands in flight wait for a disk that hangs, nothing else would write there.
func (h *raftHost) probeDisk() {
	if r := h.get(); r.leads() {
		r.Barrier(h.storage.WriteTimeout) // only the write matters
	}
}

// holds reports whether this node has every log entry up to the one with this index and term.
// Either they are applied, or the log contains that entry.
func (h *raftHost) holds(index, term uint64) bool {
	log := h.stores.Log
	if r := h.get(); r != nil {
		if r.AppliedIndex() >= index {
			return true
		}
		log = h.log
	}
	var entry raft.Log
	return log.GetLog(index, &entry) == nil && entry.Term == term
}

// raftFSM sits between raft and the state machine. It confirms manifests, and counts the log
// entries that were applied.
type raftFSM struct {
	*fsm.FSM
	// holds is raftHost.holds.
	holds func(index, term uint64) bool
	// log may still be syncing the commands that raft calls committed.
	log  *raftstore.Overlap
	gate *commitGate
	// unguarded lets raft install entries that are already here. Only tests set it.
	unguarded bool
	// restored is called after a manifest was installed, with its raft index. Raft's main
	// goroutine waits for it.
	restored func(index uint64)
	// stalled is called if one of raft's calls to the state machine takes longer than limit. It
	// should stop the process.
	stalled func(error)
	limit   time.Duration
	// slow, if not nil, is called from its own goroutine if such a call takes longer than slowCall.
	slow   func()
	faults *faults.Set // may be nil
	// sinceBytes and sinceLogs count what was applied since the last snapshot.
	sinceBytes, sinceLogs atomic.Uint64
	recent                recentLogs
}

// slowCall is how long a call to the state machine may take before the disk is under suspicion.
const slowCall = 500 * time.Millisecond

// watch calls stalled if a call to the state machine takes too long. A leader whose ledger
// hangs while its raft still works would keep its followers from electing another leader, and
// answer no client.
func (f *raftFSM) watch(what string) (done func()) {
	ended := raftstore.Watch(f.limit, func() {
		f.stalled(fmt.Errorf("node: %s took longer than %v", what, f.limit))
	})
	if f.slow == nil {
		return ended
	}
	slow := time.AfterFunc(slowCall, f.slow)
	return func() {
		slow.Stop()
		ended()
	}
}

// ApplyBatch implements raft.BatchingFSM.
func (f *raftFSM) ApplyBatch(logs []*raft.Log) []any {
	last := logs[len(logs)-1].Index
	if err := f.log.Await(last); err != nil { // the log's guard has reported it
		return slices.Repeat([]any{&fsm.Halted{Err: err}}, len(logs))
	}
	if err := f.gate.pass(last, 0); err != nil {
		return slices.Repeat([]any{&fsm.Halted{Err: errLostSeat}}, len(logs))
	}
	n := uint64(0)
	for _, l := range logs {
		n += uint64(len(l.Data))
	}
	f.sinceBytes.Add(n)
	f.sinceLogs.Add(uint64(len(logs)))
	f.recent.add(logs)
	defer f.watch("applying the raft log")()
	f.faults.Reach(faults.BeforeApply)
	defer f.faults.Reach(faults.AfterApply)
	return f.FSM.ApplyBatch(logs)
}

// errHeld refuses a late or repeated install: its entries were appended or installed after the
// guard let it pass. Raft would drop the log entries after them, which may be acknowledged.
var errHeld = errors.New("node: the entries of this snapshot are already applied")

// Restore implements raft.FSM. The state machine confirms the manifest once its entries are
// durable on this node. After a crash before that, the next start repairs the state.
func (f *raftFSM) Restore(rc io.ReadCloser) error {
	reader, err := manifestReader(rc)
	if err != nil {
		return err
	}
	if !f.unguarded && f.holds(reader.Index(), reader.Term()) {
		return errHeld
	}
	defer f.watch("installing a snapshot")()
	if err := f.FSM.Restore(rc); err != nil {
		return err
	}
	f.restored(reader.Index())
	return nil
}

// manifestReader returns our reader from inside the wrappers with which raft counts bytes.
func manifestReader(rc io.ReadCloser) (*raftstore.Reader, error) {
	for {
		if r, ok := rc.(*raftstore.Reader); ok {
			return r, nil
		}
		w, ok := rc.(raft.ReadCloserWrapper)
		if !ok {
			return nil, fmt.Errorf("node: restore from %T, want a manifest", rc)
		}
		rc = w.WrappedReadCloser()
	}
}

// Snapshot implements raft.FSM.
func (f *raftFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.log.Err(); err != nil {
		return nil, err // raft's index for the snapshot would include the commands that ApplyBatch refused
	}
	if err := f.gate.pass(0, 0); err != nil {
		return nil, errLostSeat // for the same reason
	}
	defer f.watch("taking a snapshot")()
	f.faults.Reach(faults.BeforeSnapshot)
	s, err := f.FSM.Snapshot()
	if err != nil {
		return nil, err
	}
	f.faults.Reach(faults.AfterSnapshot)
	return s, nil
}

// awaitApplied gives raft time to learn which entries in its log are committed, and to apply
// them. Without a leader, it learns nothing more. This matters if a newer build starts next:
// other nodes may have applied these entries by the older rules (see forgetOlder in package datadir).
func (h *raftHost) awaitApplied(ctx context.Context) {
	r := h.get()
	for last := r.LastIndex(); ; { // ignore later entries, which may keep coming
		last = min(last, r.LastIndex()) // the next leader truncates uncommitted entries
		if r.leader() == "" {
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
func (h *raftHost) appliedTo(r *instance, last uint64) bool {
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
