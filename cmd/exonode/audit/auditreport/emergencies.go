package auditreport

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// emergencyCase is an emergency, or a recovery after quorum loss, with its review.
type emergencyCase struct {
	gates.Review
	time   int64
	reason string
	// event used the emergency, closed ended the review; 0 is none.
	event, closed     uint64
	reviewed          int64
	reviewer, verdict string
	// subject is that of the event, and finding the reason for the verdict.
	subject, finding string
	// replaced: the emergency was declared again before its event came.
	replaced bool
}

func (c *collector) reviews(e *chain.Entry, before, after gates.State) {
	h := &e.Header
	if v := h.Verdict; v != nil && v.Emergency != 0 {
		if x := c.emergencyOf(v.Emergency); x != nil {
			asked := gates.Event{Workspace: h.Workspace, Kind: h.Kind, Subject: h.Subject}
			x.event = h.Sequence
			x.subject = asked.About().Subject
		}
	}
	for _, r := range before.Reviews() {
		if slices.ContainsFunc(after.Reviews(), func(o *gates.Review) bool { return o.Sequence == r.Sequence }) {
			continue
		}
		if x := c.emergencyOf(r.Sequence); x != nil {
			f := factsOf(e)
			x.replaced = h.Kind != catalog.KindGovernanceReviewClose
			x.closed = h.Sequence
			x.reviewed = h.Time
			x.reviewer = h.Principal
			x.verdict = f.Verdict
			x.finding = f.Reason
		}
	}
	if open := after.Reviews(); len(open) > 0 && open[len(open)-1].Sequence == h.Sequence {
		c.emergencies = append(c.emergencies, &emergencyCase{Review: *open[len(open)-1], time: h.Time, reason: factsOf(e).Reason})
	}
}

func (c *collector) emergencyOf(entry uint64) *emergencyCase {
	for _, x := range slices.Backward(c.emergencies) {
		if x.Sequence == entry {
			return x
		}
	}
	return nil
}

func (c *collector) concludeEmergencies() {
	for _, x := range c.emergencies {
		if !c.has(x.Sequence) && (x.Sequence >= c.end || x.closed != 0 && x.closed < c.first) {
			continue // declared later, or reviewed in an earlier period
		}
		state, wrong := x.state(c.last.Time)
		c.lists.emergency(x, state)
		c.checks[checkEmergencies].Number++
		if wrong {
			c.except(checkEmergencies, x.Sequence, x.time, x.Principal, "the emergency by %s (%s) was due for review at %s, and was %s", x.Principal, x.Operation, stamp(x.Deadline), state)
		}
	}
}

// state says what became of an emergency, and whether that breaks the rules.
func (x *emergencyCase) state(now int64) (state string, wrong bool) {
	switch {
	case x.replaced:
		return "declared again", false
	case x.closed != 0 && x.reviewed <= x.Deadline:
		return "reviewed in time", false
	case x.closed != 0:
		return "reviewed late", true
	case now > x.Deadline:
		return "never reviewed", true
	}
	return "not reviewed yet", false
}
