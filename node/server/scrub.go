package server

import (
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
)

// Scrubber starts scrubs, the background passes that check all files of a node. Config.Maintenance may
// implement it. It is safe for concurrent use, and needs no leader.
type Scrubber interface {
	// Scrub asks this node or another member for a scrub, and returns its state just before the request.
	Scrub(ctx context.Context, caller nodeapi.Caller, nodeID string) (*api.StorageStatus, error)
}

// Scrub implements exonodev1connect.ClusterServiceHandler.
func (s *service) Scrub(ctx context.Context, req *exonodev1.ScrubRequest) (*exonodev1.ScrubResponse, error) {
	scrubber, ok := s.cfg.Maintenance.(Scrubber)
	if !ok {
		return nil, &api.Error{Code: api.Unimplemented, Message: "this server is not a node"}
	}
	before, err := scrubber.Scrub(ctx, callerOf(ctx), req.GetNodeId())
	return &exonodev1.ScrubResponse{Storage: api.StorageToProto(before)}, err
}
