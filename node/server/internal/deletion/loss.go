package deletion

import (
	"context"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server/internal/query"
)

// RecordLoss implements exonodev1connect.RedactionServiceHandler.
func (s *Service) RecordLoss(ctx context.Context, req *exonodev1.RecordLossRequest) (*exonodev1.RecordLossResponse, error) {
	if err := query.RequiredReason(req.GetReason()); err != nil {
		return nil, err
	}
	var ranges chain.Losses
	for _, r := range req.GetRanges() {
		ranges = append(ranges, chain.Loss{First: r.GetFirst(), Last: r.GetLast(), Headers: r.GetHeaders()})
	}
	seq, err := s.Losses.RecordLoss(ctx, s.Reader.Caller(ctx), ranges, req.GetReason())
	return &exonodev1.RecordLossResponse{Sequence: seq}, err
}
