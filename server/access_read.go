package server

import (
	"context"
	"encoding/json"
	"iter"
	"slices"

	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// guarded is a node that shows each caller only the entries that it may read. The caller is in the context.
type guarded struct {
	Node
	access Access
	tracer trace.Tracer // may be nil
}

// everything reports whether a caller may read all entries of a workspace. "" stands for all workspaces.
func (g *guarded) everything(ctx context.Context, workspace string) bool {
	if g.access.Open() {
		return true
	}
	who := callerOf(ctx).Principal
	if g.access.Rights().Curbed(who) != nil {
		return false // each entry is checked
	}
	if workspace == "" {
		return g.access.Rights().Holds(who, gates.Auditor, "", "", "")
	}
	return g.mayRead(who, workspace, "", "")
}

func (g *guarded) mayRead(who, workspace, kind, source string) bool {
	rights, roles := g.access.Rights(), []gates.Role{gates.Reader, gates.Auditor}
	if workspace == catalog.SystemWorkspace {
		roles = gates.SystemReaders()
	}
	return slices.ContainsFunc(roles, func(role gates.Role) bool { return rights.Holds(who, role, workspace, kind, source) })
}

// shows reports whether a caller may read an entry. If the entry records the outcome of an event, readers of
// the event may read it.
func (g *guarded) shows(ctx context.Context, who string, r *chain.Record) (bool, error) {
	h, err := chain.DecodeHeader(r.Header)
	if err != nil {
		return false, err
	}
	if g.mayRead(who, h.Workspace, h.Kind, h.Source) {
		return true, nil
	}
	e, err := g.subject(ctx, &h, r)
	return err == nil && e.Workspace != catalog.SystemWorkspace && g.mayRead(who, e.Workspace, e.Kind, e.Source), err
}

// subject describes the event that an entry of workspace system is about.
type subject struct{ Workspace, Kind, Source string }

// subject returns the event whose outcome an act records. For any other entry, it returns workspace system.
func (g *guarded) subject(ctx context.Context, h *chain.Header, r *chain.Record) (subject, error) {
	none, act := subject{Workspace: catalog.SystemWorkspace}, gates.ActOf(h.Workspace, h.Kind)
	if act.Outcome == "" {
		return none, nil
	}
	envelope, err := chain.DecodeEnvelope(r.Envelope) // acts are never redacted
	if err != nil {
		return none, err
	}
	if !act.Ends() { // a denial or request names the event itself
		var e subject
		return e, json.Unmarshal(envelope.Payload, &e)
	}
	seq, err := act.Target(envelope.Payload)
	if err != nil {
		return none, err
	}
	asked, err := g.Node.Record(ctx, seq)
	if err != nil {
		return none, err
	}
	of, err := chain.DecodeHeader(asked.Header)
	if err != nil || of.Kind != catalog.KindGovernanceEscalate {
		return none, err
	}
	return g.subject(ctx, &of, &asked)
}

// Record implements Reader.
func (g *guarded) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	r, err := g.Node.Record(ctx, seq)
	if err != nil {
		return r, err
	}
	who, shown := callerOf(ctx).Principal, g.everything(ctx, "")
	if !shown {
		shown, err = g.shows(ctx, who, &r)
	}
	if err == nil && !shown {
		if err := g.suspended(who, &r); err != nil {
			return chain.Record{}, err
		}
		err = &api.Error{
			Code: api.Unauthorized, Message: "you are not allowed to read this entry", Sequence: seq, HasSequence: true,
			Hint: "ask an operator for the reader role on its workspace; workspace system requires auditor",
		}
	}
	if err != nil {
		return chain.Record{}, err
	}
	g.tell(ctx, who, &r)
	return r, nil
}

// tell reports to Access that a principal read an entry, even if the request has ended.
func (g *guarded) tell(ctx context.Context, who string, r *chain.Record) {
	g.access.Shown(who, r.Header, func(h *chain.Header) string {
		if h.Workspace == catalog.SystemWorkspace {
			if e, err := g.subject(context.WithoutCancel(ctx), h, r); err == nil {
				return e.Workspace
			}
		}
		return h.Workspace
	})
}

// Submit implements Writer. It checks the token again, since a stream can outlive it. The client can resend
// the refused events with another token.
func (g *guarded) Submit(ctx context.Context, caller Caller, events []chain.Event) (Pending, error) {
	if err := g.recheck(caller); err != nil {
		return nil, err
	}
	if g.tracer != nil {
		return tracedSubmit(ctx, g.tracer, g.Node, caller, events)
	}
	return g.Node.Submit(ctx, caller, events)
}

// recheck returns an error if a caller's token is no longer valid.
func (g *guarded) recheck(caller Caller) (err error) {
	if caller.Token != "" {
		_, err = g.access.Identify(caller.Token)
	}
	return err
}

