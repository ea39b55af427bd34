package forecast

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file finds events that outlive their period because they were committed late, and offers to erase them.

// maxOffers limits these offers per answer.
const maxOffers = 20

// IsOld reports whether a payload's period hasn't ended only because its event was committed late, as by an import.
// A delay of up to a day doesn't count, unless it is longer than the period.
func (p *Plan) IsOld(e chain.Erasable, eventTime int64, o Outlook) bool {
	if o.Fate != Later || eventTime >= p.sweep.Rules[o.Item].Before {
		return false
	}
	return time.Duration(e.Time-eventTime) > min(o.Period, 24*time.Hour)
}

// OldNote explains why a number of old events stay.
func OldNote(n uint64) string {
	return fmt.Sprintf("Periods count from the commit, not from the event's own time. So they keep %s that happened longer ago than the period, as after an import.",
		plural.Long(n, "event"))
}

// oldEvents counts the events for which IsOld is true. Its plan must have seen every payload, so that it knows all sorts.
type oldEvents struct {
	plan   *Plan
	census *census
	bySort kindCounts
}

func newOldEvents(plan *Plan, t *census) *oldEvents { return &oldEvents{plan, t, make(kindCounts)} }

func (old *oldEvents) add(p payload, o Outlook) {
	if old.plan.IsOld(p.Erasable, p.eventTime, o) {
		old.bySort.add(p)
		old.census.total.Old++
		old.census.periods[o.Item].Old++
	}
}

// addTo adds the explanation and the offers to a preview. An offer never selects a payload that has another item of
// the retain list, nor an entry that comes after the preview.
func (old *oldEvents) addTo(d *api.Deletion) {
	if len(old.bySort) == 0 {
		return
	}
	d.Notes = append(d.Notes, OldNote(old.census.total.Old))
	kinds := old.bySort.sorted()
	var offers []api.ErasureOffer
	for item, period := range old.census.periods {
		if period.Old == 0 {
			continue
		}
		if old.plan.standsAlone(item) {
			offers = append(offers, old.plan.offer(item, period.What, period.Old, d.Size))
			continue
		}
		for _, k := range kinds {
			if old.plan.itemOf(sort{k.Workspace, k.Kind}) == item {
				offers = append(offers, old.plan.offer(item, k.Workspace+"/"+k.Kind, uint64(k.Count), d.Size))
			}
		}
	}
	shown := min(len(offers), maxOffers)
	d.Offers = append(d.Offers, offers[:shown]...)
	note(d, uint64(len(offers)-shown), "more erasure", "Once the offered erasures are done, %s will be offered for the other old events.")
}

// standsAlone reports whether an item applies to all payloads that it selects, among those that the plan has seen.
func (p *Plan) standsAlone(item int) bool {
	alone := chain.Sweep{Rules: p.sweep.Rules[item : item+1]}
	for s, applies := range p.items {
		if applies != item && alone.RuleOf(s.workspace, s.kind) != nil {
			return false
		}
	}
	return true
}

// offer returns the erasure of the n old events of an item that what selects, among the first size entries.
func (p *Plan) offer(item int, what string, n, size uint64) api.ErasureOffer {
	before := timeOf(p.sweep.Rules[item].Before).Truncate(time.Second)
	f := chain.Filter{EventTimeTo: max(before.UnixNano(), 1)} // 0 would mean no limit
	f.Workspace, f.Kind = (&chain.Cutoff{What: what}).Selects()
	if f.Kind == "*" {
		f.Kind = ""
	}
	return api.ErasureOffer{
		Text:    fmt.Sprintf("You can erase the %s of %s that happened before %s.", plural.Long(n, "old event"), what, timeText(before)),
		Erasure: api.ErasureRequest{Selection: api.Selection(f, 0, size), Reason: oldReason(p.policy.Retain[item])},
	}
}

func oldReason(item gates.Retention) string {
	return "older than the retention period of " + policyfile.PeriodInWords(item.For)
}
