package runout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// duty is something that enough people must always be able to do.
type duty struct {
	what Kind
	// task completes the sentence "too few people can …". It tells the duties apart.
	task    string
	subject string
	quorums []quorum
}

// weakest returns the quorum that ends first.
func (d *duty) weakest() quorum {
	return slices.MinFunc(d.quorums, func(a, b quorum) int { return a.life().Until.Compare(b.life().Until) })
}

func (d *duty) life() Period {
	weakest := d.weakest()
	return weakest.life()
}

// duties returns all duties, beginning with the one that can repair the others.
func (p *people) duties() []duty {
	state := p.in.State
	if state.Open() || state.Policy() == nil {
		return nil
	}
	themselves := func(requester string) string { return requester }
	list := []duty{
		{what: Administrators, task: "issue a token and approve it", quorums: p.bestWay(gates.Operator, catalog.KindAuthTokenIssue, themselves)},
		{what: Approvers, task: "amend the policy", subject: catalog.KindGovernanceAmend, quorums: p.bestWay(gates.Legislator, catalog.KindGovernanceAmend, nil)},
		{what: Approvers, task: "suspend a principal as a judge", subject: catalog.KindAuthSuspend, quorums: p.bestWay(gates.Judge, catalog.KindAuthSuspend, nil)},
	}
	list = slices.Concat(list, p.protectedDuties(), p.approvalDuties())
	return slices.DeleteFunc(list, func(d duty) bool { return d.quorums == nil })
}

// bestWay returns the quorums for an act by that holder of a role who can get it through for longest. It returns nil if
// the cluster has no such holder. owner returns whose token a requester would issue, or is nil for other acts.
func (p *people) bestWay(role gates.Role, kind string, owner func(requester string) string) []quorum {
	state := p.in.State
	at := place{catalog.SystemWorkspace, state.GateIn(catalog.SystemWorkspace, kind)}
	by := p.in.Now.Add(gates.MaxStop) // a shorter suspension ends by itself, and locks nobody out
	requesters := p.holders(part{at: at, by: by}, func(g gates.Grant) bool { return g.Role == role && g.Scope == gates.Scope{} }).quorum(1)
	var best duty
	for _, who := range requesters.people {
		if best.quorums != nil && !who.life.Until.After(best.life().Until) {
			break
		}
		e := gates.Event{Workspace: at.workspace, Kind: kind, Principal: who.name, Time: p.in.Now.UnixNano()}
		if owner != nil {
			e.Subject = gates.TokenSubject(owner(who.name))
		}
		// The other holders stay in the list, so that an item can name them.
		others := slices.DeleteFunc(slices.Clone(requesters.people), func(o person) bool {
			return o.name == who.name || o.life.Until.After(who.life.Until)
		})
		way := duty{quorums: []quorum{{count: 1, people: append([]person{who}, others...)}}}
		if outlook := state.Foresee(e); outlook.Verdict.Decision == chain.Escalate {
			request := asked{scope: gates.Scope{Workspace: at.workspace, Kind: kind}, gate: at.gate, requester: who.name, by: by}
			way.quorums = append(way.quorums, p.approvers(outlook.Needs, request)...)
		}
		if best.quorums == nil || way.life().Until.After(best.life().Until) {
			best = way
		}
	}
	return best.quorums
}

// rescue returns how long a judge can give the administrators new tokens. It is zero for other duties, and if the policy
// doesn't separate the branches, since judges then can't.
func (p *people) rescue(d *duty) Period {
	if d.what != Administrators || p.approveThemselves() {
		return Period{}
	}
	life := lasting
	for _, q := range d.quorums {
		if len(q.people) < q.count {
			return Period{}
		}
		for _, who := range q.people[:q.count] {
			if who.life == lasting {
				continue
			}
			way := duty{quorums: p.bestWay(gates.Judge, catalog.KindAuthTokenIssue, func(string) string { return who.name })}
			if way.quorums == nil || !who.needsToken {
				return Period{}
			}
			life = shorter(life, way.life())
		}
	}
	return life
}

// protectedDuties returns the approvals that the protect list requires.
func (p *people) protectedDuties() (list []duty) {
	for _, x := range p.in.State.Policy().Asking() {
		workspace, kinds := x.Selects()
		kind := strings.TrimRight(kinds, ".*")
		need := gates.TeamNeed{Count: x.Approvals, Teams: x.By}
		request := p.anyRequest(workspace, kind, p.in.State.GateIn(workspace, kind))
		list = append(list, duty{
			what: Approvers, subject: x.What, task: fmt.Sprintf("approve %s, which needs %s", x.What, need.Describe()),
			quorums: p.approvers(gates.Needs{Teams: []gates.TeamNeed{need}}, request),
		})
	}
	return list
}

// approvalDuties returns the approvals that a policy's author has required. A cluster may never have had the people
// for the built-in ones, and the other duties cover those that it can't do without.
func (p *people) approvalDuties() (list []duty) {
	policy := p.in.State.Policy()
	for _, a := range policy.Approvals {
		if policy.BuiltInApproval(&a) {
			continue
		}
		subject := cmp.Or(a.Kind, a.Gate, "other requests")
		if a.Workspace != "" {
			subject = a.Workspace + "/" + subject
		}
		list = append(list, duty{
			what: Approvers, subject: subject, task: fmt.Sprintf("approve %s, which needs %s", subject, a.Describe()),
			quorums: p.approvers(a.Needs, p.anyRequest(a.Workspace, a.Kind, a.Gate)),
		})
	}
	return list
}

// anyRequest describes requests whose requester is unknown. It overlooks the hour for which a rule suspends someone.
func (p *people) anyRequest(workspace, kind, gate string) asked {
	return asked{scope: gates.Scope{Workspace: workspace, Kind: kind}, gate: gate, by: p.in.Now.Add(gates.SuspensionLasts)}
}

// dueDuties returns the duties that are near their end, or that nobody can carry out.
func (p *people) dueDuties() []Item {
	return p.dutyItems(slices.DeleteFunc(p.duties(), func(d duty) bool { return !d.life().due(p.in.Now) }))
}

// Consequences returns the duties that a step has put in danger, given the inputs from before and after it. A duty is in
// danger if it has lasted for ever and now has an end, or if its end has moved into its last quarter.
func Consequences(before, after Input) []Item {
	ends := make(map[string]Period)
	earlier := newPeople(&before)
	for _, d := range earlier.duties() {
		ends[d.task] = d.life()
	}
	p := newPeople(&after)
	p.stripped = make(map[string]bool)
	for principal, own := range earlier.byPrincipal {
		p.stripped[principal] = !slices.ContainsFunc(own, func(c *credential) bool { return c.IsSession() })
	}
	unharmed := func(d duty) bool {
		is := d.life()
		was, existed := ends[d.task]
		if !existed {
			return !is.due(after.Now)
		}
		nearer := is.Until.Before(was.Until) && !was.over(after.Now)
		return !nearer || was != lasting && !is.due(after.Now)
	}
	return p.dutyItems(slices.DeleteFunc(p.duties(), unharmed))
}
