package gates

import (
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	tallies "github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/internal/statecodec"
)

// These acts count the entries of each workspace.
// The fold has no counts, so voters and verifiers check the root.
func init() {
	define(Act{Kind: catalog.KindChainTallyBegin, By: Leader, Attested: true, fold: foldTallyBegin})
	define(Act{Kind: catalog.KindChainTally, By: Leader, Attested: true, fold: foldTally})
}

// Tallied returns how far the newest tally has come.
func (s State) Tallied() tallies.Progress { return s.tallied }

// MayTally returns an error if the chain can't take a tally.
func (s State) MayTally() error {
	if s.Rules() < TallyRules {
		return fmt.Errorf("%w: tallies need rules version %d", ErrOlderRules, TallyRules)
	}
	if slices.ContainsFunc(s.losses, func(l chain.Loss) bool { return l.Headers }) {
		return errors.New("the chain has lost headers, so its entries can't be counted")
	}
	return nil
}

func foldTallyBegin(s *State, f *Fact) error {
	s.tallied.Begin(f.Sequence, f.Time)
	return s.MayTally()
}

func foldTally(s *State, f *Fact) error {
	if _, err := s.tallied.Record(f.Subject); err != nil {
		return err
	}
	if id := s.tallied.ID(); f.Source != tallies.Source || f.ID != id {
		return fmt.Errorf("the tally must have the source %s and the id %s", tallies.Source, id)
	}
	return s.MayTally()
}

func (s *State) codeTallied(c *statecodec.Coder) {
	p := &s.tallied
	c.Uint63(&p.Size, &p.Series)
	c.Int(&p.Time)
	c.Bool(&p.Open)
	c.Bool(&p.Recorded)
}
