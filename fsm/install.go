package fsm

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
)

// position is this node's position relative to a manifest.
type position uint8

const (
	isBefore position = iota // entries are missing
	isReady                  // the missing entries are staged and correct
	isAt                     // at the manifest's position
	isBeyond                 // ahead of the manifest
	isApart                  // on another chain
)

// position compares the applied and staged entries with a manifest. Errors come from the store. The
// caller holds f.mu.
func (f *FSM) position(m *Manifest) (position, error) {
	view := f.view.Load()
	meta := &view.meta
	if older(m.RaftEpoch, m.Applied, meta.RaftEpoch, meta.Applied) {
		return isBeyond, nil
	}
	if m.Head.Size < meta.Head.Size {
		return isApart, nil
	}
	if m.Head.Size == meta.Head.Size {
		return f.positionAtHead(view, m)
	}
	if m.Applied == meta.Applied && m.RaftEpoch == meta.RaftEpoch {
		return isApart, nil
	}
	if staged := f.cfg.Staging.Staged(); staged != m.Head {
		return isBefore, nil
	}
	root, err := f.cfg.Staging.StagedRoot()
	if err != nil {
		return 0, fmt.Errorf("fsm: root of staging: %w", err)
	}
	progress, err := f.staged()
	if err != nil {
		return 0, err
	}
	digest, err := progress.state.digest()
	if err != nil {
		return 0, err
	}
	if root != m.Root || digest != m.Digest || progress.unexplained() != nil {
		return isBefore, nil
	}
	return isReady, nil
}

// positionAtHead is position for a manifest with as many entries as the store. Only the applied
// index may differ, because log entries may add nothing to the chain.
func (f *FSM) positionAtHead(view *View, m *Manifest) (position, error) {
	meta := &view.meta
	if m.Head != meta.Head || m.Root != meta.Root {
		return isApart, nil
	}
	digest, err := view.state.digest()
	if err != nil {
		return 0, err
	}
	same := digest == m.Digest
	if m.Applied == meta.Applied && m.RaftEpoch == meta.RaftEpoch {
		if !same {
			return isApart, nil
		}
		return isAt, nil
	}
	// Before genesis, the state has configurations that no entry records.
	if !same && meta.Head.Size > 0 {
		return isApart, nil
	}
	if f.cfg.Staging.Staged() != meta.Head {
		// These entries were staged for another manifest. Promote would add them to the chain.
		if err := f.cfg.Staging.DropStaging(); err != nil {
			return 0, fmt.Errorf("fsm: drop staging: %w", err)
		}
	}
	return isReady, nil
}

// Install is an InstallSnapshot request that raft hasn't seen yet.
type Install struct {
	// LastLogIndex and LastLogTerm are those of the request.
	LastLogIndex, LastLogTerm uint64
	// Manifest is the snapshot's data.
	Manifest []byte
	// Holds reports whether this node's raft log has an entry with the given index and term. It may
	// be nil.
	Holds func(index, term uint64) bool
}

// Decision says what to do with an InstallSnapshot request.
type Decision uint8

// The decisions.
const (
	// NotReady means that raft must not see the request. Answer with the error from Admit, and the
	// leader tries again.
	NotReady Decision = 1
	// AlreadyApplied means that this node already has everything in the snapshot. Answer success
	// with raft's current term, without passing the request to raft.
	AlreadyApplied Decision = 2
	// ReadyToInstall means that Restore will succeed at once. Pass the request to raft.
	ReadyToInstall Decision = 3
)

