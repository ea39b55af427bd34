package server

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// mostWarnings limits the warnings of one response, since proxies limit its headers.
const mostWarnings = 3

// seesPeople reports whether the caller may learn who has which tokens and roles, in the whole cluster.
func (g *guardedNode) seesPeople(ctx context.Context) bool {
	return g.Visibility(ctx).Governs() && !g.Limited(ctx)
}

// watchingDuties returns a function for the end of an act that is about to begin. That adds a warning to the response for each
// duty that the act has put in danger, or would once it is approved. Nothing is computed before the act, since a revocation
// must not wait.
func (g *guardedNode) watchingDuties(ctx context.Context) (warn func()) {
	call, isRPC := connect.CallInfoForHandlerContext(ctx)
	if !isRPC || g.access.Open() {
		return func() {}
	}
	before := g.View().Gates()
	add := func(prefix string, items []runout.Item) {
		if !g.seesPeople(ctx) {
			items = runout.Nameless(items)
		}
		for _, item := range items[:min(len(items), mostWarnings)] {
			call.ResponseHeader().Add(api.WarningHeader, headerText(prefix+item.Problem+". "+item.Remedy))
		}
	}
	return func() {
		after := g.View()
		if after.Gates().Revision() != before.Revision() {
			add("", g.Consequences(ctx, before, after.Gates()))
		}
		request := advanced(before, after.Gates(), callerOf(ctx).Principal)
		if request == nil {
			return
		}
		if granted, err := g.onceGranted(ctx, after, request); err == nil { // otherwise, the request won't take effect
			add("if this takes effect, ", g.Consequences(ctx, after.Gates(), granted))
		}
	}
}

// advanced returns the pending request about people or the policy that a principal has made or approved between two states, or nil.
func advanced(before, after gates.State, principal string) *gates.Request {
	for _, r := range slices.Backward(after.Requests()) {
		act := gates.ActOf(r.Workspace, r.Kind)
		if !act.People && act.Gate != catalog.GateGovernanceAmend {
			continue
		}
		old, existed := before.Request(r.Sequence)
		isNew := func(a gates.Given) bool { return a.Principal == principal && !slices.Contains(old.Approvals, a) }
		if !existed && r.Actor == principal || slices.ContainsFunc(r.Approvals, isNew) {
			return r
		}
	}
	return nil
}

// onceGranted returns the state as it would be if a request's act took effect now.
func (g *guardedNode) onceGranted(ctx context.Context, view *fsm.View, r *gates.Request) (gates.State, error) {
	record, err := g.Node.Record(ctx, r.Sequence)
	if err != nil {
		return gates.State{}, err
	}
	act, err := fsm.Requested(&record)
	if err != nil {
		return gates.State{}, err
	}
	if amendment, ok := describe.Amendment(act.Workspace, act.Kind, act.Payload); ok {
		policy, err := gates.DecodePolicy([]byte(amendment.Policy))
		if err != nil {
			return gates.State{}, err
		}
		return view.Gates().Under(&policy), nil
	}
	act.Verdict = &chain.Verdict{Decision: chain.Escalate}
	next, err := view.After(&act, g.Now().UnixNano())
	if err != nil {
		return gates.State{}, err
	}
	return next.Gates(), nil
}

// headerText returns a text in printable ASCII, of a length that proxies accept.
func headerText(text string) string {
	const most = 1000
	plain := strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
	if len(plain) > most {
		return plain[:most] + "... `exonode status` has the rest."
	}
	return plain
}
