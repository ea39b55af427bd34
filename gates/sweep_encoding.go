package gates

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/records/codec"
	"github.com/exonode/exonode/internal/records/seqlist"
)

// code defines the encoding of the state of expiry.
func (r *retention) code(c *codec.Coder) {
	c.Int(&r.paced, &r.jump.From, &r.jump.To)
	c.Uint63(&r.jump.Sequence)
	codeExpiry(c, &r.expiry, r.listed)
}

// codeListed is code for a chain in which a hold has listed entries.
func (r *retention) codeListed(c *codec.Coder) {
	c.Bool(&r.listed)
	r.code(c)
}

// codeExpiry codes sweeps. Each hold can keep one sweep in the state, and later sweeps repeat that hold. So a sweep's
// holds are encoded as their difference from the previous sweep's. If listed is set, so are its open entries.
func codeExpiry(c *codec.Coder, expiry **chain.Expiry, listed bool) {
	sweeps := (*expiry).Sweeps()
	var previous []chain.SweepHold
	var previousOpen []uint64
	codec.List(c, &sweeps, codec.Unlimited, codec.Pointer(func(s *chain.Sweep, c *codec.Coder) {
		c.Uint63(&s.Size)
		c.Int(&s.Clock)
		codec.List(c, &s.Rules, chain.MaxCutoffs, func(rule *chain.Cutoff, c *codec.Coder) {
			c.Text(&rule.What)
			c.Int(&rule.Before)
		})
		if listed {
			codeDifference(c, previousOpen, &s.Open)
		} else {
			codec.List(c, &s.Open, codec.Unlimited, func(seq *uint64, c *codec.Coder) { c.Uint63(seq) })
		}
		previousOpen = s.Open
		released := without(previous, s.Holds)
		placed := without(s.Holds, previous)
		c.Check(func() error {
			released = nil // a list is decoded into an empty one
			return nil
		})
		codec.Sorted(c, &released, MaxHolds, compareSweepHolds, codeSweepHold)
		codec.Sorted(c, &placed, MaxHolds, compareSweepHolds, codeSweepHold)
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
func codeDifference(c *codec.Coder, previous []uint64, list *[]uint64) {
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
func codeSequences(c *codec.Coder, list *[]uint64) {
	codec.Sorted(c, list, codec.Unlimited, cmp.Compare[uint64], func(seq *uint64, c *codec.Coder) { c.Uint63(seq) })
}

func codeSweepHold(h *chain.SweepHold, c *codec.Coder) {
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
func (d *docket) codeCalls(c *codec.Coder) {
	for _, r := range d.requests {
		c.Uint63(&r.Call)
	}
}
