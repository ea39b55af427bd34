package checkpoints

import (
	"errors"
	"fmt"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// ErrUnconfirmed: the voters or their keys have changed since the last recorded checkpoint, and
// too few of the previous ones are available to confirm the change.
var ErrUnconfirmed = errors.New("too few voters of the newest " + catalog.KindChainCheckpoint + " entry have confirmed the current voters with the keys recorded there; " +
	"if those keys are lost, or the nodes run on copies of their data, stop the nodes and restore one with `exonode cluster recover`")

// recall opens the node's cosigning keys. It replaces them if the record of what they signed is
// missing, or older than a signature in the chain. In that case the node runs on a copy or a part
// of its directory, and the old keys may have signed something that contradicts the chain.
//
// New keys count once a quorum of the previous voters has signed the entry that names them. This
// node counts there with its old keys. These signatures can't predate the new keys, and the
// quorum overlaps each one that the node was part of: some voter remembers. A final checkpoint
// alone would prove less: it may have become final before this node signed others that it has
// forgotten.
func (s *Service) recall() error {
	rotations := s.cfg.Identity.Keys().Rotations()
	files := s.keyFiles(rotations)
	if rotations > 0 {
		files = append(s.keyFiles(rotations-1), files...)
	}
	forgot, err := s.own.memory.Begin(files...)
	if err != nil {
		return err
	}
	own, err := s.openKeys(s.cfg.Identity)
	if err != nil {
		return err
	}
	s.own.Store(own)
	if !forgot {
		if forgot, err = s.outdated(own); err != nil || !forgot {
			return err
		}
		if _, err := signing.GiveUp(s.cfg.FS, files...); err != nil {
			return err
		}
		if own, err = s.openKeys(s.cfg.Identity); err != nil {
			return err
		}
		s.own.Store(own)
	}
	s.cfg.Log.Error("signing history is missing or stale; new cosigning keys take effect once the other voters confirm them")
	return nil
}

// outdated reports whether the chain contains this node's signature of a larger tree than the
// signing history does.
func (s *Service) outdated(own *ownKeys) (bool, error) {
	view := s.cfg.View()
	if view.Genesis() == nil {
		return false, nil
	}
	last, _ := s.own.memory.Last(view.Origin())
	keys := own.cosigner.Keys()
	// Older entries may be in an archive that is down, and can't have such a signature: an entry records a tree that
	// ends before it, and a node signs nothing before it joins.
	from := last.Size + 1
	if self, ok := view.Node(s.cfg.Identity.NodeID()); ok && last.Size == 0 {
		from = self.Sequence
	}
	recorded := s.cfg.Recorded
	if s.cfg.RecordedFrom != nil {
		recorded = func() iter.Seq2[chain.Record, error] { return s.cfg.RecordedFrom(from) }
	}
	for r, err := range recorded() {
		if err != nil {
			return false, fmt.Errorf("checkpoints: read those in the chain: %w", err)
		}
		e, err := r.Decode()
		if err != nil {
			return false, fmt.Errorf("checkpoints: entry %d: %w", r.Sequence, err)
		}
		note, err := recordedNote(e.Envelope.Payload)
		if err != nil {
			return false, fmt.Errorf("checkpoints: payload of entry %d: %w", r.Sequence, err)
		}
		c := &note.Checkpoint
		if c.Origin != view.Origin() || c.Size <= last.Size {
			return false, nil
		}
		if by, err := note.Verify(keys...); err == nil && len(by) > 0 {
			return true, nil
		}
	}
	return false, nil
}
