package nodeapi

import (
	"errors"
	"maps"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// RequestToProto returns a pending request as the API shows it.
func RequestToProto(state gates.State, r *gates.Request) *exonodev1.Request {
	missing := state.Missing(r)
	out := &exonodev1.Request{
		Sequence: r.Sequence, Workspace: r.Workspace, Source: r.Source, Id: r.ID, Kind: r.Kind, Subject: r.Subject,
		Gate: r.Gate, Actor: r.Actor, Digest: r.Digest, OpenedUnixNano: r.Opened, ExpiresUnixNano: r.Expires,
		State: "open", Missing: uint32(missing.Approvals), MissingBranches: texts(missing.Branches), Roles: texts(missing.Roles),
	}
	for _, t := range missing.Teams {
		signsIn := state.Policy().Fills(&t.TeamNeed)
		if len(t.Who) > 0 {
			signsIn = state.OnlySignsIn(t.Who[0])
		}
		out.Teams = append(out.Teams, &exonodev1.TeamNeed{Teams: t.Teams, Missing: uint32(t.Count), Who: t.Who, SignsIn: signsIn})
	}
	if r.Facts != "" {
		out.Facts = maps.Collect(r.Facts.All())
	}
	for _, a := range r.Approvals {
		out.Approvals = append(out.Approvals, &exonodev1.Approval{
			Sequence: a.Sequence, Principal: a.Principal, Branch: string(a.Branch), KeyId: a.Key, Void: !state.ApprovalCounts(r, &a),
		})
	}
	if veto, pending := state.PendingVeto(r.Sequence); pending {
		out.Veto = veto.Sequence
		out.VetoBy = veto.Actor
	}
	switch err := state.Granted(r.Sequence); {
	case err == nil:
		out.State = "ready"
	case errors.Is(err, gates.ErrWaiting):
		out.State = "waiting"
		out.CommitsUnixNano = state.Commits(r)
	case errors.Is(err, gates.ErrStayed):
		out.State = "stayed"
	case !errors.Is(err, gates.ErrUnapproved):
		out.State = "over"
	}
	return out
}

func texts[T ~string](list []T) (out []string) {
	for _, t := range list {
		out = append(out, string(t))
	}
	return out
}

// NarrowRequest leaves only the people in an open request who can approve it now, and marks it if they are too few.
func NarrowRequest(p *exonodev1.Request, state gates.State, r *gates.Request, roster runout.Roster) {
	if p.GetState() != "open" {
		return
	}
	for _, t := range p.GetTeams() {
		t.Who = roster.Able(r, t.GetWho())
		t.SignsIn = state.Policy().Fills(&gates.TeamNeed{Teams: t.GetTeams()})
		if len(t.Who) > 0 {
			t.SignsIn = state.OnlySignsIn(t.Who[0])
		}
	}
	p.Stuck = roster.Stuck(r)
}
