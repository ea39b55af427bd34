package datadir

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/raftstore"
)

// checkUnapplied returns an error if raft's log has an act about principals that an older build
// wrote, but that the ledger lacks. A crash leaves such entries. That build may have served another
// outcome than this one would seal, since their rules about last holders differ.
func (d *Dir) checkUnapplied(from, to uint64) error {
	for index := from; index <= to; index++ {
		var entry raft.Log
		if err := d.Stores.Log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read raft's log entry %d: %w", index, err)
		}
		var c fsm.Command
		if entry.Type != raft.LogCommand || c.UnmarshalBinary(entry.Data) != nil || c.Batch == nil || c.Batch.Older == 0 {
			continue // Apply reports a command that it can't read
		}
		for _, p := range c.Batch.Events {
			if gates.ActOf(p.Workspace, p.Kind).People {
				return fmt.Errorf("%w: the previous version stopped before it stored the outcome of an %s: start that version once more and stop it with SIGTERM (without a quorum, run its `exonode cluster recover`), then upgrade",
					ErrDataMissing, p.Kind)
			}
		}
	}
	return nil
}

// Renew completes the first start after an upgrade from version 0.1. That version can run on the
// directory until migrate succeeds, so a refusal or a full disk leaves a way back.
func (d *Dir) Renew(migrate func() error) error {
	return d.FSM.Renew(func() error {
		state, err := d.Stores.State()
		if err != nil {
			return err
		}
		applied := max(d.FSM.View().Meta().Applied, state.SnapshotIndex)
		if err := d.checkUnapplied(max(applied+1, state.FirstLog), state.LastLog); err != nil {
			return err
		}
		if err := migrate(); err != nil {
			return err
		}
		return d.forgetOlder(state)
	})
}

// forgetOlder drops applied entries from raft's log, before raft runs. An older build applied
// them, and this one might get a different result. Followers that lack these entries get a
// manifest, and fetch the chain's entries. After a crash before the end, the next start repeats
// everything.
//
// Entries that were not applied stay, since this node doesn't know whether they are committed.
// This build applies them by its own rules. No other node has applied them by the older rules
// if all nodes were stopped while no events were submitted: each one then stops with every
// committed entry applied (see rafthost.Host.AwaitApplied).
func (d *Dir) forgetOlder(state raftstore.State) error {
	v := d.FSM.View()
	index := v.Meta().Applied
	term := v.Meta().AppliedTerm
	c := v.Configuration()
	if state.SnapshotIndex > index { // by entries that the state machine never sees
		index = state.SnapshotIndex
		term = state.SnapshotTerm
	}
	d.Log.Info("dropping applied raft log entries written by an older build", "first_log", state.FirstLog, "last_log", state.LastLog, "applied", index)
	if err := d.persist(index, term, c.Servers, c.RaftIndex); err != nil {
		return err
	}
	// Keep the last applied entry, since the log may continue with entries that were never
	// committed. The next leader's log is compared with it. Raft never sends this entry,
	// because it would need the one before. If an install dropped the entry, rootedLog replaces
	// it.
	if state.FirstLog > 0 && state.FirstLog < index {
		if err := d.Stores.Log.DeleteRange(state.FirstLog, min(index-1, state.LastLog)); err != nil {
			return fmt.Errorf("drop raft's log before %d: %w", index, err)
		}
	}
	// raft-wal can still read deleted entries from a file that it continues to use, and raft
	// would send them.
	return d.Stores.Rewrite()
}
