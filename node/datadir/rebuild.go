package datadir

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// A node rebuilds its ledger without peers. Its target is raft's newest listed manifest, or the empty chain
// if there is none. The entries up to the target give the indexes and the folded state, and raft applies its
// log from there. If those entries can't be read, but raft's log is still complete, the log replaces them too.

// inspectLedger is ledger.Inspect, and also checks that the state machine can start from the ledger.
// manifest is the content of raft's newest listed manifest, or nil. It changes nothing.
func (d *Dir) inspectLedger(manifest []byte) (*ledger.Inspection, error) {
	return ledger.Inspect(d.Path(ledgerDir), d.LedgerOptions(), func(store *ledger.Store) error {
		err := fsm.Inspect(store, store, d.ChainID, manifest)
		switch {
		case errors.Is(err, gates.ErrNewerRules), errors.Is(err, fsm.ErrManifest):
		case errors.Is(err, fsm.ErrState), errors.Is(err, fsm.ErrFold), errors.Is(err, fsm.ErrDiverged):
			return &ledger.CorruptError{Part: "state", Found: "cannot be used", Err: err}
		}
		return err
	})
}

// canRebuild returns nil if rebuildLedger has what it needs, and otherwise a *damage.Error with the remedy
// Rejoin. Other errors say nothing about the ledger. manifest is the content of raft's newest listed
// manifest, or nil. It reads all entries up to the manifest, and changes nothing.
func (d *Dir) canRebuild(manifest []byte, state raftstore.State) error {
	f, err := d.newRefold(manifest, state)
	if err != nil {
		return err
	}
	err = ledger.CheckRebuild(d.Path(ledgerDir), d.LedgerOptions(), f)
	if ledger.IsUnreadable(err) && logIsComplete(state, f.Target()) {
		return nil
	}
	return err
}

func (d *Dir) newRefold(manifest []byte, state raftstore.State) (*fsm.Refold, error) {
	f, err := fsm.NewRefold(d.ChainID, manifest)
	if err == nil && state.LastLog > 0 && state.FirstLog > state.SnapshotIndex+1 {
		err = fmt.Errorf("raft's log starts at index %d, but the newest snapshot ends at index %d", state.FirstLog, state.SnapshotIndex)
	}
	if err != nil && !errors.Is(err, gates.ErrNewerRules) {
		return nil, &damage.Error{Path: d.Path(ledgerDir), Remedy: damage.Rejoin, Err: fmt.Errorf("it cannot be rebuilt: %w", err)}
	}
	return f, err
}

// logIsComplete reports whether raft's log leads from the empty chain to a position. It doesn't after a
// recovery or a restore.
func logIsComplete(state raftstore.State, target fsm.Meta) bool {
	return target.RaftEpoch == 0 && state.FirstLog == 1 && state.LastLog >= target.Applied
}

// rebuildLedger leaves a closed ledger at the position of raft's newest listed manifest. Raft's stores must
// be open and intact, since the ledger's later entries are discarded. progress is called with numbers of
// entries. After a crash, inspectLedger reports damage again.
func (d *Dir) rebuildLedger(progress func(done, total uint64)) error {
	state, err := d.Stores.State()
	if err != nil {
		return err
	}
	manifest, err := d.newestManifest()
	if err != nil {
		return err
	}
	f, err := d.newRefold(manifest, state)
	if err != nil {
		return err
	}
	if manifest == nil && state.LastLog > 0 { // an upgrade from version 0.1 ends with a manifest
		if err := d.checkUnapplied(state.FirstLog, state.LastLog); err != nil {
			return err
		}
	}
	target := f.Target()
	report := func(done uint64) { progress(done, target.Head.Size) }
	err = ledger.Rebuild(d.Path(ledgerDir), d.LedgerOptions(), f, report)
	if !ledger.IsUnreadable(err) || !logIsComplete(state, target) {
		return err
	}
	// If the log has the manifest's last entry, all earlier ones are the committed ones too.
	var last raft.Log
	if d.Stores.Log.GetLog(target.Applied, &last) != nil || last.Term != target.AppliedTerm {
		return err
	}
	return d.replayLedger(manifest, target.Applied, report)
}

// replayLedger applies raft's log up to an index to an empty ledger, and checks the result against the
// manifest. A crash leaves a ledger that is behind the manifest.
func (d *Dir) replayLedger(manifest []byte, applied uint64, progress func(uint64)) (err error) {
	dir := d.Path(ledgerDir)
	id := d.ChainID
	empty, err := fsm.NewRefold(id, nil)
	if err != nil {
		return err
	}
	if err := ledger.Rebuild(dir, d.LedgerOptions(), empty, progress); err != nil {
		return err
	}
	store, err := ledger.Open(dir, d.LedgerOptions())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	f, err := d.newOfflineFSM(store, id)
	if err != nil {
		return err
	}
	for index := uint64(1); index <= applied; index++ {
		var entry raft.Log
		if err := d.Stores.Log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read raft's log entry %d: %w", index, err)
		}
		if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
			continue
		}
		f.Apply(&entry)
		if err := f.Halted(); err != nil {
			return err
		}
		progress(store.Meta().Head.Size)
	}
	return fsm.Inspect(store, store, id, manifest)
}
