package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// requestFor returns a pending request with the fields that people and the caller need.
func (s *service) requestFor(ctx context.Context, state gates.State, r *gates.Request) *exonodev1.Request {
	out := RequestToProto(state, r)
	out.Title = describe.Title(r.Workspace, r.Kind, r.Subject)
	// Reading the event for other callers would record a refusal each time they list requests.
	if describe.AboutNode(r.Workspace, r.Kind) && (s.node.access.Open() || s.node.Visibility(ctx).Decides(r)) {
		if record, err := s.node.requested(ctx, r); err == nil {
			if p, err := fsm.Requested(&record); err == nil {
				out.Title = titleOf(&p)
			}
		}
	}
	if out.GetState() != "open" {
		return out
	}
	nodeapi.NarrowRequest(out, state, r, s.node.Roster(state))
	needs := wording.Needs{Missing: int(out.GetMissing()), Roles: out.GetRoles(), Branches: out.GetMissingBranches(), Stuck: out.GetStuck()}
	for _, t := range out.GetTeams() {
		needs.Teams = append(needs.Teams, wording.Team{Teams: t.GetTeams(), Missing: int(t.GetMissing()), Who: t.GetWho(), SignsIn: t.GetSignsIn()})
	}
	out.Lacks = needs.String()
	out.AwaitsCaller = state.Awaits(r, callerOf(ctx).Principal) == nil
	return out
}

// titleOf returns the title of the request for an event.
func titleOf(p *fsm.Proposal) string {
	return describe.Title(p.Workspace, p.Kind, describe.Subject(p.Workspace, p.Kind, p.Subject, p.Payload))
}

// DescribeRequest implements exonodev1connect.GovernanceServiceHandler.
func (s *service) DescribeRequest(ctx context.Context, req *exonodev1.DescribeRequestRequest) (*exonodev1.DescribeRequestResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	state := view.Gates()
	r, shown, err := s.node.Pending(ctx, state, req.GetSequence())
	if err != nil {
		return nil, err
	}
	if !shown {
		return s.describeEnded(ctx, req.GetSequence())
	}
	who := callerOf(ctx).Principal
	out := new(exonodev1.DescribeRequestResponse)
	if out.Request, err = s.withReasons(ctx, s.requestFor(ctx, state, &r)); err != nil {
		return nil, err
	}
	if s.node.Visibility(ctx).Governs() {
		out.Deciders = state.Deciders(&r)
	}
	out.Deciders = s.node.Roster(state).Able(&r, out.Deciders)
	if err := state.Awaits(&r, who); err != nil {
		out.Refusal = err.Error()
	}
	_, err = state.BranchFor(&r, who)
	out.MayReject = err == nil
	out.WaitSeconds = (state.Commits(&r) - r.Since) / int64(time.Second)
	record, err := s.node.requested(ctx, &r)
	if err := s.describeEvent(ctx, out, visibility.RequestItem(&r), &record, err); err != nil {
		return out, err
	}
	if r.Workspace == catalog.SystemWorkspace {
		out.Target = details(s.target(ctx, state, r.Kind, out.GetEvent().GetData()))
	}
	return out, nil
}

// describeEnded describes a request that isn't pending.
func (s *service) describeEnded(ctx context.Context, request uint64) (*exonodev1.DescribeRequestResponse, error) {
	r, how, err := s.node.Ended(ctx, request)
	if err != nil {
		return nil, err
	}
	out := &exonodev1.DescribeRequestResponse{Ending: how, Request: &exonodev1.Request{
		Sequence: r.Sequence, Workspace: r.Workspace, Source: r.Source, Id: r.ID, Kind: r.Kind, Subject: r.Subject,
		Gate: r.Gate, Actor: r.Actor, Title: describe.Title(r.Workspace, r.Kind, r.Subject),
	}}
	key := chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID}
	c, err := calls.HistoryOf(ctx, unguarded.Entries{Node: s.node.Node}, key)
	if err != nil {
		return nil, err
	}
	if c.Last != nil && c.Last.Header.Key() == key {
		out.EventSequence = c.Last.Header.Sequence
	}
	of := visibility.Item{Owner: r.Actor, Deciders: c.Deciders()}
	record, err := s.node.recordFor(ctx, request, of)
	if api.CodeOf(err) == api.Unauthorized {
		out.Unseen = "the event " + describe.NoLongerVisible
		return out, nil
	}
	if err = s.describeEvent(ctx, out, of, &record, err); err != nil || c.Last == nil {
		return out, err
	}
	for _, d := range c.Decisions {
		out.Decisions = append(out.Decisions, &exonodev1.RequestDecision{
			Sequence: d.Sequence, Principal: d.Principal, Approved: d.Approved, Reason: d.Reason, TimeUnixNano: d.Time,
		})
	}
	o, err := calls.OutcomeOf(ctx, unguarded.Entries{Node: s.node.Node}, key, &c)
	if err != nil {
		return nil, err
	}
	out.Outcome = &exonodev1.RequestOutcome{State: o.State, Text: o.Text, Sequence: o.By.Sequence, TimeUnixNano: o.By.Time}
	return out, s.describeRejection(ctx, out, c.Last)
}

