package governance

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// requestFor returns a pending request with the fields that people and the caller need.
func (s *Service) requestFor(ctx context.Context, state gates.State, r *gates.Request) *exonodev1.Request {
	out := nodeapi.RequestToProto(state, r)
	out.Title = describe.Title(r.Workspace, r.Kind, r.Subject)
	v := s.Reader.Visibility(ctx)
	// Reading the event for other callers would record a refusal each time they list requests.
	if describe.AboutNode(r.Workspace, r.Kind) && (v.Open() || v.Decides(r)) {
		out.Title = cmp.Or(s.titleFromEntry(ctx, r), out.Title)
	}
	var roles []string
	for _, grant := range included(state, r) {
		out.Includes = append(out.Includes, grant.Sequence)
		roles = append(roles, grant.Subject)
	}
	out.Title += describe.WithRoles(roles)
	if out.GetState() != "open" {
		return out
	}
	nodeapi.NarrowRequest(out, state, r, s.Node.Roster(state))
	needs := wording.Needs{Missing: int(out.GetMissing()), Roles: out.GetRoles(), Branches: out.GetMissingBranches(), Stuck: out.GetStuck()}
	for _, t := range out.GetTeams() {
		needs.Teams = append(needs.Teams, wording.Team{Teams: t.GetTeams(), Missing: int(t.GetMissing()), Who: t.GetWho(), SignsIn: t.GetSignsIn()})
	}
	out.Lacks = needs.String()
	out.AwaitsCaller = state.Awaits(r, s.Reader.Caller(ctx).Principal) == nil
	return out
}

// included returns the pending requests that a request includes.
func included(state gates.State, r *gates.Request) (all []gates.Request) {
	asked := func(r *gates.Request) describe.Asked {
		return describe.Asked{Sequence: r.Sequence, Workspace: r.Workspace, Kind: r.Kind, ID: r.ID, Subject: r.Subject, Actor: r.Actor}
	}
	for _, seq := range asked(r).Named() {
		if other, pending := state.Request(seq); pending && asked(r).Includes(asked(&other)) {
			all = append(all, other)
		}
	}
	return all
}

// titleFromEntry returns the title of a request by its event, or "" if that can't be read.
func (s *Service) titleFromEntry(ctx context.Context, r *gates.Request) string {
	entry, err := s.Reader.RequestEntry(ctx, r)
	if err != nil {
		return ""
	}
	record := entry.Record()
	p, err := fsm.Requested(&record)
	if err != nil {
		return ""
	}
	return titleOf(&p)
}

// titleOf returns the title of the request for an event.
func titleOf(p *fsm.Proposal) string {
	return describe.Title(p.Workspace, p.Kind, describe.Subject(p.Workspace, p.Kind, p.Subject, p.Payload))
}

// DescribeRequest implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) DescribeRequest(ctx context.Context, req *exonodev1.DescribeRequestRequest) (*exonodev1.DescribeRequestResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	state := view.Gates()
	r, shown, err := s.Reader.Pending(ctx, state, req.GetSequence())
	if err != nil {
		return nil, err
	}
	if !shown {
		return s.describeEnded(ctx, req.GetSequence())
	}
	who := s.Reader.Caller(ctx).Principal
	out := new(exonodev1.DescribeRequestResponse)
	if out.Request, err = s.requestWithReasons(ctx, state, &r); err != nil {
		return nil, err
	}
	if s.Reader.Visibility(ctx).Governs() {
		out.Deciders = state.Deciders(&r)
	}
	out.Deciders = s.Node.Roster(state).Able(&r, out.Deciders)
	if err := state.Awaits(&r, who); err != nil {
		out.Refusal = err.Error()
	}
	_, err = state.BranchFor(&r, who)
	out.MayReject = err == nil
	out.WaitSeconds = (state.Commits(&r) - r.Since) / int64(time.Second)
	if err := s.describePendingEvent(ctx, out, &r); err != nil {
		return nil, err
	}
	if r.Workspace == catalog.SystemWorkspace {
		out.Target = details(s.target(ctx, state, r.Kind, out.GetEvent().GetData()))
	}
	return out, nil
}

// describePendingEvent adds the event of a pending request to out, or says that the caller may not see it.
func (s *Service) describePendingEvent(ctx context.Context, out *exonodev1.DescribeRequestResponse, r *gates.Request) error {
	entry, err := s.Reader.RequestEntry(ctx, r)
	if api.CodeOf(err) == api.Unauthorized {
		out.Unseen = "the event " + describe.NotVisible
		return nil
	}
	if err != nil {
		return err
	}
	_, err = s.describeEvent(ctx, out, visibility.RequestItem(r), entry)
	return err
}

