package server

import (
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/server/internal/query"
)

// ResumeExpiry implements exonodev1connect.RedactionServiceHandler.
func (s *service) ResumeExpiry(ctx context.Context, req *exonodev1.ResumeExpiryRequest) (*exonodev1.ResumeExpiryResponse, error) {
	if err := query.RequiredReason(req.GetReason()); err != nil {
		return nil, err
	}
	if _, err := s.node.Await(ctx, Consistency{Level: Linearizable}); err != nil {
		return nil, err
	}
	jump, paused := s.node.View().Gates().Jump()
	if !paused {
		return nil, notPaused()
	}
	seq, err := s.seal(ctx, catalog.ChainExpireResume{JumpSeq: int64(jump.Sequence), Reason: req.GetReason()})
	return &exonodev1.ResumeExpiryResponse{Sequence: seq}, err
}

func notPaused() error {
	return &api.Error{Code: api.Precondition, Message: "expiry is not paused", Hint: "do nothing: `exonode status` reports when it is"}
}
