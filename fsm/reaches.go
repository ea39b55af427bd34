package fsm

import (
	"fmt"
	"iter"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
)

// Reaches returns the index of the log entry with which the chain would grow to a tree, or 0 if it wouldn't. logs has
// the commands and configurations that follow the applied ones. Reaches changes nothing, and needs Config.Contradicts.
func (f *FSM) Reaches(logs iter.Seq2[*raft.Log, error], size uint64, root chain.Hash) (index uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := f.newApplier()
	defer clear(f.overlay)
	if size <= a.head.Size || f.cfg.Contradicts == nil {
		return 0, nil
	}
	for l, err := range logs {
		if err != nil {
			return 0, err
		}
		if err := a.try(l); err != nil {
			return 0, fmt.Errorf("fsm: try log entry %d of term %d: %w", l.Index, l.Term, err)
		}
		if a.head.Size < size {
			continue
		}
		if f.cfg.Contradicts(size, root, a.update.Entries) {
			return 0, nil
		}
		return l.Index, nil
	}
	return 0, nil
}

// try applies a log entry to the applier's copies.
func (a *applier) try(l *raft.Log) error {
	var p prepared
	p.read(l, a.state.policyErasesNames())
	if _, err := a.apply(&p); err != nil {
		return err
	}
	a.meta.Applied = l.Index
	a.meta.AppliedTerm = l.Term
	return nil
}
