package governance

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// Time limits of the reviews of emergencies.
const (
	defaultReview = 3 * 24 * time.Hour
	maxReview     = 30 * 24 * time.Hour
)

// DeclareEmergency implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) DeclareEmergency(ctx context.Context, req *exonodev1.DeclareEmergencyRequest) (*exonodev1.DeclareEmergencyResponse, error) {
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
	seq, id, err := s.Node.DeclareEmergency(ctx, s.Reader.Caller(ctx), nodeapi.Emergency{Event: event, Reason: req.GetReason(), Review: review})
	return &exonodev1.DeclareEmergencyResponse{Sequence: seq, ReviewId: id}, err
}

// ListReviews implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) ListReviews(ctx context.Context, req *exonodev1.ListReviewsRequest) (*exonodev1.ListReviewsResponse, error) {
	view, err := s.view(ctx, req.GetConsistency())
	if err != nil {
		return nil, err
	}
	out := &exonodev1.ListReviewsResponse{Partial: !s.Reader.Visibility(ctx).Docket()}
	for _, r := range view.Gates().Reviews() {
		shown, err := s.Reader.ShowsReview(ctx, r)
		if err != nil {
			return nil, err
		}
		if !shown {
			continue
		}
		out.Reviews = append(out.Reviews, &exonodev1.Review{
			ReviewId: r.ID, Sequence: r.Sequence, Principal: r.Principal, Operation: r.Operation, DeadlineUnixNano: r.Deadline, Overdue: r.Overdue,
		})
	}
	return out, nil
}

// CloseReview implements exonodev1connect.GovernanceServiceHandler.
func (s *Service) CloseReview(ctx context.Context, req *exonodev1.CloseReviewRequest) (*exonodev1.CloseReviewResponse, error) {
	if err := cmp.Or(query.Required("review_id", req.GetReviewId(), ""), query.Required("verdict", req.GetVerdict(), "")); err != nil {
		return nil, err
	}
	seq, err := s.Node.CloseReview(ctx, s.Reader.Caller(ctx), req.GetReviewId(), req.GetVerdict(), req.GetReason())
	return &exonodev1.CloseReviewResponse{Sequence: seq}, err
}
