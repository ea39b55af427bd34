package fsm

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
)

// Errors of Restore.
var (
	// ErrGoingBack means that the manifest is older than the applied entries. It must not reach
	// raft, which would drop acknowledged log entries; see Admit.
	ErrGoingBack = errors.New("the manifest is older than the applied entries")
	// ErrDiverged means that this node's chain, or the entries that it fetched, are not those that
	// the manifest names. Some node's data is damaged or forged, and this node must not continue.
	// After Catchup has dropped the fetched entries, it may try again with other peers.
	ErrDiverged = errors.New("the chain does not match the manifest")
)

// CatchingUp is the error of Restore while entries are missing. Catch-up is fetching them, and raft
// tries again.
type CatchingUp struct {
	// Have and Want are numbers of entries.
	Have, Want uint64
}

// Error implements error.
func (e *CatchingUp) Error() string {
	return fmt.Sprintf("fsm: catching up, %d of %d entries", e.Have, e.Want)
}

// Snapshot implements raft.FSM. It captures a manifest of the applied state, and reads no entries.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.Halted(); err != nil {
		// Raft's own index is ahead of the applied entries. After a snapshot, raft would drop the
		// log entries in between.
		return nil, fmt.Errorf("fsm: snapshot of a halted node: %w", err)
	}
	return &snapshot{fsm: f, chainID: f.cfg.ChainID, view: f.view.Load()}, nil
}

type snapshot struct {
	fsm     *FSM
	chainID chain.ID
	view    *View
}

// manifest encodes the view's state to get its digest. This takes a moment if the state is large,
// so it isn't done in Snapshot, which raft waits for.
func (s *snapshot) manifest() (*Manifest, error) {
	v := s.view
	encoded, err := v.state.encode()
	if err != nil {
		return nil, err
	}
	m := &Manifest{
		Rules:       rulesOf(v.Rules()),
		ChainID:     s.chainID,
		Epoch:       v.state.epoch,
		Head:        v.meta.Head,
		Root:        v.meta.Root,
		Applied:     v.meta.Applied,
		AppliedTerm: v.meta.AppliedTerm,
		RaftEpoch:   v.meta.RaftEpoch,
		Digest:      chain.StateDigest(encoded),
	}
	if m.Head.Size == 0 {
		m.State = encoded
	}
	return m, nil
}

// Persist implements raft.FSMSnapshot. Raft drops log entries once Persist returns, so it first
// flushes their results.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.fsm.saveNow(); err != nil {
		return fmt.Errorf("fsm: save the state before a snapshot: %w", err)
	}
	if err := s.fsm.cfg.Store.Flush(); err != nil {
		return fmt.Errorf("fsm: flush before a snapshot: %w", err)
	}
	m, err := s.manifest()
	if err != nil {
		return err
	}
	data, err := m.AppendBinary(nil)
	if err != nil {
		return err
	}
	if _, err := sink.Write(data); err != nil {
		return fmt.Errorf("fsm: write manifest: %w", err)
	}
	// Tell the manifest store that this node has the manifest's state. The store keeps received
	// manifests apart from these.
	if local, ok := sink.(interface{ Local() }); ok {
		local.Local()
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("fsm: close manifest: %w", err)
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// Restore implements raft.FSM. If the entries are available, it sets the state machine to the state
// that a manifest names. Otherwise it returns *CatchingUp at once, because raft's main goroutine
// waits for it (raft.go, installSnapshot), with a deadline based on the manifest's tiny size.
//
// If the reader has a Confirm method, Restore calls it once the state is durable. The next start
// must not rely on a manifest that was not restored.
func (f *FSM) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	if err := f.Halted(); err != nil {
		return fmt.Errorf("fsm: restore on a halted node: %w", err)
	}
	data, err := io.ReadAll(rc)
	if err != nil {
		return fmt.Errorf("fsm: read manifest: %w", err)
	}
	m, s, err := decodeManifest(data)
	if err != nil {
		return err
	}
	if m.ChainID != f.cfg.ChainID {
		return fmt.Errorf("fsm: restore: manifest of chain %v, this node's is %v", m.ChainID, f.cfg.ChainID)
	}
	had := f.view.Load().meta.Head.Size
	var fatal *fatalError
	if err := f.restore(m, s); errors.As(err, &fatal) {
		f.halt(fatal.err)
		return fatal.err
	} else if err != nil {
		return err
	}
	f.cfg.Logger.Info("snapshot restored", "entries", m.Head.Size, "had", had, "raft_index", m.Applied)
	if err := confirm(rc); err != nil {
		// The state machine has restored the manifest, but raft has not. It would keep asking for
		// an install that is already applied.
		f.halt(err)
		return err
	}
	return nil
}

