package forecast

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/ledger/losses"
)

// Amendment says what another policy would delete sooner than the one in force. document is its file, or nil.
func (c *Chain) Amendment(ctx context.Context, next *gates.Policy, document []byte) (api.Deletion, error) {
	if slices.Equal(c.State.Policy().Retain, next.Retain) {
		d := c.newDeletion()
		d.Summary = "No retention period would change."
		d.Unaffected = true
		return d, nil
	}
	before := c.plan()
	after := NewPlan(c.State, next, c.Now)
	t := newCensus(next)
	old := newOldEvents(after, t)
	wait := c.newWaitingPeriod(next)
	var dueAnyway uint64
	err := c.eachPayload(ctx, 0, func(p payload) {
		was := before.Of(p.Erasable)
		would := after.Of(p.Erasable)
		old.add(p, would)
		wait.add(p)
		if shorter(would.Period, was.Period) {
			t.add(p, would)
		} else if would.Fate == Expires {
			dueAnyway++
		}
	})
	if err != nil {
		return api.Deletion{}, err
	}
	d := c.expiry(t)
	note(&d, d.Held, "payload", "Legal holds keep %s with a shorter period, but only until they are released.")
	note(&d, dueAnyway, "payload", "The counts leave out %s that the policy in force is about to erase anyway.")
	wait.addTo(&d)
	old.addTo(&d)
	c.notePause(&d)
	c.notePending(&d, "releases a legal hold", catalog.KindChainRelease)
	for _, warning := range policyfile.MinutesWarnings(c.State.Policy(), next, document) {
		d.Warnings = append(d.Warnings, Sentence(warning))
	}
	return d, nil
}

// Release says what becomes of the payloads that an active hold covers, once it is released.
func (c *Chain) Release(ctx context.Context, id string) (api.Deletion, error) {
	policy := c.State.Policy()
	listed := c.State.ListedBy(id)
	alone := c.plan().sweep
	alone.Holds = slices.DeleteFunc(alone.Holds, func(h chain.SweepHold) bool { return h.ID != id })
	after := NewPlan(c.State.WithoutHold(id), policy, c.Now)
	afterAll := NewPlan(withoutPendingReleases(after.state), policy, c.Now)
	t := newCensus(policy)
	together := newCensus(policy)
	var from uint64
	if len(listed) > 0 {
		from = listed[0]
	}
	err := c.eachPayload(ctx, from, func(p payload) {
		if _, lists := slices.BinarySearch(listed, p.Sequence); lists || alone.HoldOf(p.Erasable) != nil {
			t.add(p, after.Of(p.Erasable))
			together.add(p, afterAll.Of(p.Erasable))
		}
	})
	if err != nil {
		return api.Deletion{}, err
	}
	d := c.expiry(t)
	if together.total.Held < d.Held {
		d.Summary += fmt.Sprintf(" But the release of another hold is pending. If that takes effect too, %s of this hold would expire at once, and %s later.",
			plural.Long(together.total.Payloads, "payload"), plural.Grouped(together.total.Later))
	}
	d.Periods = slices.DeleteFunc(d.Periods, func(r api.RetentionPeriod) bool { return r.PayloadCounts == api.PayloadCounts{} })
	note(&d, d.Held, "payload", "Other legal holds still cover %s.")
	note(&d, t.kept, "payload", "%s would stay, with no period to end, but could then be erased.")
	c.notePause(&d)
	c.notePending(&d, "amends the policy", catalog.KindGovernanceAmend, catalog.KindGovernanceSupersede)
	return d, nil
}

// Resumption says what would expire if expiry were resumed.
func (c *Chain) Resumption(ctx context.Context) (api.Deletion, error) {
	plan := c.plan()
	t := newCensus(plan.policy)
	err := c.eachPayload(ctx, 0, func(p payload) { t.add(p, plan.Of(p.Erasable)) })
	if err != nil {
		return api.Deletion{}, err
	}
	d := c.expiry(t)
	note(&d, d.Held, "payload", "Legal holds keep %s.")
	d.Notes = append(d.Notes, fmt.Sprintf("The periods count back from the chain's time, which is %s.", timeText(c.Now)))
	return d, nil
}

// Loss says which payloads a recorded loss would give up. chain.ParseLosses must accept the ranges.
func (c *Chain) Loss(ctx context.Context, ranges chain.Losses) (api.Deletion, error) {
	d := c.newDeletion()
	lost := entriesOf(ranges, c.Size)
	plan := c.plan()
	kinds := make(kindCounts)
	var held uint64
	err := c.eachPayload(ctx, ranges[0].First, func(p payload) {
		if !lost.has(p.Sequence) {
			return
		}
		d.Payloads++
		kinds.add(p)
		if plan.Of(p.Erasable).Fate == Held {
			held++
		}
	})
	var entries uint64
	for _, r := range ranges {
		entries += r.Last - r.First + 1
	}
	d.Summary = fmt.Sprintf("The data of %s would be recorded as lost for good.", plural.Long(entries, "entry"))
	switch {
	case ctx.Err() != nil:
		return api.Deletion{}, ctx.Err()
	case err != nil: // the loss itself may be the cause
		d.Payloads = entries
		d.Notes = append(d.Notes, "This node can't read all headers. So it can't say which events these are, or whether legal holds cover them.")
	default:
		d.Summary += fmt.Sprintf(" That includes %s of events.", plural.Long(d.Payloads, "payload"))
		kinds.addTo(&d)
		note(&d, held, "payload", "Legal holds cover %s of these, but don't prevent the record.")
	}
	d.Notes = append(d.Notes, losses.Consequences(ranges))
	return d, nil
}

// plan returns the plan of the policy and the holds in force.
func (c *Chain) plan() *Plan { return NewPlan(c.State, c.State.Policy(), c.Now) }
