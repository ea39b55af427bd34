package client

import (
	"context"
	"errors"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Scrub asks a node to check all its files, and to repair any damage. nodeID and the requirements are
// as for Debug. It doesn't wait, and returns the node's state just before the request.
//
// ClusterStatus shows the progress. The scrub is complete once the member's Storage.ScrubbedSince(before.At)
// is true. To repair itself, a node may restart, or join again under a new ID.
func (c *Client) Scrub(ctx context.Context, nodeID string) (before *api.StorageStatus, err error) {
	res, err := invoke(ctx, c.Reader, once, (*services).Scrub, &exonodev1.ScrubRequest{NodeId: nodeID})
	if err == nil && res.GetStorage() == nil {
		err = errors.New("the response to Scrub lacks the node's state")
	}
	return api.StorageFromProto(res.GetStorage()), err
}
