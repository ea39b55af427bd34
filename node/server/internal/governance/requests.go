package governance

import (
	"cmp"
	"context"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// ListRequests implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) ListRequests(ctx context.Context, req *exonodev1.ListRequestsRequest) (*exonodev1.ListRequestsResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	if req.GetOwnEnded() {
		return s.listOwnEnded(ctx)
	}
	summarise := s.Reader.Summariser(ctx, view)
	out := &exonodev1.ListRequestsResponse{Partial: !s.Reader.Visibility(ctx).Docket()}
	var unread error
	for _, r := range view.Gates().Requests() {
		shown, err := s.Reader.Shows(ctx, visibility.RequestItem(r), r.Sequence)
		unread = cmp.Or(unread, err)
		if shown {
			summary := summarise(r)
			named := *r
			named.Subject = cmp.Or(r.Subject, summary.Subject)
			request := s.requestFor(ctx, view.Gates(), &named)
			request.Summary = summary.Text
			out.Requests = append(out.Requests, request)
		}
	}
	return out, guarded.IfEnded(ctx, unread)
}

// The list of a caller's ended requests has at most maxEnded, which it has made within endedFor.
const (
	maxEnded = 100
	endedFor = 90 * 24 * time.Hour
)

func (s *Service) listOwnEnded(ctx context.Context) (*exonodev1.ListRequestsResponse, error) {
	all, err := s.Reader.OwnEnded(ctx, s.Reader.Now().Add(-endedFor), maxEnded)
	out := new(exonodev1.ListRequestsResponse)
	for i := range all {
		out.Ended = append(out.Ended, endingOf(&all[i]))
	}
	return out, err
}

// GetRequest implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) GetRequest(ctx context.Context, req *exonodev1.GetRequestRequest) (*exonodev1.GetRequestResponse, error) {
	view, r, err := s.Reader.Waiting(ctx, req.GetSequence(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	request, err := s.requestWithReasons(ctx, view.Gates(), r)
	if err != nil {
		return nil, err
	}
	branch, _ := view.Gates().BranchFor(r, s.Reader.Caller(ctx).Principal) // "" if the caller may not decide
	return &exonodev1.GetRequestResponse{
		Request: request, Branch: string(branch),
		ApproveMessage: string(view.DecisionMessage(r, gates.Approve)), RejectMessage: string(view.DecisionMessage(r, gates.Reject)),
	}, nil
}

// requestWithReasons is like requestFor, and adds the reasons of the approvals.
func (s *Service) requestWithReasons(ctx context.Context, state gates.State, r *gates.Request) (*exonodev1.Request, error) {
	out := s.requestFor(ctx, state, r)
	reasons, err := s.Reader.ApprovalReasons(ctx, r)
	if err != nil {
		return nil, err
	}
	for i, reason := range reasons {
		out.Approvals[i].Reason = reason
	}
	return out, nil
}

// GetRequested implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) GetRequested(ctx context.Context, req *exonodev1.GetRequestedRequest) (*exonodev1.GetRequestedResponse, error) {
	_, r, err := s.Reader.Waiting(ctx, req.GetSequence(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	requested, err := s.Reader.RequestEntry(ctx, r)
	if err != nil {
		return nil, err
	}
	record := requested.Record()
	entry, err := s.Reader.EntryOf(record, exonodev1.EntryForm_ENTRY_FORM_RAW)
	out := &exonodev1.GetRequestedResponse{Entry: entry}
	_, unread := fsm.Requested(&record)
	if err != nil || unread != nil { // the caller finds that error in the entry
		return out, err
	}
	call, err := requested.Call(ctx)
	if call != nil {
		out.Call, err = s.Reader.EntryOf(*call, exonodev1.EntryForm_ENTRY_FORM_RAW)
	}
	return out, err
}

// tooLate returns the error of EndedError if a node refused an action because its request has ended. Other
// refusals lose their details, such as the requester and the missing teams, if the caller may not see the request.
func (s *Service) tooLate(ctx context.Context, request uint64, err error) error {
	if api.CodeOf(err) == api.NotFound {
		return s.Reader.EndedError(ctx, request)
	}
	if r, ok := s.Reader.View().Gates().Request(request); err == nil || ok && s.Reader.Visibility(ctx).Sees(visibility.RequestItem(&r)) {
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

// Decide implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) Decide(ctx context.Context, req *exonodev1.DecideRequest) (*exonodev1.DecideResponse, error) {
	if !req.GetApprove() && req.GetReason() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "reason", Message: "reason is required to reject a request"}
	}
	reason := s.reasonToRecord(ctx, req.GetSequence(), req.GetReason())
	seq, decided, err := s.Node.Decide(ctx, s.Reader.Caller(ctx), nodeapi.Decision{
		Request: req.GetSequence(), Approve: req.GetApprove(), Reason: reason,
		Branch: req.GetBranch(), KeyID: req.GetKeyId(), Signature: req.GetSignature(), Message: req.GetMessage(),
	})
	return &exonodev1.DecideResponse{Sequence: seq, Decided: decided}, s.tooLate(ctx, req.GetSequence(), err)
}

// Withdraw implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) Withdraw(ctx context.Context, req *exonodev1.WithdrawRequest) (*exonodev1.WithdrawResponse, error) {
	reason := s.reasonToRecord(ctx, req.GetSequence(), req.GetReason())
	seq, err := s.Node.Withdraw(ctx, s.Reader.Caller(ctx), req.GetSequence(), reason)
	return &exonodev1.WithdrawResponse{Sequence: seq}, s.tooLate(ctx, req.GetSequence(), err)
}

// Veto implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) Veto(ctx context.Context, req *exonodev1.VetoRequest) (*exonodev1.VetoResponse, error) {
	if req.GetReason() == "" {
		return nil, &api.Error{Code: api.BadField, Field: "reason", Message: "reason is required"}
	}
	reason := s.reasonToRecord(ctx, req.GetSequence(), req.GetReason())
	seq, confirmed, err := s.Node.Veto(ctx, s.Reader.Caller(ctx), req.GetSequence(), reason)
	return &exonodev1.VetoResponse{Sequence: seq, Confirmed: confirmed}, s.tooLate(ctx, req.GetSequence(), err)
}
