package datadir

import (
	"fmt"
	"iter"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// A crash cuts the ledger's end, and leaves those entries only in raft's log. There, a leader could overwrite them. So
// a node applies what it can prove to be committed before raft runs. See docs/decisions/0027-keep.md.

// applyTogether is the number of log entries in one commit of ApplyCommitted, as in raft's own batches.
const applyTogether = 64

// ApplyCommitted applies the entries of raft's log that the node can prove to be committed. signed has the trees that it
// has signed, or has seen to be final. Raft must not run.
func (d *Dir) ApplyCommitted(signed []signing.Head) error {
	index, err := d.markedApplied()
	if err != nil {
		return err
	}
	if err := d.applyTo(index); err != nil {
		return err
	}
	for _, tree := range signed {
		// The size alone would prove nothing if the log were older than the signature.
		index, err := d.FSM.Reaches(d.commands(), tree.Size, tree.Root)
		if err != nil {
			return err
		}
		if err := d.applyTo(index); err != nil {
			return err
		}
	}
	return nil
}

// markedApplied returns the index up to which an earlier run has applied raft's log, as far as AppliedFile knows.
func (d *Dir) markedApplied() (uint64, error) {
	pending, err := d.Stores.Manifests.Pending()
	if err != nil {
		return 0, err
	}
	index := d.Stores.Applied()
	for _, p := range pending {
		m, err := d.decodeManifest(p.ID)
		if err != nil {
			return 0, err
		}
		if m.Applied == index {
			return 0, nil // the mark stands for that manifest, and not for the log that it was to replace
		}
	}
	return index, nil
}

// applyTo applies raft's log up to an index.
func (d *Dir) applyTo(index uint64) error {
	if index <= d.Ledger.Meta().Applied {
		return nil
	}
	var batch []*raft.Log
	for l, err := range d.commands() {
		if err != nil {
			return err
		}
		if l.Index > index {
			break
		}
		batch = append(batch, l)
		if len(batch) < applyTogether {
			continue
		}
		if err := d.applyBatch(batch); err != nil {
			return err
		}
		batch = nil
	}
	return d.applyBatch(batch)
}

func (d *Dir) applyBatch(batch []*raft.Log) error {
	if len(batch) == 0 {
		return nil
	}
	if h, halted := d.FSM.ApplyBatch(batch)[0].(*fsm.Halted); halted {
		return h.Err
	}
	return nil
}

// commands yields those unapplied entries that concern the state machine.
func (d *Dir) commands() iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		for l, err := range d.unapplied() {
			if err != nil {
				yield(nil, err)
				return
			}
			if concernsLedger(l) && !yield(l, nil) {
				return
			}
		}
	}
}

// concernsLedger reports whether raft passes an entry to the state machine.
func concernsLedger(l *raft.Log) bool {
	return l.Type == raft.LogCommand || l.Type == raft.LogConfiguration
}

// unapplied yields the entries of raft's log that are not applied yet. None is missing: checkBoot made sure that the
// log, the snapshot and the ledger fit together.
func (d *Dir) unapplied() iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		state, err := d.Stores.State()
		if err != nil {
			yield(nil, err)
			return
		}
		for i := max(d.Ledger.Meta().Applied, state.SnapshotIndex) + 1; i <= state.LastLog; i++ {
			l := new(raft.Log)
			if err := d.Stores.Log.GetLog(i, l); err != nil {
				yield(nil, fmt.Errorf("read entry %d of raft's log: %w", i, err))
				return
			}
			if !yield(l, nil) {
				return
			}
		}
	}
}
