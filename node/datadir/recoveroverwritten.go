package datadir

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/files/damage"
)

// Up to version 0.3.0, the leader of another history could overwrite committed entries in raft's log. The ledger then
// still has this node's own history, so a recovery continues from the ledger alone.

var errOverwritten = errors.New("the leader of another history has overwritten its log, so the recovery uses only the ledger")

// checkStores is checkBoot, except that it accepts an overwritten log.
func (s *survivor) checkStores() (err error) {
	if err := s.confirmPending(); err != nil { // an interrupted install looks similar
		return err
	}
	if s.overwritten, err = s.isOverwritten(); err != nil {
		return err
	}
	if !s.overwritten {
		return s.checkBoot()
	}
	s.accepted = append(s.accepted, &damage.Error{Path: s.Path(RaftDir), Err: errOverwritten})
	return nil
}

// isOverwritten reports whether raft's log has other entries in place of those that the ledger has applied.
func (s *survivor) isOverwritten() (bool, error) {
	state, err := s.Stores.State()
	if err != nil {
		return false, err
	}
	meta := s.Ledger.Meta()
	if meta.Applied <= state.SnapshotIndex || state.LastLog == 0 {
		return false, nil
	}
	index := min(meta.Applied, state.LastLog)
	var entry raft.Log
	err = s.Stores.Log.GetLog(index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil // checkBoot explains the gap
	}
	if err != nil {
		return false, fmt.Errorf("read entry %d of raft's log: %w", index, err)
	}
	if index == meta.Applied {
		return entry.Term != meta.AppliedTerm, nil
	}
	// A log that merely lost its end has no later term. An earlier attempt may have removed forkedFile.
	return entry.Term > meta.AppliedTerm || s.Has(forkedFile) || s.begun, nil
}
