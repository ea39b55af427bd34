package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// view returns the node's view, once it has a consistency.
func (s *service) view(ctx context.Context, c *exonodev1.Consistency) (*fsm.View, error) {
	_, err := s.node.AwaitConsistency(ctx, c)
	return s.node.View(), err
}

// ListRequests implements exonodev1connect.GovernanceServiceHandler.
func (s *service) ListRequests(ctx context.Context, req *exonodev1.ListRequestsRequest) (*exonodev1.ListRequestsResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	summarise := s.summariser(ctx, view)
	out := &exonodev1.ListRequestsResponse{Partial: !s.node.Visibility(ctx).Docket()}
	var unread error
	for _, r := range view.Gates().Requests() {
		shown, err := s.node.Shows(ctx, visibility.RequestItem(r), r.Sequence)
		unread = cmp.Or(unread, err)
		if shown {
			summary := summarise(r)
			named := *r
			named.Subject = cmp.Or(r.Subject, summary.subject)
			request := s.requestFor(ctx, view.Gates(), &named)
			request.Summary = summary.text
			out.Requests = append(out.Requests, request)
		}
	}
	return out, guarded.IfEnded(ctx, unread)
}

// GetRequest implements exonodev1connect.GovernanceServiceHandler.
func (s *service) GetRequest(ctx context.Context, req *exonodev1.GetRequestRequest) (*exonodev1.GetRequestResponse, error) {
	view, r, err := s.node.Waiting(ctx, req.GetSequence(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	request, err := s.withReasons(ctx, s.requestFor(ctx, view.Gates(), r))
	if err != nil {
		return nil, err
	}
	branch, _ := view.Gates().BranchFor(r, callerOf(ctx).Principal) // "" if the caller may not decide
	return &exonodev1.GetRequestResponse{
		Request: request, Branch: string(branch),
		ApproveMessage: string(view.DecisionMessage(r, gates.Approve)), RejectMessage: string(view.DecisionMessage(r, gates.Reject)),
	}, nil
}

// withReasons adds the reasons of a request's approvals.
func (s *service) withReasons(ctx context.Context, r *exonodev1.Request) (_ *exonodev1.Request, err error) {
	for _, a := range r.GetApprovals() {
		if a.Reason, err = s.reasonOf(ctx, a.GetSequence()); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// reasonOf returns the reason in an approval's entry. Callers who see a request may know it, even if they
// can't read the entry.
func (s *service) reasonOf(ctx context.Context, approval uint64) (string, error) {
	record, err := s.node.Node.Record(ctx, approval)
	if err != nil {
		return "", err
	}
	envelope, err := chain.DecodeEnvelope(record.Envelope) // acts are never redacted
	if err != nil {
		return "", err
	}
	var decision struct{ Reason string }
	err = json.Unmarshal(envelope.Payload, &decision)
	return decision.Reason, err
}

// GetRequested implements exonodev1connect.GovernanceServiceHandler.
func (s *service) GetRequested(ctx context.Context, req *exonodev1.GetRequestedRequest) (*exonodev1.GetRequestedResponse, error) {
	_, r, err := s.node.Waiting(ctx, req.GetSequence(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	record, err := s.node.requested(ctx, r)
	if err != nil {
		return nil, err
	}
	entry, err := s.node.EntryOf(record, exonodev1.EntryForm_ENTRY_FORM_RAW)
	out := &exonodev1.GetRequestedResponse{Entry: entry}
	p, unread := fsm.Requested(&record)
	if err != nil || unread != nil { // the caller finds that error in the entry
		return out, err
	}
	call, err := s.node.callOf(ctx, &p.Event, p.Principal)
	if call != nil {
		out.Call, err = s.node.EntryOf(*call, exonodev1.EntryForm_ENTRY_FORM_RAW)
	}
	return out, err
}

// tooLate returns the error of EndedError if a node refused an action because its request has ended. Other
// refusals lose their details, such as the requester and the missing teams, if the caller may not see the request.
func (s *service) tooLate(ctx context.Context, request uint64, err error) error {
	if api.CodeOf(err) == api.NotFound {
		return s.node.EndedError(ctx, request)
	}
	if r, ok := s.node.View().Gates().Request(request); err == nil || ok && s.node.Visibility(ctx).Sees(visibility.RequestItem(&r)) {
		return err
	}
	cause := map[api.Reason]error{api.NotApprover: gates.ErrNotApprover, api.NotRequester: gates.ErrNotRequester}[api.ReasonOf(err)]
	if cause == nil {
		return err
	}
	e := *api.AsError(err)
	e.Message = cause.Error()
	e.Hint = "check the request's number; `exonode principal show` lists your roles"
	return &e
}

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

// Decide implements exonodev1connect.GovernanceServiceHandler.
func (s *service) Decide(ctx context.Context, req *exonodev1.DecideRequest) (*exonodev1.DecideResponse, error) {
	if !req.GetApprove() && req.GetReason() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "reason", Message: "reason is required to reject a request"}
	}
	reason := s.reasonToRecord(ctx, req.GetSequence(), req.GetReason())
	seq, decided, err := s.node.Decide(ctx, callerOf(ctx), nodeapi.Decision{
		Request: req.GetSequence(), Approve: req.GetApprove(), Reason: reason,
		Branch: req.GetBranch(), KeyID: req.GetKeyId(), Signature: req.GetSignature(), Message: req.GetMessage(),
	})
	return &exonodev1.DecideResponse{Sequence: seq, Decided: decided}, s.tooLate(ctx, req.GetSequence(), err)
}

// Withdraw implements exonodev1connect.GovernanceServiceHandler.
func (s *service) Withdraw(ctx context.Context, req *exonodev1.WithdrawRequest) (*exonodev1.WithdrawResponse, error) {
	reason := s.reasonToRecord(ctx, req.GetSequence(), req.GetReason())
	seq, err := s.node.Withdraw(ctx, callerOf(ctx), req.GetSequence(), reason)
	return &exonodev1.WithdrawResponse{Sequence: seq}, s.tooLate(ctx, req.GetSequence(), err)
}

// Veto implements exonodev1connect.GovernanceServiceHandler.
func (s *service) Veto(ctx context.Context, req *exonodev1.VetoRequest) (*exonodev1.VetoResponse, error) {
	if req.GetReason() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "reason", Message: "reason is required"}
	}
	reason := s.reasonToRecord(ctx, req.GetSequence(), req.GetReason())
	seq, confirmed, err := s.node.Veto(ctx, callerOf(ctx), req.GetSequence(), reason)
	return &exonodev1.VetoResponse{Sequence: seq, Confirmed: confirmed}, s.tooLate(ctx, req.GetSequence(), err)
}

// Time limits of permits and reviews.
const (
	defaultPermit = time.Hour
	maxPermit     = 7 * 24 * time.Hour
	defaultReview = 3 * 24 * time.Hour
	maxReview     = 30 * 24 * time.Hour
)

// maxCall is the maximum size of Authorization.Call, in bytes.
const maxCall = 128

// seconds returns a duration that is given in seconds. 0 selects the default.
func seconds(field string, n int64, otherwise, limit time.Duration) (time.Duration, error) {
	if n < 0 || n > int64(limit/time.Second) {
		return 0, &api.Error{Code: api.BadField, Field: field, Message: field + " is out of range", Hint: "use at most " + limit.String()}
	}
	return cmp.Or(time.Duration(n)*time.Second, otherwise), nil
}

// Authorize implements exonodev1connect.GovernanceServiceHandler.
func (s *service) Authorize(ctx context.Context, req *exonodev1.AuthorizeRequest) (*exonodev1.AuthorizeResponse, error) {
	ttl, err := seconds("ttl_seconds", req.GetTtlSeconds(), defaultPermit, maxPermit)
	if err != nil {
		return nil, err
	}
	a := nodeapi.Authorization{
		ID: req.GetId(), Workspace: cmp.Or(req.GetWorkspace(), api.DefaultWorkspace), Source: req.GetSource(), Kind: req.GetKind(), Subject: req.GetSubject(),
		ArgsHash: req.GetArgsHash(), Command: req.GetCommand(), Data: req.GetData(), Call: req.GetCall(), TTL: ttl,
	}
	if req.GetArguments() != "" {
		a.Arguments = []byte(req.GetArguments())
	}
	if a.Source == "" {
		return nil, &api.Error{Code: api.BadField, Field: "source", Message: "source is required", Hint: "use the source of the event that will report the operation"}
	}
	if err := checkCallSource(a.Workspace, a.Source); err != nil {
		return nil, err
	}
	if len(a.Call) > maxCall {
		return nil, &api.Error{Code: api.BadField, Field: "call", Message: fmt.Sprintf("call has %d bytes", len(a.Call)), Hint: fmt.Sprintf("use at most %d", maxCall)}
	}
	if want := catalog.ArgsHash(a.Command, a.Data); (len(a.Command) > 0 || a.Data != "") && a.ArgsHash != want {
		return nil, &api.Error{
			Code: api.BadField, Field: "args_hash", Message: "args_hash does not match command and data",
			Hint: "use " + want + ", so that the permit covers what approvers see",
		}
	}
	if a.Effect, err = api.EffectFromProto(req.GetEffect()); err != nil {
		return nil, err
	}
	permit, expires, err := s.node.Authorize(ctx, callerOf(ctx), a)
	return &exonodev1.AuthorizeResponse{Sequence: permit.Sequence, ExpiresUnixNano: expires, Verdict: api.VerdictToProto(permit.Verdict)}, err
}

// ListPermits implements exonodev1connect.GovernanceServiceHandler.
func (s *service) ListPermits(ctx context.Context, req *exonodev1.ListPermitsRequest) (*exonodev1.ListPermitsResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	out := &exonodev1.ListPermitsResponse{Partial: !s.node.Visibility(ctx).Docket()}
	now := s.node.Now().UnixNano()
	var unread error
	for _, p := range view.Gates().Permits() {
		if shown, err := s.node.Shows(ctx, visibility.PermitItem(p), p.Sequence); !shown {
			unread = cmp.Or(unread, err)
			continue
		}
		out.Permits = append(out.Permits, &exonodev1.Permit{
			Sequence: p.Sequence, Principal: p.Principal, Workspace: p.Workspace, Kind: p.Kind, Subject: p.Subject,
			ExpiresUnixNano: p.Expires, Dangling: p.Expires <= now, Emergency: p.Emergency,
		})
	}
	return out, guarded.IfEnded(ctx, unread)
}

// DeclareEmergency implements exonodev1connect.GovernanceServiceHandler.
func (s *service) DeclareEmergency(ctx context.Context, req *exonodev1.DeclareEmergencyRequest) (*exonodev1.DeclareEmergencyResponse, error) {
	if req.GetReason() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "reason", Message: "reason is required"}
	}
	review, err := seconds("review_seconds", req.GetReviewSeconds(), defaultReview, maxReview)
	if err != nil {
		return nil, err
	}
	event, err := api.EventFromProto(req.GetEvent())
	if err != nil {
		return nil, err
	}
	if event.Salt == nil {
		return nil, &api.Error{
			Code: api.BadField, Field: "salt", Message: "salt is required, because the emergency covers only this event, by its digest",
			Hint: fmt.Sprintf("use %d random bytes, and submit the event with the same salt", chain.SaltSize),
		}
	}
	seq, id, err := s.node.DeclareEmergency(ctx, callerOf(ctx), nodeapi.Emergency{Event: event, Reason: req.GetReason(), Review: review})
	return &exonodev1.DeclareEmergencyResponse{Sequence: seq, ReviewId: id}, err
}

