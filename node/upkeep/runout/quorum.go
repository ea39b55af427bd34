package runout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

// quorum is a number of people out of a group, who must all be able to act.
type quorum struct {
	count int
	// people are sorted by how long they can act, longest first.
	people []person
	// team is set if the people are members of teams.
	team bool
}

// life returns how long the quorum lasts. It is zero if there are too few people.
func (q *quorum) life() Period {
	if len(q.people) < q.count {
		return Period{}
	}
	return q.people[q.count-1].life
}

// able returns the names of the people who can act at a time, sorted.
func (q *quorum) able(now time.Time) (names []string) {
	for _, who := range q.people {
		if !who.life.over(now) {
			names = append(names, who.name)
		}
	}
	slices.Sort(names)
	return names
}

// group collects the people of a quorum.
type group map[string]person

// add keeps the longest way in which a person belongs to the group.
func (g group) add(who person) {
	if other, ok := g[who.name]; !ok || who.life.Until.After(other.life.Until) {
		g[who.name] = who
	}
}

// quorum returns a quorum of the group without some people.
func (g group) quorum(count int, without ...string) quorum {
	people := slices.SortedFunc(maps.Values(g), func(a, b person) int {
		return cmp.Or(b.life.Until.Compare(a.life.Until), cmp.Compare(a.name, b.name))
	})
	people = slices.DeleteFunc(people, func(who person) bool { return slices.Contains(without, who.name) })
	return quorum{count: count, people: people}
}

// holders returns the people with a grant that want accepts.
func (p *people) holders(part part, want func(gates.Grant) bool) group {
	all := make(group)
	for _, g := range p.in.State.Grants() {
		if want(g) {
			all.add(p.person(g.Principal, &g, part))
		}
	}
	return all
}

// asked describes the requests that need approval.
type asked struct {
	// scope may leave parts open. A grant then counts if it covers any such request.
	scope     gates.Scope
	gate      string
	requester string
	// by is when a suspension must have ended.
	by time.Time
}

// admits reports whether a grant's scope covers some of the requests.
func (a *asked) admits(g gates.Grant) bool {
	narrowed := gates.Scope{
		Workspace: cmp.Or(a.scope.Workspace, g.Scope.Workspace),
		Kind:      cmp.Or(a.scope.Kind, g.Scope.Kind),
		Source:    cmp.Or(a.scope.Source, g.Scope.Source),
	}
	return g.Scope.Covers(narrowed) || a.scope.Covers(g.Scope)
}

// approvers returns the quorums that must all last for requests to get their approvals.
func (p *people) approvers(needs gates.Needs, a asked) (quorums []quorum) {
	for _, n := range needs.Teams {
		if !p.in.State.Policy().Fills(&n) { // otherwise, nobody knows who could sign in
			quorums = append(quorums, p.teamQuorum(n, a))
		}
	}
	if needs.Count == 0 {
		return quorums
	}
	quorums = append(quorums, p.roleQuorum(needs.Count, needs.Roles, a))
	// Each approver acts for one branch. So any number of branches needs at least as many people.
	for set := 1; set < 1<<len(needs.Branches); set++ {
		var branches []gates.Branch
		for i, b := range needs.Branches {
			if set>>i&1 == 1 {
				branches = append(branches, b)
			}
		}
		roles := slices.DeleteFunc(slices.Clone(needs.Roles), func(r gates.Role) bool { return !slices.Contains(branches, r.Branch()) })
		quorums = append(quorums, p.roleQuorum(len(branches), roles, a))
	}
	return quorums
}

func (p *people) roleQuorum(count int, roles []gates.Role, a asked) quorum {
	part := part{at: place{a.scope.Workspace, a.gate}, by: a.by, signs: true}
	all := p.holders(part, func(g gates.Grant) bool { return slices.Contains(roles, g.Role) && a.admits(g) })
	if p.approveThemselves() {
		return all.quorum(count)
	}
	return all.quorum(count, a.requester)
}

// approveThemselves reports whether the holders of roles may approve their own requests.
func (p *people) approveThemselves() bool {
	separation := p.in.State.Policy().Separation
	return separation == "" || separation == gates.NoSeparation
}

func (p *people) teamQuorum(n gates.TeamNeed, a asked) quorum {
	part := part{at: place{a.scope.Workspace, a.gate}, by: a.by, signs: true, forTeam: true}
	all := p.holders(part, func(g gates.Grant) bool { return n.Admits(g.Role) && a.admits(g) })
	for _, t := range p.in.State.Policy().Teams {
		if !n.Admits(gates.TeamRole(t.Name)) {
			continue
		}
		for _, name := range t.Members {
			all.add(p.person(name, nil, part))
		}
	}
	q := all.quorum(n.Count, a.requester, n.Except)
	q.team = true
	return q
}
