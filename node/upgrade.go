package node

import "fmt"

// forgetOlder drops applied entries from raft's log, before raft runs. An older build applied
// them, and this one might get a different result. Followers that lack these entries get a
// manifest, and fetch the chain's entries. After a crash before the end, the next start repeats
// everything.
//
// Entries that were not applied stay, since this node doesn't know whether they are committed.
// This build applies them by its own rules. No other node has applied them by the older rules
// if all nodes were stopped while no events were submitted: each one then stops with every
// committed entry applied (see awaitApplied).
func (s *storage) forgetOlder() error {
	state, err := s.stores.State()
	if err != nil {
		return err
	}
	v := s.fsm.View()
	index, term, c := v.Meta().Applied, v.Meta().AppliedTerm, v.Configuration()
	if state.SnapshotIndex > index { // by entries that the state machine never sees
		index, term = state.SnapshotIndex, state.SnapshotTerm
	}
	s.log.Info("dropping applied raft log entries written by an older build", "first_log", state.FirstLog, "last_log", state.LastLog, "applied", index)
	if err := s.persist(index, term, c.Servers, c.RaftIndex); err != nil {
		return err
	}
	// Keep the last applied entry, since the log may continue with entries that were never
	// committed. The next leader's log is compared with it. Raft never sends this entry,
	// because it would need the one before. If an install dropped the entry, rootedLog replaces
	// it.
	if state.FirstLog > 0 && state.FirstLog < index {
		if err := s.stores.Log.DeleteRange(state.FirstLog, min(index-1, state.LastLog)); err != nil {
			return fmt.Errorf("drop raft's log before %d: %w", index, err)
		}
	}
	// raft-wal can still read deleted entries from a file that it continues to use, and raft
	// would send them.
	return s.stores.Rewrite()
}
