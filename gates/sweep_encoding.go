package gates

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/internal/statecodec"
)

// code defines the encoding of the state of expiry.
func (r *retention) code(c *statecodec.Coder) {
	c.Int(&r.paced, &r.jump.From, &r.jump.To)
	c.Uint63(&r.jump.Sequence)
	codeExpiry(c, &r.expiry, r.listed)
}

// codeListed is code for a chain in which a hold has listed entries.
func (r *retention) codeListed(c *statecodec.Coder) {
	c.Bool(&r.listed)
	r.code(c)
}

// codeExpiry codes sweeps. Each hold can keep one sweep in the state, and later sweeps repeat that hold. So a sweep's
// holds are encoded as their difference from the previous sweep's. If listed is set, so are its open entries.
func codeExpiry(c *statecodec.Coder, expiry **chain.Expiry, listed bool) {
	sweeps := (*expiry).Sweeps()
	var previous []chain.SweepHold
	var previousOpen []uint64
	statecodec.List(c, &sweeps, statecodec.Unlimited, statecodec.Pointer(func(s *chain.Sweep, c *statecodec.Coder) {
		c.Uint63(&s.Size)
		c.Int(&s.Clock)
		statecodec.List(c, &s.Rules, chain.MaxCutoffs, func(rule *chain.Cutoff, c *statecodec.Coder) {
			c.Text(&rule.What)
			c.Int(&rule.Before)
		})
		if listed {
			codeDifference(c, previousOpen, &s.Open)
		} else {
			statecodec.List(c, &s.Open, statecodec.Unlimited, func(seq *uint64, c *statecodec.Coder) { c.Uint63(seq) })
		}
		previousOpen = s.Open
		released := without(previous, s.Holds)
		placed := without(s.Holds, previous)
		c.Check(func() error {
			released = nil // a list is decoded into an empty one
			return nil
		})
		statecodec.Sorted(c, &released, MaxHolds, compareSweepHolds, codeSweepHold)
		statecodec.Sorted(c, &placed, MaxHolds, compareSweepHolds, codeSweepHold)
		c.Check(func() error {
			s.Holds = slices.SortedStableFunc(slices.Values(append(without(previous, released), placed...)), compareSweepHolds)
			return nil
		})
		previous = s.Holds
	}))
	c.Check(func() error {
		*expiry = chain.NewExpiry(sweeps)
		return nil
	})
}

// codeDifference codes ascending sequences as their difference from a previous list.
func codeDifference(c *statecodec.Coder, previous []uint64, list *[]uint64) {
	removed := seqlist.Without(previous, *list)
	added := seqlist.Without(*list, previous)
	c.Check(func() error {
		removed = nil // a list is decoded into an empty one
		return nil
	})
	codeSequences(c, &removed)
	codeSequences(c, &added)
	c.Check(func() error {
		*list = seqlist.Union(seqlist.Without(previous, removed), added)
		return nil
	})
}

// codeSequences codes ascending sequences.
func codeSequences(c *statecodec.Coder, list *[]uint64) {
	statecodec.Sorted(c, list, statecodec.Unlimited, cmp.Compare[uint64], func(seq *uint64, c *statecodec.Coder) { c.Uint63(seq) })
}

func codeSweepHold(h *chain.SweepHold, c *statecodec.Coder) {
	c.Text(&h.ID, &h.Workspace, &h.Source, &h.Kind)
	c.Int(&h.From, &h.To)
}

func compareSweepHolds(a, b chain.SweepHold) int { return strings.Compare(a.ID, b.ID) }

// without returns the holds of a sorted list that another one lacks.
func without(list, other []chain.SweepHold) []chain.SweepHold {
	return slices.DeleteFunc(slices.Clone(list), func(h chain.SweepHold) bool {
		i, found := slices.BinarySearchFunc(other, h, compareSweepHolds)
		return found && other[i] == h
	})
}

func (d *docket) hasCalls() bool {
	return slices.ContainsFunc(d.requests, func(r *Request) bool { return r.Call != 0 })
}

// codeCalls codes the call of each request.
func (d *docket) codeCalls(c *statecodec.Coder) {
	for _, r := range d.requests {
		c.Uint63(&r.Call)
	}
}
