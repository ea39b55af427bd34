package follow

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
)

// Position is how far a log claims to have grown.
type Position struct {
	// Chain identifies an Exonode log in all its epochs. Any other log has Origin instead, and epoch 0.
	Chain       chain.ID
	Origin      string
	Epoch, Size uint64
}

// At returns the position of a checkpoint.
func At(n *checkpoint.Note) Position {
	c := &n.Checkpoint
	if id, epoch, ok := evidence.Chain(c.Origin); ok {
		return Position{Chain: id, Epoch: epoch, Size: c.Size}
	}
	return Position{Origin: c.Origin, Size: c.Size}
}

// Step is how a position relates to one that was seen before it. No step is misbehaviour by itself:
// only the trees can show that.
type Step uint8

// The steps.
const (
	Onward       Step = iota // the same or a later epoch, and no fewer entries
	OtherLog                 // another log
	EarlierEpoch             // a stale answer from before a recovery
	Shorter                  // a stale answer with fewer entries
	Lost                     // a later epoch with fewer entries: a recovery left some behind
)

// To returns the step from p to next.
func (p Position) To(next Position) Step {
	switch {
	case next.Chain != p.Chain || next.Origin != p.Origin:
		return OtherLog
	case next.Epoch < p.Epoch:
		return EarlierEpoch
	case next.Size >= p.Size:
		return Onward
	case next.Epoch > p.Epoch && next.Size > 0: // an empty tree can't declare a recovery
		return Lost
	}
	return Shorter
}
