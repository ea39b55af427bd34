package client

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
)

// PreviewDeletion says what an amendment, the release of a hold, a recorded loss or resuming expiry would delete. It changes
// nothing. The caller must have the role for that change, be able to decide its request, or be able to read all entries.
//
// The node passes over its whole index, as it does for Retention. Give the context a deadline that allows for that.
func (c *Client) PreviewDeletion(ctx context.Context, r api.DeletionRequest) (api.Deletion, error) {
	return postAs[api.Deletion](ctx, c, lengthy, api.DeletionPreviewPath, func(context.Context) any { return r })
}

// Retention returns the retention periods in force, with what expires next.
func (c *Client) Retention(ctx context.Context) (api.Retention, error) {
	return postAs[api.Retention](ctx, c, lengthy, api.RetentionPath, nil)
}

// EntryRetention says which legal holds cover an entry, and when its payload expires.
func (c *Client) EntryRetention(ctx context.Context, sequence uint64) (api.EntryRetention, error) {
	return postAs[api.EntryRetention](ctx, c, lengthy, fmt.Sprintf("/v1/entries/%d/retention", sequence), nil)
}