// describeRejection adds how long a call is refused, if last, the entry that ended its request, refuses it.
func (s *service) describeRejection(ctx context.Context, out *exonodev1.DescribeRequestResponse, last *chain.Entry) error {
	if out.GetCall() == nil || out.GetCall().GetRedacted() { // no call equals one without arguments
		return nil
	}
	call, err := unguarded.HeaderAt(ctx, s.node.Node, out.GetCall().GetSequence())
	if err != nil || calls.Attempt(call.Extensions) == "" {
		return err
	}
	permit, _ := describe.Payload[catalog.GovernancePermit](catalog.KindGovernancePermit, out.GetEvent().GetData())
	ttl := time.Duration(permit.ExpiresAt - out.GetRequest().GetOpenedUnixNano()).Round(time.Second)
	r, err := calls.RejectionOf(ctx, unguarded.Entries{Node: s.node.Node}.EntryWith, last, ttl, s.node.View().Gates().Rules())
	if r == nil {
		return err
	}
	now := s.node.Now()
	out.Rejection = r.Describe(now)
	out.MayRetract = r.Retractable && r.Holds(now) && r.By == callerOf(ctx).Principal
	return nil
}

// describeEvent adds a request's event to out, given the result of reading the request's entry.
func (s *service) describeEvent(ctx context.Context, out *exonodev1.DescribeRequestResponse, of visibility.Item, record *chain.Record, err error) error {
	var p fsm.Proposal
	if err == nil {
		p, err = fsm.Requested(record)
	}
	switch {
	case api.CodeOf(err) == api.Unauthorized:
		out.Unseen = "the event " + describe.NotVisible
		return nil
	case errors.Is(err, fsm.ErrRedacted) && s.node.LostBy(record) != 0:
		out.Unseen = "the event is lost"
		return nil
	case errors.Is(err, fsm.ErrRedacted) && s.node.Expired(record):
		out.Unseen = "the event has expired"
		return nil
	case errors.Is(err, fsm.ErrRedacted):
		out.Unseen = "the event was redacted"
		return nil
	case err != nil:
		return err
	}
	entry, err := record.Decode()
	if err != nil {
		return err
	}
	h := &entry.Header
	out.Event = api.EventToProto(&p.Event)
	out.Epoch = h.Epoch
	out.Request.Title = titleOf(&p)
	out.Request.OpenedUnixNano = h.Time
	out.Request.Summary = describe.Summary(&p.Event)
	if amendment, ok := describe.Amendment(p.Workspace, p.Kind, p.Payload); ok {
		out.Policy = []byte(amendment.Policy)
	}
	read := entry.Beside // the payload that conditions have read
	if permit, ok := describe.Payload[catalog.GovernancePermit](p.Kind, p.Payload); ok {
		read = &chain.Envelope{Payload: []byte(permit.Data)}
	}
	linked, err := s.node.callOf(ctx, &p.Event, p.Principal)
	if err != nil {
		return err
	}
	var call *chain.Entry
	if linked != nil {
		e, err := linked.Decode()
		if err != nil {
			return err
		}
		call = &e
		read = e.Envelope
		out.Call = &exonodev1.CallArguments{Sequence: e.Header.Sequence, Redacted: read == nil, Session: describe.Session(&e.Header)}
		out.Call.Expired = read == nil && s.node.Expired(linked)
		out.Call.Lost = s.node.LostBy(linked)
		out.Request.Summary = s.node.callSummary(call)
		if read != nil {
			out.Call.Arguments = read.Payload
		}
	}
	what := describe.Act(p.Workspace, p.Kind, p.Payload)
	if call != nil {
		what = describe.Call(call.Envelope)
		if out.Call.Lost != 0 {
			what = describe.LostCall()
		}
	}
	out.Details = details(append(what, describe.Validity(p.Workspace, p.Kind, p.Payload, h.Time)))
	out.Findings, out.Conditions, err = s.findings(ctx, make(policies), of, &entry, read)
	out.Held = describe.HeldWith(p.Workspace, p.Kind, h.Verdict, out.Findings)
	out.Why = describe.Why(p.Workspace, p.Kind, h.Verdict, out.Findings)
	return err
}

// policies keeps the policies of earlier verdicts during one call, ready for evaluation, by their hashes.
type policies map[chain.Hash]gates.State

// findings describes the items of the protect list that held or denied the event of an entry. read is the payload that
// their conditions have read, or nil if it is redacted.
func (s *service) findings(ctx context.Context, known policies, of visibility.Item, e *chain.Entry, read *chain.Envelope) (list, conditions []string, err error) {
	v := e.Header.Verdict
	if v == nil || !s.node.MayQuotePolicy(ctx, of) {
		return nil, nil, nil
	}
	state, ok := known[v.PolicyHash]
	if now := s.node.View().Gates(); now.PolicyHash() == v.PolicyHash {
		state = now
	} else if !ok {
		_, policy, err := s.policyAt(ctx, e.Header.Sequence)
		if err != nil {
			return nil, nil, err
		}
		state = gates.Sketch(policy, catalog.Set{}, nil)
		known[v.PolicyHash] = state
	}
	event, err := fsm.EventOf(e)
	list, conditions = describe.Findings(state, event, read, v.Decision == chain.Deny)
	return list, conditions, err
}

