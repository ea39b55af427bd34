package auditreport

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// decision is how an event was let through.
type decision struct {
	// how is a term of the lists, which the report explains.
	how       string
	approvers string
	// byOther: someone other than the requester approved.
	byOther bool
	// related are the entries that led to it, in order.
	related []uint64
}

// The terms for decisions.
const (
	undecided = "no gate"
	permitted = "permitted"
	warned    = "permitted with a warning"
	approved  = "approved"
	emergency = "emergency"
)

// decide says how an event was let through. before is the state that its verdict was evaluated in.
func (c *collector) decide(v *chain.Verdict, before gates.State) decision {
	switch {
	case v == nil:
		return decision{how: undecided}
	case v.Emergency != 0:
		return decision{how: emergency, related: []uint64{v.Emergency}}
	case v.Request != 0:
		return granted(v.Request, before)
	case v.Permit != 0:
		d := c.permits[v.Permit].decision // zero if the permit was used before, which verification reports
		d.related = append(slices.Clone(d.related), v.Permit)
		return d
	case v.Decision == chain.Warn:
		return decision{how: warned}
	}
	return decision{how: permitted}
}

// granted returns the approvals of a request that count.
func granted(request uint64, s gates.State) decision {
	d := decision{how: approved, related: []uint64{request}}
	r, ok := s.Request(request)
	if !ok {
		return d
	}
	var names []string
	for i := range r.Approvals {
		g := &r.Approvals[i]
		if !s.ApprovalCounts(&r, g) {
			continue
		}
		name := g.Principal
		if r.Actor == name {
			name += " (also the requester)"
		} else {
			d.byOther = true
		}
		names = append(names, name)
		d.related = append(d.related, g.Sequence)
	}
	d.approvers = strings.Join(names, "; ")
	return d
}

// requests notes the request that an entry opened, and lists those that it ended.
func (c *collector) requests(e *chain.Entry, before, after gates.State) {
	h := &e.Header
	if r, opened := after.Request(h.Sequence); opened {
		c.subjects[r.Sequence] = h.Subject
		about := c.askedIn(&r)
		c.asked[r.Sequence] = cmp.Or(c.about(about.Workspace, about.Kind, about.Subject), c.details(h))
	}
	open := before.Requests()
	if len(open) <= len(after.Requests()) {
		return // an entry opens one request, or ends some
	}
	for _, r := range open {
		if _, waits := after.Request(r.Sequence); !waits {
			if c.has(h.Sequence) {
				c.listEnded(r, e)
			}
			delete(c.asked, r.Sequence)
			delete(c.subjects, r.Sequence)
		}
	}
}

// The outcomes of an approved request. Earlier formats than Format5 call every permit carried out.
const (
	carriedOut    = "approved and carried out"
	notCarriedOut = "approved, and given back"
	unreported    = "approved, but no outcome is recorded"
)

// listEnded lists a request that an entry ended. If that entry is a permit, the row waits until the permit is closed.
func (c *collector) listEnded(r *gates.Request, e *chain.Entry) {
	h := &e.Header
	outcome := ending(e, r)
	row := c.requestRow(r, outcome, h)
	if c.format.fifth && outcome == carriedOut && gates.IsPermit(h.Workspace, h.Kind) {
		c.awaiting[h.Sequence] = row
		return
	}
	c.lists.add(listRequests, row...)
}

// listAwaiting lists the request that led to a permit, if its row is waiting.
func (c *collector) listAwaiting(permit uint64, outcome string) {
	row, ok := c.awaiting[permit]
	if !ok {
		return
	}
	delete(c.awaiting, permit)
	row[slices.Index(c.format.columns[listRequests], "outcome")] = outcome
	c.lists.add(listRequests, row...)
}

// ending says how an entry ended a request.
func ending(e *chain.Entry, r *gates.Request) string {
	h := &e.Header
	switch {
	case h.Verdict != nil && h.Verdict.Request == r.Sequence && h.Verdict.Decision == chain.Deny:
		return "approved, but refused when it was due"
	case h.Verdict != nil && h.Verdict.Request == r.Sequence:
		return carriedOut
	case h.Kind == catalog.KindGovernanceExpire:
		return "expired"
	}
	how, err := gates.Ending(h.Kind, h.Principal, payloadOf(e))
	if err != nil || how == "" {
		return "ended by " + h.Kind
	}
	return how
}

// permit is one that nothing has used so far.
type permit struct {
	decision
	time      int64
	principal string
	about     gates.Event
	// expires is the latest possible deadline if the permit is withheld.
	expires  int64
	withheld bool
}

// allow notes a permit, or that an entry has closed one.
func (c *collector) allow(h *chain.Header, d *decision, after gates.State) {
	if h.Verdict != nil && h.Verdict.Permit != 0 {
		delete(c.permits, h.Verdict.Permit)
		c.listAwaiting(h.Verdict.Permit, carriedOut)
	}
	knowsForgo := c.format.part || c.format.fifth
	if seq, ok := givenBack(h); ok && knowsForgo {
		delete(c.permits, seq)
		c.listAwaiting(seq, notCarriedOut)
	}
	if !gates.IsPermit(h.Workspace, h.Kind) {
		return
	}
	asked := gates.Event{Workspace: h.Workspace, Kind: h.Kind, Subject: h.Subject}
	p := permit{decision: *d, time: h.Time, principal: h.Principal, about: asked.About()}
	if open := after.Permit(h.Sequence); open != nil {
		p.expires = open.Expires
	} else if c.withheld && h.Sequence < c.end {
		p.expires = h.Time + int64(gates.MaxPermitTime)
		p.withheld = true
	}
	c.permits[h.Sequence] = p
}

// givenBack returns the permit that an entry gives back.
func givenBack(h *chain.Header) (permit uint64, ok bool) {
	if h.Workspace != catalog.SystemWorkspace || h.Kind != catalog.KindGovernanceForgo {
		return 0, false
	}
	permit, _ = strconv.ParseUint(h.Subject, 10, 64) // it is verified
	return permit, true
}

// concludePermits lists the requests whose permits are still open. It also names the operations that should have had an
// outcome in the period.
func (c *collector) concludePermits() {
	for _, seq := range sorted(c.awaiting) {
		c.listAwaiting(seq, unreported)
	}
	for _, seq := range sorted(c.permits) {
		if p := c.permits[seq]; c.from <= p.expires && p.expires < min(c.to, c.last.Time) {
			c.except(checkPermits, seq, p.time, p.principal, "%s was allowed to run %s (%s), and never reported the outcome", p.principal, p.about.Kind, p.about.Subject)
		}
	}
}
