package deletion

import (
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// ResumeExpiry implements exonodev1connect.RedactionServiceHandler.
func (s *Service) ResumeExpiry(ctx context.Context, req *exonodev1.ResumeExpiryRequest) (*exonodev1.ResumeExpiryResponse, error) {
	if err := query.RequiredReason(req.GetReason()); err != nil {
		return nil, err
	}
	if _, err := s.Reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return nil, err
	}
	jump, paused := s.Reader.View().Gates().Jump()
	if !paused {
		return nil, notPaused()
	}
	resume := catalog.ChainExpireResume{JumpSeq: int64(jump.Sequence), Reason: req.GetReason()}
	ack, err := s.Acts.Seal(ctx, s.Reader.Caller(ctx), nodeapi.Act{Payload: resume})
	return &exonodev1.ResumeExpiryResponse{Sequence: ack.Sequence}, err
}

func notPaused() error {
	return &api.Error{Code: api.Precondition, Message: "expiry is not paused", Hint: "do nothing: `exonode status` reports when it is"}
}
