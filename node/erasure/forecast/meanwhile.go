package forecast

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file says what can happen between a preview and its change: time passes, and other requests take effect.

// waitingPeriod counts the payloads that fall due while an amendment waits, supposing that it is approved now.
type waitingPeriod struct {
	length time.Duration
	// before and after are the plans of the old and the new policy at the end of the wait.
	before, after *Plan
	// due counts the payloads that only the new policy deletes by then.
	due uint64
}

func (c *Chain) newWaitingPeriod(next *gates.Policy) *waitingPeriod {
	inForce := c.State.Policy()
	length := inForce.NeedsOf(catalog.GateGovernanceAmend, catalog.SystemWorkspace, catalog.KindGovernanceAmend).Wait
	end := c.Now.Add(length)
	return &waitingPeriod{length: length, before: NewPlan(c.State, inForce, end), after: NewPlan(c.State, next, end)}
}

func (w *waitingPeriod) add(p payload) {
	if w.length == 0 {
		return
	}
	byOld := w.before.Of(p.Erasable).Fate == Expires
	byNew := w.after.Of(p.Erasable).Fate == Expires
	if byNew && !byOld {
		w.due++
	}
}

func (w *waitingPeriod) addTo(d *api.Deletion) {
	if w.due == 0 {
		return
	}
	length := policyfile.PeriodInWords(w.length)
	d.Summary += fmt.Sprintf(" But an amendment waits for %s after its approval.", length)
	d.Summary += fmt.Sprintf(" If it took effect in %s, it would erase %s then.", length, plural.Long(w.due, "payload"))
}

// withoutPendingReleases returns a state without the holds that pending requests would release.
func withoutPendingReleases(state gates.State) gates.State {
	for _, r := range state.Requests() {
		if r.Workspace == catalog.SystemWorkspace && r.Kind == catalog.KindChainRelease {
			state = state.WithoutHold(r.Subject)
		}
	}
	return state
}

// notePending says if a request for one of some acts is pending. Two changes can together delete what neither does alone.
func (c *Chain) notePending(d *api.Deletion, does string, kinds ...string) {
	for _, r := range c.State.Requests() {
		if r.Workspace == catalog.SystemWorkspace && slices.Contains(kinds, r.Kind) {
			d.Notes = append(d.Notes, fmt.Sprintf("A pending request %s. If it takes effect too, more may be erased.", does))
			return
		}
	}
}
