package rafthost

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/raftstore"
)

// failedSnapshots counts failed attempts to take a snapshot. Without snapshots, raft's log
// grows and keeps redacted payloads.
type failedSnapshots struct {
	count atomic.Uint64
	// newest is the error of the last attempt; nil if it succeeded.
	newest atomic.Pointer[string]
}

// note records how an attempt ended. The same error is logged only once until an attempt
// succeeds.
func (f *failedSnapshots) note(err error, logger *slog.Logger) {
	switch {
	case err == nil:
		f.newest.Store(nil)
		return
	case errors.Is(err, raft.ErrRaftShutdown), strings.HasPrefix(err.Error(), "cannot take snapshot now"):
		return // raft is stopping, or must apply a configuration change first
	}
	f.count.Add(1)
	text := err.Error()
	if old := f.newest.Swap(&text); old == nil || *old != text {
		logger.Error("failed to take a snapshot, so raft's log grows and keeps redacted payloads; will retry", "error", err)
	}
}

// problem returns the error of the last attempt, or "" if it succeeded.
func (f *failedSnapshots) problem() string {
	if text := f.newest.Load(); text != nil {
		return *text
	}
	return ""
}

// snapshots is the manifest store as raft sees it. If a leader cannot read its newest manifest,
// it would try to send it forever, and a follower that needs it would never catch up. So a new
// snapshot replaces it.
type snapshots struct {
	*raftstore.Manifests
	unreadable *atomic.Bool
}

// List implements raft.SnapshotStore.
func (s snapshots) List() ([]*raft.SnapshotMeta, error) {
	metas, err := s.Manifests.List()
	if err != nil {
		s.unreadable.Store(true)
	}
	return metas, err
}

// Open implements raft.SnapshotStore.
func (s snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, rc, err := s.Manifests.Open(id)
	if err != nil {
		s.unreadable.Store(true)
	}
	return meta, rc, err
}

// compact takes a snapshot if the log has grown enough, or if the newest manifest cannot be
// read.
func (h *Host) compact() error {
	if h.unreadable.Swap(false) && !h.without.SnapshotMend {
		h.logger.Warn("failed to read a snapshot manifest; taking a new snapshot")
		return h.Snapshot()
	}
	if h.fsm.sinceBytes.Load() < h.limits.SnapshotBytes && h.fsm.sinceLogs.Load() < h.limits.SnapshotLogs {
		return nil
	}
	return h.Snapshot()
}

// Snapshot takes a snapshot now, if there are new entries.
func (h *Host) Snapshot() error {
	return h.snapshotLeaving(h.fsm.recent.trailing(h.limits.SnapshotBytes, h.limits.SnapshotLogs))
}

// snapshotLeaving is like Snapshot, but keeps the given number of log entries. It logs
// failures, so that callers needn't.
func (h *Host) snapshotLeaving(trailing uint64) error {
	r := h.Current()
	reload := r.ReloadableConfig()
	reload.TrailingLogs = trailing
	if err := r.ReloadConfig(reload); err != nil {
		return fmt.Errorf("set trailing logs to %d: %w", reload.TrailingLogs, err)
	}
	bytes := h.fsm.sinceBytes.Swap(0)
	logs := h.fsm.sinceLogs.Swap(0)
	began := time.Now()
	future := r.Snapshot()
	err := future.Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	h.failed.note(err, h.logger)
	if err != nil { // compact will retry
		h.fsm.sinceBytes.Add(bytes)
		h.fsm.sinceLogs.Add(logs)
		return err
	}
	took := time.Since(began)
	meta, rc, err := future.Open()
	if err != nil {
		return fmt.Errorf("open the snapshot just taken: %w", err)
	}
	h.Metrics.snapshot(took, meta.Size)
	h.logger.Info("snapshot taken", "raft_index", meta.Index, "bytes", meta.Size, "took", took, "trailing_logs", reload.TrailingLogs)
	return rc.Close()
}

// barrierTimeout limits the barrier of SnapshotAll.
const barrierTimeout = 10 * time.Second

// SnapshotAll takes a snapshot of everything committed so far. It runs on the leader.
func (h *Host) SnapshotAll() error {
	if err := h.Barrier(barrierTimeout); err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	return h.Snapshot()
}

// forgetEvery is the interval between attempts of Forget.
const forgetEvery = 100 * time.Millisecond

// Forget returns once no file of raft's log contains the entries up to an applied index. Later
// entries stay: a follower that lacks one of the deleted entries needs a manifest.
func (h *Host) Forget(ctx context.Context, index uint64) error {
	if !h.awaitSending(ctx) {
		return ctx.Err()
	}
	for {
		first, err := h.stores.Log.FirstIndex()
		if err != nil {
			return fmt.Errorf("find the start of raft's log: %w", err)
		}
		if first == 0 || first > index {
			return h.stores.Rewrite()
		}
		// Raft refuses to take a snapshot before it has applied an entry, and while it applies
		// a configuration change. Another snapshot may also come first and keep more entries.
		// In these cases, try again.
		if h.fsm.recent.any() {
			if err := h.snapshotLeaving(h.Current().LastIndex() - index); err != nil {
				h.logger.Debug("failed to take a snapshot for a redaction; will retry", "error", err)
			}
		}
		if first, err := h.stores.Log.FirstIndex(); err == nil && (first == 0 || first > index) {
			continue
		}
		if !wait.For(ctx, forgetEvery) {
			return ctx.Err()
		}
	}
}

// compactEvery is the interval at which the log's size is checked.
const compactEvery = 2 * time.Second

// recentLogs holds the sizes of the newest applied log entries, as many as can ever stay behind
// a snapshot.
type recentLogs struct {
	mu    sync.Mutex // guards the fields below
	sizes [maxTrailing]uint32
	n     uint64 // entries so far; the newest is at (n-1) mod maxTrailing
}

func (r *recentLogs) add(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		r.sizes[r.n%maxTrailing] = uint32(len(l.Data))
		r.n++
	}
}

// any reports whether this process has applied an entry.
func (r *recentLogs) any() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.n > 0
}

// trailing returns the number of log entries to keep behind a snapshot. These are the newest
// ones whose size and number don't exceed the limits that trigger a snapshot. Entries that this
// process didn't apply have an unknown size, and count as empty.
func (r *recentLogs) trailing(everyBytes, everyLogs uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	most := min(maxTrailing, everyLogs)
	bytes := uint64(0)
	for i := range min(most, r.n) {
		bytes += uint64(r.sizes[(r.n-1-i)%maxTrailing])
		if bytes > everyBytes {
			most = i
			break
		}
	}
	return max(minTrailing, most)
}

// CompactLog takes snapshots as the log grows.
func (h *Host) CompactLog(ctx context.Context) error {
	for wait.For(ctx, compactEvery) {
		if err := h.compact(); err != nil {
			h.logger.Debug("failed to take a snapshot; will retry", "error", err)
		}
	}
	return nil
}
