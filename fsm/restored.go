package fsm

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/exonode/exonode/chain"
)

// This file continues a chain from a backup. Such a recovery has no survivor: it gives up all nodes,
// and a new one, the founder, begins a new range of epochs.

// Import checks, folds and stages the entries of a source, up to its head. It continues after what is
// staged already, so an interrupted call can be repeated. The chain must be empty, and neither raft
// nor a Catchup may run. progress is called with the number of entries that are durable.
func (f *FSM) Import(ctx context.Context, source chain.Source, head chain.Head, progress func(uint64)) error {
	c := &Catchup{fsm: f}
	if err := c.locked(func() error { return c.resume(f.cfg.Staging.Staged()) }); err != nil {
		return err
	}
	chunk := newChunk(c, lazySweeps(ctx, source))
	keep := func() error {
		if err := chunk.stage(); err != nil {
			return err
		}
		if err := c.locked(f.cfg.Staging.FlushStaging); err != nil {
			return fmt.Errorf("fsm: flush staging: %w", err)
		}
		progress(c.at.Size)
		return nil
	}
	for record, err := range decodeAll(source.Records(ctx, c.at.Size, head.Size), math.MaxUint64) {
		if err == nil {
			err = chunk.add(record)
		}
		switch {
		case err != nil:
		case chunk.head.Size%fetchEntries == 0:
			err = keep()
		case chunk.full():
			err = chunk.stage()
		}
		if err != nil {
			return fmt.Errorf("fsm: import entry %d: %w", chunk.head.Size, err)
		}
	}
	if err := chunk.stage(); err != nil {
		return err
	}
	if len(chunk.fold.missing) > 0 && chunk.fold.state.gates.Expiry() != nil {
		read := func(from, to uint64) iter.Seq2[chain.Record, error] { return source.Records(ctx, from, to) }
		if _, err := c.dropExpired(&chunk.fold, read); err != nil {
			return fmt.Errorf("fsm: import: %w", err)
		}
	}
	if chunk.head != head || chunk.fold.unexplained() != nil {
		return fmt.Errorf("fsm: the imported entries do not lead to %d entries with hash %v, or lack payloads: %w", head.Size, head.Hash, ErrDiverged)
	}
	return keep()
}

// Adopt makes the imported entries the chain, durably. Recover must follow, since no raft log leads to
// this state.
//
// A backup doesn't say which raft epoch it is in. Adopt takes the chain's size: it exceeds every earlier
// raft epoch, since each of them began with entries of its own.
func (f *FSM) Adopt() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.staged()
	if err != nil {
		return err
	}
	head := f.cfg.Staging.Staged()
	m := &Manifest{Head: head, Applied: p.state.config.RaftIndex, AppliedTerm: 1, RaftEpoch: head.Size}
	if m.Root, err = f.cfg.Staging.StagedRoot(); err != nil {
		return fmt.Errorf("fsm: root of staging: %w", err)
	}
	return f.promote(m, p.state)
}

// checkRestore returns an error unless a new node may continue the chain alone in an epoch.
func (s *state) checkRestore(founder string, epoch uint64, logKey *[32]byte) error {
	switch {
	case epoch <= s.epoch || epoch%EpochsPerLedger != 0:
		return fmt.Errorf("a restore cannot go from epoch %d to %d: the new epoch must be a later multiple of %d", s.epoch, epoch, EpochsPerLedger)
	case s.config.has(founder) || slices.Contains(s.removed, founder):
		return fmt.Errorf("node %s restores the chain, but is not new", founder)
	case logKey == nil || *logKey == [32]byte{}:
		return errors.New("a restore needs a new key for the log")
	}
	return nil
}

// epochBefore returns the next lower epoch that the chain may have entries of. ok is false for the
// chain's first epoch.
func (s *state) epochBefore(epoch uint64) (before uint64, ok bool) {
	if epoch%EpochsPerLedger != 0 {
		return epoch - 1, true
	}
	i, _ := slices.BinarySearch(s.restored, epoch)
	if i == 0 {
		return 0, false
	}
	return s.restored[i-1], true
}

// StagedRules returns the rules version that is in force after the staged entries.
func (f *FSM) StagedRules() (uint64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := f.staged()
	return p.state.gates.Rules(), err
}