func details(lines []describe.Detail) (out []*exonodev1.Detail) {
	for _, d := range lines {
		if d.Value != "" {
			out = append(out, &exonodev1.Detail{Name: d.Name, Value: d.Value})
		}
	}
	return out
}

// target describes what an act names only by a number or an ID, as far as the caller may see it. Approvers
// must see what they delete, revoke or end.
func (s *service) target(ctx context.Context, state gates.State, kind string, payload []byte) []describe.Detail {
	v := s.node.Visibility(ctx)
	unseen := lines("target", "not shown: it no longer exists, or you may not see it")
	var entries []describe.Detail
	for _, seq := range describe.Targets(kind, payload) {
		entry, err := s.redactionTarget(ctx, seq)
		if err != nil {
			return append(entries, lines("target", "not shown: "+err.Error())...)
		}
		entries = append(entries, entry...)
	}
	if entries != nil {
		return entries
	}
	if p, ok := describe.Payload[catalog.AuthTokenRevoke](kind, payload); ok {
		for _, t := range state.Tokens() {
			if t.ID == p.TokenID && v.Governs() {
				return lines("revokes", "a token of "+t.Principal, "name", t.Name, "issued by", t.By, "expires", instant(t.Expires))
			}
		}
		return unseen
	}
	if p, ok := describe.Payload[catalog.ChainHold](kind, payload); ok {
		return lines("covers", s.deletion.CoverageText(ctx, p))
	}
	if p, ok := describe.Payload[catalog.ChainRelease](kind, payload); ok {
		h, active := state.LegalHold(p.HoldID)
		switch {
		case !active || !v.Sees(visibility.HoldItem(&h)):
			return unseen
		case h.Listed > 0:
			return lines("releases", "hold "+h.ID, "lists", plural.Long(h.Listed, "entry"), "reason", h.Reason)
		}
		return lines("releases", "hold "+h.ID, "workspace", h.Workspace, "source", h.Source, "kind", h.Kind, "from", instant(h.From), "to", instant(h.To), "reason", h.Reason)
	}
	if p, ok := describe.Payload[catalog.GovernanceVeto](kind, payload); ok {
		seq, _ := strconv.ParseUint(p.Target, 10, 64) // no request has sequence 0
		r, shown, err := s.node.Pending(ctx, state, seq)
		if err != nil {
			return lines("target", "not shown: "+err.Error())
		}
		if shown {
			return lines("vetoes", describe.Title(r.Workspace, r.Kind, r.Subject), "by", r.Actor)
		}
		return unseen
	}
	return nil
}

// redactionTarget describes the event that a redaction would delete. For a request's entry, that is the
// event that needed approval.
func (s *service) redactionTarget(ctx context.Context, seq uint64) ([]describe.Detail, error) {
	record, err := s.node.Record(nodeapi.WithHeaderFallback(ctx), seq)
	if err != nil {
		return nil, err
	}
	entry, err := record.Decode()
	if err != nil {
		return nil, err
	}
	h := &entry.Header
	what := fmt.Sprint("the event of entry ", seq)
	e := chain.Event{Workspace: h.Workspace, Source: h.Source, ID: h.ID, Kind: h.Kind, Subject: h.Subject}
	if p, err := fsm.Requested(&record); err == nil {
		what = fmt.Sprint("the copy of the event in request ", seq)
		e = p.Event
	} else if entry.Envelope != nil {
		e.Payload = entry.Envelope.Payload
	}
	data := describe.Detail{Name: describe.Data, Value: describe.Text(e.Payload)}
	if entry.Envelope == nil {
		if _, err := s.node.Node.Record(ctx, seq); err != nil {
			data = describe.Detail{Name: describe.Unreadable, Value: api.AsError(err).Message}
		}
	}
	described := lines(
		"deletes", what,
		"kind", e.Kind,
		"workspace", e.Workspace,
		"source", e.Source,
		"id", e.ID,
		"subject", e.Subject,
		"actor", h.Actor(),
		"by", h.Principal,
	)
	return append(described, data), nil
}

// lines returns the details with these names and values, which alternate.
func lines(pairs ...string) (out []describe.Detail) {
	for i := 0; i < len(pairs); i += 2 {
		out = append(out, describe.Detail{Name: pairs[i], Value: pairs[i+1]})
	}
	return out
}

// instant formats a time in Unix nanoseconds, and returns "" for 0.
func instant(t int64) string {
	if t == 0 {
		return ""
	}
	return time.Unix(0, t).UTC().Format(time.RFC3339)
}
