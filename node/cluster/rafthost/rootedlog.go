package rafthost

import (
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/node/raftstore"
)

// rootedLog is the log as raft sees it. It always contains the last entry that the newest
// manifest covers, even if the real log starts after that. A follower looks only at its log to
// compare this entry with its leader's (raft.go, appendEntries). Without it, the follower would
// refuse any leader that lacks the next entries in its log.
//
// If the real entry is gone, raft gets a placeholder. A follower that received it would skip the real
// command, and fork. Raft does try to send it if a snapshot compacts the log between two of its reads,
// so checkAppend refuses that.
type rootedLog struct {
	raft.LogStore
	manifests *raftstore.Manifests
}

// IsMonotonic implements raft.MonotonicLogStore. It returns true for both backends: an install
// then empties the log, and leaves no gap before the next entries.
func (l rootedLog) IsMonotonic() bool { return true }

// GetLog implements raft.LogStore.
func (l rootedLog) GetLog(index uint64, log *raft.Log) error {
	err := l.LogStore.GetLog(index, log)
	if err != raft.ErrLogNotFound || index < 2 { //nolint:errorlint // the exact error; nothing is before entry 1
		return err
	}
	if l.LogStore.GetLog(index-1, log) == nil {
		return err // a gap that an earlier version left
	}
	metas, listed := l.manifests.List()
	if listed != nil || len(metas) == 0 || metas[0].Index != index {
		return err
	}
	*log = raft.Log{Index: index, Term: metas[0].Term, Type: raft.LogNoop, Data: []byte(placeholderMark)}
	return nil
}

// placeholderMark is the data of a placeholder. Raft's own no-ops have none.
const placeholderMark = "placeholder"

func isPlaceholder(log *raft.Log) bool {
	return log.Type == raft.LogNoop && string(log.Data) == placeholderMark
}
