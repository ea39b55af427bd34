package client

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
)

// PreviewErasure says what Erase would do, and changes nothing. api.Selection turns a filter into a selection.
//
// It reads every entry concerned, as do Erase and Erasure. Give the context a deadline that allows for that.
func (c *Client) PreviewErasure(ctx context.Context, r api.ErasureRequest) (api.Erasure, error) {
	if err := c.narrowing.erasure(&r); err != nil {
		return api.Erasure{}, err
	}
	return postAs[api.Erasure](ctx, c, lengthy, api.ErasurePreviewPath, func(context.Context) any { return r })
}

// Erase permanently deletes the payloads of a selection or a list of entries, with all their copies in requests and calls.
// It needs rules version 6, the operator role, and the right to read every entry that a selection could match.
//
// The cluster does the work by itself. If that needs approval, the error has the code api.Escalated, and names the one
// request. Follow the erasure with Erasure, and the deletion of the bytes with Purged. A repeated call opens no second
// request for the same entries.
func (c *Client) Erase(ctx context.Context, r api.ErasureRequest) (api.Erasure, error) {
	if err := c.narrowing.erasure(&r); err != nil {
		return api.Erasure{}, err
	}
	return postAs[api.Erasure](ctx, c, lengthy, api.ErasuresPath, func(context.Context) any { return r })
}

// Erasure reports on an erasure, given its sequence or that of its request. While the erasure is running, the node
// waits up to two seconds for its end.
func (c *Client) Erasure(ctx context.Context, sequence uint64) (api.Erasure, error) {
	return postAs[api.Erasure](ctx, c, lengthy, fmt.Sprintf("%s/%d", api.ErasuresPath, sequence), nil)
}

// ErasureConfirmation returns a printable page for the person who asked for an erasure. It names no person, hold or machine.
func (c *Client) ErasureConfirmation(ctx context.Context, number uint64) (api.ErasureConfirmation, error) {
	return postAs[api.ErasureConfirmation](ctx, c, lengthy, fmt.Sprintf("%s/%d/confirmation", api.ErasuresPath, number), nil)
}
