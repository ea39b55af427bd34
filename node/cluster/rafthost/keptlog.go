package rafthost

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/raftstore"
)

// keptLog is a log from which no leader can cut a committed entry. Raft trusts that every leader has all committed
// entries. That fails once a copy or a reverted disk has voted, and this node may then have the only copy.
type keptLog struct {
	raft.LogStore
	manifests *raftstore.Manifests
	view      func() *fsm.View
	// forked stops the node. It must not wait for raft.
	forked func(why error)
}

// logPosition names an entry of raft's log.
type logPosition struct{ index, term uint64 }

// deletion is raft's request to delete a range of its log, with what the node knows.
type deletion struct {
	from, to uint64
	// first is the log's first index, and snapshot that of the newest snapshot.
	first, snapshot uint64
	// committed is the last entry of this log that is known to be committed, or 0.
	committed uint64
}

// destroys reports whether a deletion would destroy a committed entry. Compaction, erasure and installs delete such
// entries too, but from the log's beginning, and only once a snapshot has replaced them.
func (d deletion) destroys() bool {
	reaches := d.from <= d.committed && d.committed <= d.to
	replaced := d.from <= d.first && d.committed <= d.snapshot
	return d.committed > 0 && reaches && !replaced
}

// DeleteRange implements raft.LogStore.
func (l keptLog) DeleteRange(from, to uint64) error {
	d, err := l.describe(from, to)
	if err != nil {
		return fmt.Errorf("check the deletion of log entries %d to %d: %w", from, to, err)
	}
	if !d.destroys() {
		return l.LogStore.DeleteRange(from, to)
	}
	why := fmt.Errorf("a leader lacks entries that this node has committed: its Raft log differs at index %d, and this node has committed up to index %d",
		from, d.committed)
	l.forked(why)
	return why
}

// describe gathers the facts about a deletion.
func (l keptLog) describe(from, to uint64) (d deletion, err error) {
	d.from = from
	d.to = to
	if d.first, err = l.FirstIndex(); err != nil {
		return d, err
	}
	meta := l.view().Meta()
	metas, err := l.manifests.List()
	if err != nil && from <= meta.Applied { // a damaged manifest must not block an ordinary cut
		return d, err
	}
	known := []logPosition{{meta.Applied, meta.AppliedTerm}}
	if len(metas) > 0 {
		d.snapshot = metas[0].Index
		known = append(known, logPosition{metas[0].Index, metas[0].Term})
	}
	for _, p := range known {
		// After an install, the log may still have an uncommitted entry in that place.
		has, err := l.has(p)
		if err != nil {
			return d, err
		}
		if has {
			d.committed = max(d.committed, p.index)
		}
	}
	return d, nil
}

// has reports whether the log contains an entry.
func (l keptLog) has(p logPosition) (bool, error) {
	if p.index == 0 {
		return false, nil
	}
	var entry raft.Log
	err := l.GetLog(p.index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil
	}
	return err == nil && entry.Term == p.term, err
}
