package rafthost

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/raftstore"
)

// GuardInstall is the node's transport.InstallGuard: it sees every InstallSnapshot before raft
// does. Raft only gets manifests that can be promoted at once, because its main goroutine waits
// for Restore (raft.go:1924).
//
//   - If the entries are already applied, or the log has the last one with the same term,
//     GuardInstall answers the request itself. Raft would drop the log entries after them,
//     which may be acknowledged (raft.go:1943). The Raft paper keeps these entries too (figure
//     13).
//   - If entries are missing, the node fetches them in the background. The leader waits as long
//     as it can, and is then told to retry.
//   - If the snapshot belongs to another history, the node stops as forked.
func (h *Host) GuardInstall(ctx context.Context, req *raft.InstallSnapshotRequest, data io.Reader) (bool, io.Reader, *raft.InstallSnapshotResponse, error) {
	if req.Size > raftstore.MaxManifestSize {
		return false, nil, nil, fmt.Errorf("manifest of %d bytes, limit %d", req.Size, raftstore.MaxManifestSize)
	}
	current := h.Current()
	if current == nil {
		return false, nil, nil, errNoRaft
	}
	b, err := io.ReadAll(io.LimitReader(data, req.Size))
	if err != nil {
		return false, nil, nil, fmt.Errorf("read the leader's manifest: %w", err)
	}
	if req.Term >= current.CurrentTerm() { // raft ignores a former leader
		if err := h.checkHistory(ctx, fsm.NodeID(string(req.ID)), b); err != nil {
			return false, nil, nil, err
		}
	}
	decision, err := h.fsm.AdmitWithin(ctx, fsm.Install{
		LastLogIndex: req.LastLogIndex, LastLogTerm: req.LastLogTerm, Manifest: b,
		Holds: h.holds,
	})
	switch {
	case err != nil:
		return false, nil, nil, err
	case decision == fsm.ReadyToInstall:
		return false, bytes.NewReader(b), nil, nil
	}
	term := current.CurrentTerm()
	return true, nil, &raft.InstallSnapshotResponse{Term: term, Success: req.Term >= term}, nil
}

// checkHistory returns an error if a leader's manifest belongs to another history.
func (h *Host) checkHistory(ctx context.Context, leader string, manifest []byte) error {
	if h.CheckSnapshot == nil {
		return nil
	}
	m, err := fsm.DecodeManifest(manifest)
	if err != nil {
		return fmt.Errorf("install snapshot: %w", err)
	}
	return h.CheckSnapshot(ctx, leader, m)
}

// errNoRaft is returned to the leader before raft runs: raft's transport session starts
// slightly earlier.
var errNoRaft = errors.New("raft is not running yet")

// installed is called after a snapshot was installed. Raft's main goroutine waits for it, so
// raft's last index is still the old one.
//
// If the log reached the manifest's index or went beyond it, its end was never committed: the
// guard made sure of that. Raft truncates the log, but keeps the old end in memory and would
// refuse every append. So raft is restarted over an empty log. If a leader has appended
// matching entries before the restart, they stay.
func (h *Host) installed(index uint64) {
	last := h.Current().LastIndex()
	h.logger.Info("snapshot installed", "raft_index", index, "entries", h.fsm.View().Head().Size, "last_index", last)
	if last >= index && !h.without.InstallRestart {
		h.RequestRestart("its log does not continue from the installed snapshot")
	}
}

// RequestRestart requests a restart of raft in place.
func (h *Host) RequestRestart(why string) { wait.Wake(h.restarts, why) }

// RunRestarts restarts raft on request.
func (h *Host) RunRestarts(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case why := <-h.restarts:
			h.logger.Warn("restarting raft in place", "why", why)
		}
		if err := h.restart(); err != nil {
			return err
		}
	}
}