// Admit decides what to do with an InstallSnapshot request. The transport calls it for every
// request, because raft itself (raft.go, installSnapshot, v1.7.3):
//
//   - doesn't check whether the snapshot is older than its own state. After a late or repeated
//     request, it sets its last applied index back (line 1927) and drops its log, all of it if the
//     log store is monotonic (line 1939). Entries that this node acknowledged are then gone;
//   - makes the manifest durable before it restores it (line 1904), and leaves it behind if Restore
//     fails;
//   - waits for Restore in its main goroutine (line 1921). A node that fetched entries there would
//     miss heartbeats and elections.
//
// If this node lacks entries that the request would install, Admit starts catch-up.
func (f *FSM) Admit(in Install) (Decision, error) {
	m, _, err := decodeManifest(in.Manifest)
	if err != nil {
		return NotReady, fmt.Errorf("fsm: install snapshot: %w", err)
	}
	if m.ChainID != f.cfg.ChainID {
		return NotReady, fmt.Errorf("fsm: install snapshot: manifest of chain %v, this node's is %v", m.ChainID, f.cfg.ChainID)
	}
	if err := f.Halted(); err != nil {
		return NotReady, fmt.Errorf("fsm: install snapshot on a halted node: %w", err)
	}
	decision, err := f.admit(&in, m)
	var fatal *fatalError
	if errors.As(err, &fatal) {
		f.halt(fatal.err)
	}
	return decision, err
}

func (f *FSM) admit(in *Install, m *Manifest) (Decision, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	meta := f.view.Load().meta
	if m.RaftEpoch == meta.RaftEpoch {
		// The entries are applied here, or at least in the log. The leader takes success to mean
		// that the logs match up to this index, and they do.
		if in.LastLogIndex <= meta.Applied || in.Holds != nil && in.Holds(in.LastLogIndex, in.LastLogTerm) {
			return AlreadyApplied, nil
		}
	}
	position, err := f.position(m)
	if err != nil {
		return NotReady, &fatalError{err}
	}
	switch position {
	case isReady, isAt:
		// isAt: only no-ops and barriers are missing, and the leader's log no longer has them.
		return ReadyToInstall, nil
	case isBefore:
		f.aim(m)
		return NotReady, &CatchingUp{Have: f.cfg.Staging.Staged().Size, Want: m.Head.Size}
	}
	return NotReady, f.refusal(m, position)
}

// AdmitWithin is like Admit, but waits for missing entries until ctx ends. A leader that is told to
// try again waits longer after each attempt, and under load returns with a newer manifest each
// time. The node catches up because it is ready before the leader gives up.
func (f *FSM) AdmitWithin(ctx context.Context, in Install) (Decision, error) {
	decision, err := f.Admit(in)
	var catching *CatchingUp
	if !errors.As(err, &catching) {
		return decision, err
	}
	f.mu.Lock()
	t := f.target
	f.mu.Unlock()
	if t != nil {
		select {
		case <-t.done:
		case <-ctx.Done():
			return decision, err
		}
	}
	return f.Admit(in)
}

// target is what catch-up works towards.
type target struct {
	head chain.Head
	// manifest is nil for a prefetch, which has only a head.
	manifest *Manifest
	// done is closed when this is no longer the target. err says why, and is nil if nothing is
	// missing any more.
	done chan struct{}
	err  error
}

// errReplaced means that another target replaced a prefetch.
var errReplaced = errors.New("fsm: another target replaced the prefetch")

// aim makes a manifest the target of catch-up. The caller holds f.mu.
func (f *FSM) aim(m *Manifest) {
	f.setTarget(&target{head: m.Head, manifest: m, done: make(chan struct{})})
}

// setTarget replaces the target. The caller holds f.mu.
func (f *FSM) setTarget(t *target) {
	f.endTarget(errReplaced)
	f.target = t
	select {
	case f.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// endTarget ends the current target, if there is one. The caller holds f.mu.
func (f *FSM) endTarget(err error) {
	if t := f.target; t != nil {
		t.err = err
		close(t.done)
	}
	f.target = nil
}

// headOf returns the head of a chain that ends with s.
func headOf(s *Sealing) chain.Head {
	return chain.Head{Size: s.Sequence + 1, Hash: s.Hash, Time: s.Time}
}