// describeEnded describes a request that isn't pending.
func (s *Service) describeEnded(ctx context.Context, request uint64) (*exonodev1.DescribeRequestResponse, error) {
	ended, err := s.Reader.EndedRequest(ctx, request)
	if err != nil {
		return nil, err
	}
	out := endingOf(&ended.Ending)
	if ended.Entry == nil {
		out.Unseen = "the event " + describe.NoLongerVisible
		return out, nil
	}
	call, err := s.describeEvent(ctx, out, ended.Item, ended.Entry)
	if err != nil {
		return nil, err
	}
	for _, d := range ended.Decisions() {
		out.Decisions = append(out.Decisions, &exonodev1.RequestDecision{
			Sequence: d.Sequence, Principal: d.Principal, Approved: d.Approved, Reason: d.Reason, TimeUnixNano: d.Time,
		})
	}
	o, err := ended.Outcome(ctx)
	if err != nil || o == nil {
		return out, err
	}
	out.Outcome = &exonodev1.RequestOutcome{State: o.State, Text: o.Text, Sequence: o.Sequence, TimeUnixNano: o.Time}
	return out, s.describeRejection(ctx, out, ended, call)
}

// endingOf names a request that has ended, and says how.
func endingOf(e *guarded.Ending) *exonodev1.DescribeRequestResponse {
	r := &e.Request
	return &exonodev1.DescribeRequestResponse{Ending: e.How, EventSequence: e.EventSequence, Request: &exonodev1.Request{
		Sequence: r.Sequence, Workspace: r.Workspace, Source: r.Source, Id: r.ID, Kind: r.Kind, Subject: r.Subject,
		Gate: r.Gate, Actor: r.Actor, Title: describe.Title(r.Workspace, r.Kind, r.Subject), OpenedUnixNano: e.Opened,
	}}
}

// describeRejection adds how long equal calls are refused, if a rejection or a veto has ended a call's request. call may be nil.
func (s *Service) describeRejection(ctx context.Context, out *exonodev1.DescribeRequestResponse, ended *guarded.EndedRequest, call *chain.Entry) error {
	if call == nil || call.Envelope == nil { // no call equals one without arguments
		return nil
	}
	if calls.Attempt(call.Header.Extensions) == "" {
		return nil
	}
	permit, _ := describe.Payload[catalog.GovernancePermit](catalog.KindGovernancePermit, out.GetEvent().GetData())
	ttl := time.Duration(permit.ExpiresAt - out.GetRequest().GetOpenedUnixNano()).Round(time.Second)
	r, err := ended.Rejection(ctx, ttl)
	if r == nil {
		return err
	}
	now := s.Reader.Now()
	out.Rejection = r.Describe(now)
	out.MayRetract = r.Retractable && r.Holds(now) && r.By == s.Reader.Caller(ctx).Principal
	return nil
}

// describeEvent adds a request's event to out. It returns the entry with the arguments of the request's call, or nil.
func (s *Service) describeEvent(ctx context.Context, out *exonodev1.DescribeRequestResponse, of visibility.Item, requested *guarded.RequestEntry) (call *chain.Entry, _ error) {
	record := requested.Record()
	p, err := fsm.Requested(&record)
	switch {
	case errors.Is(err, fsm.ErrRedacted) && s.Reader.LostBy(&record) != 0:
		out.Unseen = "the event is lost"
		return nil, nil
	case errors.Is(err, fsm.ErrRedacted) && s.Reader.Expired(&record):
		out.Unseen = "the event has expired"
		return nil, nil
	case errors.Is(err, fsm.ErrRedacted):
		out.Unseen = "the event was redacted"
		return nil, nil
	case err != nil:
		return nil, err
	}
	entry, err := record.Decode()
	if err != nil {
		return nil, err
	}
	h := &entry.Header
	out.Event = api.EventToProto(&p.Event)
	out.Epoch = h.Epoch
	if len(out.GetRequest().GetIncludes()) == 0 { // otherwise, the title names the roles
		out.Request.Title = titleOf(&p)
	}
	out.Request.OpenedUnixNano = h.Time
	out.Request.Summary = describe.Summary(&p.Event)
	if amendment, ok := describe.Amendment(p.Workspace, p.Kind, p.Payload); ok {
		out.Policy = []byte(amendment.Policy)
	}
	read := entry.Beside // the payload that conditions have read
	if permit, ok := describe.Payload[catalog.GovernancePermit](p.Kind, p.Payload); ok {
		read = &chain.Envelope{Payload: []byte(permit.Data)}
	}
	linked, err := requested.Call(ctx)
	if err != nil {
		return nil, err
	}
	if linked != nil {
		e, err := linked.Decode()
		if err != nil {
			return nil, err
		}
		call = &e
		read = e.Envelope
		out.Call = &exonodev1.CallArguments{Sequence: e.Header.Sequence, Redacted: read == nil, Session: describe.Session(&e.Header)}
		out.Call.Expired = read == nil && s.Reader.Expired(linked)
		out.Call.Lost = s.Reader.LostBy(linked)
		out.Request.Summary = s.Reader.CallSummary(call)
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
	return call, err
}

// policies keeps the policies of earlier verdicts during one call, ready for evaluation, by their hashes.
type policies map[chain.Hash]gates.State

// findings describes the items of the protect list that held or denied the event of an entry. read is the payload that
// their conditions have read, or nil if it is redacted.
func (s *Service) findings(ctx context.Context, known policies, of visibility.Item, e *chain.Entry, read *chain.Envelope) (list, conditions []string, err error) {
	v := e.Header.Verdict
	if v == nil || !s.Reader.MayQuotePolicy(ctx, of) {
		return nil, nil, nil
	}
	state, ok := known[v.PolicyHash]
	if now := s.Reader.View().Gates(); now.PolicyHash() == v.PolicyHash {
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