// suspended returns an error if a suspension keeps a principal from reading an entry.
func (g *guarded) suspended(who string, r *chain.Record) error {
	h, err := chain.DecodeHeader(r.Header)
	if err != nil {
		return err
	}
	return suspension(g.access.Rights().Stopped(who, h.Workspace, h.Kind))
}

// Scan implements Reader. It omits entries that the caller may not read. If the caller is suspended from all
// entries that f selects, it returns an error, because an empty list would look like an answer. It checks the
// token again, since a watch can outlive it.
func (g *guarded) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	err := g.recheck(callerOf(ctx))
	if err == nil && !g.access.Open() {
		err = suspension(g.access.Rights().Stopped(callerOf(ctx).Principal, f.Workspace, f.Kind))
	}
	if err != nil {
		return func(yield func(chain.Record, error) bool) { yield(chain.Record{}, err) }
	}
	all := g.Node.Scan(ctx, f, from, to, reverse)
	who, everything := callerOf(ctx).Principal, g.everything(ctx, f.Workspace)
	return func(yield func(chain.Record, error) bool) {
		for r, err := range all {
			shown := true
			if err == nil && !everything {
				shown, err = g.shows(ctx, who, &r)
			}
			if !shown && err == nil {
				continue
			}
			// A caller that stops here has used the record only to learn that there are more.
			if !yield(r, err) {
				return
			}
			if err == nil {
				g.tell(ctx, who, &r)
			}
		}
	}
}

// Headers implements Reader. Readers of a public log aren't identified.
func (g *guarded) Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	all := g.Node.Headers(ctx, from, to)
	caller, known := ctx.Value(callerKey{}).(Caller)
	if !known {
		return all
	}
	return func(yield func([]byte, error) bool) {
		for header, err := range all {
			if err == nil {
				g.access.Shown(caller.Principal, header, func(h *chain.Header) string { return h.Workspace })
			}
			if !yield(header, err) {
				return
			}
		}
	}
}

// governs reports whether a caller sees all requests.
func (g *guarded) governs(who string) bool {
	return g.access.Open() || slices.ContainsFunc(governs.roles, func(role gates.Role) bool { return g.access.Rights().Has(who, role) })
}

// mayKnow reports whether a caller may know of a request: it made the request or may read its event, or it
// governs and isn't suspended from the event.
func (g *guarded) mayKnow(who string, r *gates.Request) bool {
	return g.oversees(who, r.Workspace, r.Kind) || r.Actor == who || g.mayRead(who, r.Workspace, r.Kind, r.Source)
}

// oversees reports whether a caller governs, and isn't suspended from a kind in a workspace.
func (g *guarded) oversees(who, workspace, kind string) bool {
	return g.access.Open() || g.governs(who) && g.access.Rights().Stopped(who, workspace, kind) == nil
}

// decides reports whether a caller may approve or reject a request.
func (g *guarded) decides(who string, r *gates.Request) bool {
	_, err := g.access.Rights().BranchFor(r, who)
	return err == nil
}

// showsRequest reports whether the caller sees a pending request. Roles that govern see all requests that they
// aren't suspended from. Other callers see those that they may know of or decide.
func (g *guarded) showsRequest(ctx context.Context, r *gates.Request) bool {
	who := callerOf(ctx).Principal
	if g.governs(who) {
		return g.oversees(who, r.Workspace, r.Kind)
	}
	return g.mayKnow(who, r) || g.decides(who, r)
}

// showsPermit is like showsRequest. Callers that don't govern see their own permits.
func (g *guarded) showsPermit(ctx context.Context, p *gates.OpenPermit) bool {
	who := callerOf(ctx).Principal
	if g.governs(who) {
		return g.oversees(who, p.Workspace, p.Kind)
	}
	return p.Principal == who
}

// Ended implements Acts. Callers that can't see a pending request can't see its end either.
func (g *guarded) Ended(ctx context.Context, request uint64) (gates.Request, string, error) {
	r, how, err := g.Node.Ended(ctx, request)
	if who := callerOf(ctx).Principal; err == nil && !g.mayKnow(who, &r) && !g.decides(who, &r) {
		return gates.Request{}, "", NoRequest(request)
	}
	return r, how, err
}

// requested returns the entry of a pending request. Its approvers can always read it, because they must see
// what they sign.
func (g *guarded) requested(ctx context.Context, r *gates.Request) (chain.Record, error) {
	who := callerOf(ctx).Principal
	if !g.access.Open() && !g.decides(who, r) {
		return g.Record(ctx, r.Sequence)
	}
	record, err := g.Node.Record(ctx, r.Sequence)
	if err == nil {
		g.tell(ctx, who, &record)
	}
	return record, err
}
