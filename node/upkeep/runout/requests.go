package runout

import (
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

// Roster says who can approve pending requests now. The gates name everyone who has the right to.
type Roster struct{ people *people }

// NewRoster returns the roster of a state at a time. It doesn't know when certificates expire.
func NewRoster(state gates.State, now time.Time, anonymous string) Roster {
	return Roster{newPeople(&Input{
		State: state, Now: now, Tokens: state.Tokens(), Anonymous: anonymous,
		Use:    func(*gates.Token) Use { return Use{} },
		TimeOf: func(uint64) time.Time { return time.Time{} },
	})}
}

// Able returns those of some people who have a valid token or sign in, and aren't suspended until the request expires.
func (r Roster) Able(request *gates.Request, names []string) []string {
	if r.people.in.State.Open() {
		return names
	}
	a := askedBy(request)
	part := part{at: place{a.scope.Workspace, a.gate}, by: a.by}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return r.people.person(name, nil, part).life.over(r.people.in.Now)
	})
}

// Stuck reports whether too few people can give the approvals that a request still lacks.
func (r Roster) Stuck(request *gates.Request) bool {
	state := r.people.in.State
	if state.Open() {
		return false
	}
	missing := state.Missing(request)
	needs := gates.Needs{Roles: missing.Roles, Branches: missing.Branches}
	for _, t := range missing.Teams {
		needs.Teams = append(needs.Teams, t.TeamNeed)
	}
	if missing.Roles != nil {
		needs.Count = max(missing.Approvals, len(missing.Branches))
	}
	if missing.Roles != nil && missing.Teams != nil { // Approvals may be the teams' number
		needs.Count = 1
	}
	hasApproved := func(name string) bool {
		return slices.ContainsFunc(request.Approvals, func(a gates.Given) bool { return a.Principal == name && state.ApprovalCounts(request, &a) })
	}
	return slices.ContainsFunc(r.people.approvers(needs, askedBy(request)), func(q quorum) bool {
		return len(slices.DeleteFunc(q.able(r.people.in.Now), hasApproved)) < q.count
	})
}

func askedBy(r *gates.Request) asked {
	event := gates.Event{Workspace: r.Workspace, Source: r.Source, Kind: r.Kind, Subject: r.Subject}
	e := event.About()
	scope := gates.Scope{Workspace: e.Workspace, Kind: e.Kind, Source: e.Source}
	return asked{scope: scope, gate: r.Gate, requester: r.Actor, by: time.Unix(0, r.Expires)}
}