// fatalError is an error after which the node must not continue.
type fatalError struct{ err error }

func (e *fatalError) Error() string { return e.err.Error() }
func (e *fatalError) Unwrap() error { return e.err }

func (f *FSM) restore(m *Manifest, s state) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	position, err := f.position(m)
	if err != nil {
		return &fatalError{err}
	}
	switch position {
	case isAt:
		if err := f.cfg.Store.Flush(); err != nil {
			return &fatalError{fmt.Errorf("fsm: flush: %w", err)}
		}
		return nil
	case isBeyond, isApart:
		return f.refusal(m, position)
	case isBefore:
		f.aim(m)
		return &CatchingUp{Have: f.cfg.Staging.Staged().Size, Want: m.Head.Size}
	}
	if err := f.promote(m, s); err != nil {
		return &fatalError{err}
	}
	return nil
}

// refusal returns the error for a manifest that can't be restored.
func (f *FSM) refusal(m *Manifest, position position) error {
	meta := f.view.Load().meta
	err := ErrGoingBack
	if position == isApart {
		err = ErrDiverged
	}
	return fmt.Errorf("fsm: the manifest has %d entries at raft index %d of epoch %d, this node has applied %d at %d of %d: %w",
		m.Head.Size, m.Applied, m.RaftEpoch, meta.Head.Size, meta.Applied, meta.RaftEpoch, err)
}

// promote adds the staged entries to the chain. The new state is the manifest's state s if it has
// one, and otherwise the staged state. The commit point is the batch in Promote. A crash before it
// leaves the chain and staging unchanged, and raft's snapshot unconfirmed. The caller holds f.mu.
func (f *FSM) promote(m *Manifest, s state) error {
	staging := f.cfg.Staging
	if err := staging.FlushStaging(); err != nil {
		return fmt.Errorf("fsm: flush staging: %w", err)
	}
	if m.State == nil {
		p, err := f.staged()
		if err != nil {
			return err
		}
		s = p.state
	}
	encoded, err := f.save(&s, m.Head.Size)
	if err != nil {
		return err
	}
	if err := staging.Promote(encoded, m.Applied, m.AppliedTerm, m.RaftEpoch); err != nil {
		return fmt.Errorf("fsm: promote: %w", err)
	}
	meta := f.cfg.Store.Meta()
	if meta.Head != m.Head || meta.Root != m.Root {
		return fmt.Errorf("fsm: promoted %d entries with hash %v and root %v, the manifest has %d, %v, %v: %w",
			meta.Head.Size, meta.Head.Hash, meta.Root, m.Head.Size, m.Head.Hash, m.Root, ErrDiverged)
	}
	f.publish(&View{meta: meta, state: s})
	return nil
}

// confirm tells the manifest store that the manifest behind rc is durable here. Raft wraps the
// reader to count bytes.
func confirm(rc io.ReadCloser) error {
	for {
		if c, ok := rc.(interface{ Confirm() error }); ok {
			if err := c.Confirm(); err != nil {
				return fmt.Errorf("fsm: confirm manifest: %w", err)
			}
			return nil
		}
		wrapper, ok := rc.(raft.ReadCloserWrapper)
		if !ok {
			return nil
		}
		rc = wrapper.WrappedReadCloser()
	}
}
