package gates

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/statecodec"
)

func init() {
	// Legal holds don't prevent it, since it erases nothing.
	define(Act{
		Kind:     catalog.KindChainLoss,
		Gate:     catalog.GateWorkspaceDelete,
		By:       Caller,
		Roles:    []Role{Operator},
		JudgedAs: chain.RedactKind,
		subject:  lossSubject,
		fold:     foldLoss,
		check:    checkLoss,
	})
}

// maxLosses limits the ranges of all losses of a chain, since they stay in the state for ever.
const maxLosses = 4096

// maxLossBytes limits the encoding of all losses, once a hold has listed entries. It is part of every manifest.
const maxLossBytes = 6 << 20

// afterAllEntries stands in for the sequence of a loss that isn't in the chain yet.
const afterAllEntries = 1 << 63

// Losses returns the ranges of entries whose data is recorded as lost. Callers must not change them.
func (s State) Losses() chain.Losses { return s.losses }

// lossSubject returns the first and the last entry of all ranges, as in "12-4095".
func lossSubject(_ *State, f *Fact) string {
	list, err := chain.ParseLosses(f.Payload, afterAllEntries)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d-%d", list[0].First, list[len(list)-1].Last)
}

func foldLoss(s *State, f *Fact) error {
	if s.Rules() < LossRules {
		return fmt.Errorf("%w: recording a loss needs rules version %d", ErrOlderRules, LossRules)
	}
	list, err := chain.ParseLosses(f.Payload, f.Sequence)
	if err != nil {
		return err
	}
	if len(s.losses)+len(list) > maxLosses {
		return fmt.Errorf("the chain already has %d lost ranges, and can't have more than %d", len(s.losses), maxLosses)
	}
	s.losses = s.losses.With(list, s.Expiry())
	if s.retention.listed && len(statecodec.Encode(nil, statecodec.Compact, s.codeLosses)) > maxLossBytes {
		return fmt.Errorf("%w: each loss repeats the entries that holds list, and the losses would take more than %d bytes", ErrFull, maxLossBytes)
	}
	return f.checkSubject(s)
}

// checkLoss folds a loss on trial, so that approvers aren't asked in vain.
func checkLoss(s *State, f *Fact) error {
	f.Sequence = afterAllEntries
	f.Subject = lossSubject(s, f)
	return foldLoss(s, f)
}

// codeLosses codes the losses. The ranges of one entry share their expiry, so only the first has it.
func (s *State) codeLosses(c *statecodec.Coder) {
	list := slices.Clone([]chain.Loss(s.losses)) // coding the expiry writes to the element
	var previous chain.Loss
	statecodec.List(c, &list, maxLosses, func(l *chain.Loss, c *statecodec.Coder) {
		c.Uint63(&l.First, &l.Last, &l.Entry)
		c.Bool(&l.Headers)
		c.Require(l.First <= l.Last && l.Last < l.Entry && l.Entry >= previous.Entry, "bad range of a loss")
		if l.Entry == previous.Entry {
			l.Expiry = previous.Expiry
		} else {
			codeExpiry(c, &l.Expiry, s.retention.listed)
		}
		previous = *l
	})
	c.Check(func() error {
		s.losses = list
		return nil
	})
}
