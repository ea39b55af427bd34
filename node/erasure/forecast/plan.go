package forecast

import (
	"math"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Fate is what the next sweep does with a payload.
type Fate byte

// The fates of a payload.
const (
	Kept    Fate = iota // it has no period
	Later               // its period hasn't ended
	Held                // a legal hold keeps it, whatever its period
	Needed              // its period has ended, but an open request, call or review needs it
	Expires             // the sweep deletes it
)

// sort is a workspace with a kind. All payloads of one sort have the same period.
type sort struct{ workspace, kind string }

func sortOf(e chain.Erasable) sort { return sort{e.Workspace, e.Kind} }

// Plan says what becomes of payloads under a policy and a state's holds. It isn't safe for concurrent use.
type Plan struct {
	state  gates.State
	policy *gates.Policy
	sweep  *chain.Sweep
	// items has the results of itemOf.
	items map[sort]int
}

// noItem is the item of payloads that the retain list doesn't select.
const noItem = -1

// NewPlan returns the plan for a sweep at a time.
func NewPlan(state gates.State, p *gates.Policy, now time.Time) *Plan {
	return &Plan{state, p, state.SweepAt(p, math.MaxInt64, now.UnixNano()), make(map[sort]int)}
}

// itemOf returns the position of the item of the retain list that applies to a sort, or noItem.
func (p *Plan) itemOf(s sort) int {
	item, known := p.items[s]
	if known {
		return item
	}
	// At today's clock, all periods that reach back beyond 1970 have the same cut-off.
	distant := chain.Sweep{Rules: p.policy.Cutoffs(math.MaxInt64)}
	item = noItem
	if rule := distant.RuleOf(s.workspace, s.kind); rule != nil {
		item = slices.Index(distant.Rules, *rule)
	}
	p.items[s] = item
	return item
}

// Outlook is what becomes of one payload.
type Outlook struct {
	Fate Fate
	// Period may be gates.Forever. If it isn't, Item is the position of its item in the retain list.
	Period time.Duration
	Item   int
}

// Of returns the outlook of a payload that is still there.
func (p *Plan) Of(e chain.Erasable) Outlook {
	o := Outlook{Item: p.itemOf(sortOf(e))}
	if o.Item != noItem {
		o.Period = p.policy.Retain[o.Item].For
	}
	open := p.sweep.Needs(e)
	listed := open && p.state.ListingHold(e.Sequence) != nil
	switch {
	case listed || p.sweep.HoldOf(e) != nil:
		o.Fate = Held
	case o.Period == gates.Forever:
		o.Fate = Kept
	case e.Time >= p.sweep.Rules[o.Item].Before:
		o.Fate = Later
	case open:
		o.Fate = Needed
	default:
		o.Fate = Expires
	}
	return o
}

// shorter reports whether one period ends before another.
func shorter(a, b time.Duration) bool {
	return a != gates.Forever && (b == gates.Forever || a < b)
}
