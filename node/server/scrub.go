package server

import (
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Scrub implements exonodev1connect.ClusterServiceHandler.
func (s *service) Scrub(ctx context.Context, req *exonodev1.ScrubRequest) (*exonodev1.ScrubResponse, error) {
	if s.cfg.Maintenance == nil {
		return nil, errNoMaintenance()
	}
	before, err := s.cfg.Maintenance.Scrub(ctx, callerOf(ctx), req.GetNodeId())
	return &exonodev1.ScrubResponse{Storage: api.StorageToProto(before)}, err
}
