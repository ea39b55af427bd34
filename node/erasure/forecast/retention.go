package forecast

import (
	"context"
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// Retention describes the periods in force. It counts the events that shown admits, or all if that is nil.
func (c *Chain) Retention(ctx context.Context, shown func(gates.Scope) bool) (api.Retention, error) {
	plan := c.plan()
	t := newCensus(plan.policy)
	old := newOldEvents(plan, t)
	if plan.policy.Expires() {
		err := c.eachPayload(ctx, 0, func(p payload) {
			o := plan.Of(p.Erasable)
			if shown == nil || shown(gates.Scope{Workspace: p.Workspace, Kind: p.Kind, Source: p.Source}) {
				t.add(p, o)
				old.add(p, o)
			}
		})
		if err != nil {
			return api.Retention{}, err
		}
	}
	d := c.newDeletion()
	old.addTo(&d)
	c.notePause(&d)
	return api.Retention{
		Size:       d.Size,
		Time:       d.Time,
		Periods:    t.periods,
		Paused:     c.paused(),
		Restricted: shown != nil,
		Notes:      d.Notes,
		Offers:     d.Offers,
	}, nil
}

// Entry says how long an entry keeps its payload. holds has the IDs of the holds that cover it. It doesn't use the index.
func (c *Chain) Entry(entry *chain.Entry, holds []string) (api.EntryRetention, error) {
	r := api.EntryRetention{Holds: []string{}}
	e, ok, err := chain.ErasableOf(&entry.Record)
	switch {
	case err != nil:
		return r, err
	case !ok || e.Workspace == catalog.SystemWorkspace:
		r.Permanent = true
		r.Summary = "This is one of the cluster's own entries, which never expire."
		return r, nil
	case entry.Lacks():
		r.Gone = true
		r.Summary = "The payload is gone."
		return r, nil
	}
	o := c.plan().Of(e)
	r.Summary = "The policy keeps this payload for ever."
	if o.Period != gates.Forever {
		r.For = policyfile.PeriodInWords(o.Period)
		r.Expires = timeOf(e.Time).Add(o.Period)
		r.Summary = fmt.Sprintf("The policy keeps this payload for %s after its commit, so it expires after %s.", r.For, timeText(r.Expires))
	}
	r.Holds = append(r.Holds, holds...)
	switch {
	case len(holds) > 0:
		r.Summary = fmt.Sprintf("Under legal hold (%s): it can't expire or be erased until that is released. %s", strings.Join(holds, ", "), r.Summary)
	case o.Fate == Needed:
		r.Summary += " It stays while an open request, call or review needs it."
	case o.Period != gates.Forever && c.paused():
		r.Summary += " " + pausedNote
	}
	return r, nil
}