// ListReviews implements exonodev1connect.GovernanceServiceHandler.
func (s *service) ListReviews(ctx context.Context, req *exonodev1.ListReviewsRequest) (*exonodev1.ListReviewsResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	out := &exonodev1.ListReviewsResponse{Partial: !s.node.Visibility(ctx).Docket()}
	for _, r := range view.Gates().Reviews() {
		record, err := s.node.Node.Record(ctx, r.Sequence) // only the entry names the workspace
		if err != nil {
			return nil, err
		}
		it, err := s.node.ItemOf(ctx, &record)
		if err != nil {
			return nil, err
		}
		it.Owner = r.Principal
		if shown, err := s.node.Shows(ctx, it, r.Sequence); err != nil {
			return nil, err
		} else if !shown {
			continue
		}
		out.Reviews = append(out.Reviews, &exonodev1.Review{
			ReviewId: r.ID, Sequence: r.Sequence, Principal: r.Principal, Operation: r.Operation, DeadlineUnixNano: r.Deadline, Overdue: r.Overdue,
		})
	}
	return out, nil
}

// CloseReview implements exonodev1connect.GovernanceServiceHandler.
func (s *service) CloseReview(ctx context.Context, req *exonodev1.CloseReviewRequest) (*exonodev1.CloseReviewResponse, error) {
	if err := cmp.Or(query.Required("review_id", req.GetReviewId(), ""), query.Required("verdict", req.GetVerdict(), "")); err != nil {
		return nil, err
	}
	seq, err := s.node.CloseReview(ctx, callerOf(ctx), req.GetReviewId(), req.GetVerdict(), req.GetReason())
	return &exonodev1.CloseReviewResponse{Sequence: seq}, err
}
