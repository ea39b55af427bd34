package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/exonode/exonode/api"
)

// Hooks returns the webhooks that the responding node receives. It requires the operator role, but no quorum.
func (c *Client) Hooks(ctx context.Context) (api.HookList, error) {
	return try(ctx, c.Reader, repeatable, func(ctx context.Context, ep *endpoint) (list api.HookList, err error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, ep.base+"/v1/hooks", nil)
		if err != nil {
			return list, err
		}
		if err := c.authorizeRequest(req); err != nil {
			return list, err
		}
		res, err := c.http.Do(req)
		if err != nil {
			return list, err
		}
		defer res.Body.Close()
		b, err := io.ReadAll(io.LimitReader(res.Body, maxMaintenance))
		if err != nil {
			return list, err
		}
		if res.StatusCode != http.StatusOK {
			return list, refusal(res, b)
		}
		err = json.Unmarshal(b, &list)
		return list, err
	})
}
