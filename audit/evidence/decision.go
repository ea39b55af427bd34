package evidence

import (
	"slices"
	"strings"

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
		names, d.related = append(names, name), append(d.related, g.Sequence)
	}
	d.approvers = strings.Join(names, "; ")
	return d
}

// aboutOf returns what a request is about: its event, or the operation that a permit would allow.
func aboutOf(r *gates.Request) gates.Event {
	e := gates.Event{Workspace: r.Workspace, Source: r.Source, ID: r.ID, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor}
	return e.About()
}
