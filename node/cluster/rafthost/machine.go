package rafthost

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node/raftstore"
)

// raftFSM sits between raft and the state machine. It confirms manifests, and counts the log
// entries that were applied.
type raftFSM struct {
	*fsm.FSM
	// holds is Host.holds.
	holds func(index, term uint64) bool
	// log may still be syncing the commands that raft calls committed.
	log  *raftstore.Overlap
	gate Gate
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
	if err := f.gate.Pass(last, 0); err != nil {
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
	if err := f.gate.Pass(0, 0); err != nil {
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

// errLostSeat refuses the commands that are in flight when the gate is locked.
var errLostSeat = errors.New("node: another process has this node's seat")
