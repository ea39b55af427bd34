package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogtiles"
)

// maxTile limits the size of a tile: a bundle of the largest headers.
const maxTile = chain.TileWidth << 16

// Tile returns a tile's hashes or a bundle's bytes, as a node serves them (c2sp.org/tlog-tiles).
// The result has exactly the tile's width. If a node's tree is too small, Tile asks the next node.
// It doesn't verify the contents: use a checkpoint.
func (r Reader) Tile(ctx context.Context, tile tlogtiles.Tile) ([]byte, error) {
	return try(ctx, r, repeatable, func(ctx context.Context, ep *endpoint) ([]byte, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, ep.base+"/"+tile.Path(), nil)
		if err != nil {
			return nil, err
		}
		// As with calls, compression costs a node more than the network does.
		req.Header.Set("Accept-Encoding", "identity")
		if err := r.c.authorizeRequest(req); err != nil {
			return nil, err
		}
		res, err := r.c.http.Do(req)
		if err != nil {
			return nil, err
		}
		defer res.Body.Close()
		b, err := io.ReadAll(io.LimitReader(res.Body, maxTile+1))
		switch {
		case err != nil:
			return nil, err
		case res.StatusCode == http.StatusNotFound:
			return nil, &api.Error{
				Code: api.BehindSession, Message: fmt.Sprintf("%s does not have %s", ep.address, tile.Path()),
				Hint: "run `exonode status` to see if the node lags; otherwise check that the address is a node's",
			}
		case res.StatusCode != http.StatusOK:
			return nil, refusal(res, b)
		case !tile.Entries && len(b) != tile.Width*len(chain.Hash{}), len(b) > maxTile:
			return nil, &VerifyError{ep.address, tile.Index * chain.TileWidth, fmt.Sprintf("%s has %d bytes", tile.Path(), len(b))}
		}
		return b, nil
	})
}

// refusal returns the error in a node's HTTP response.
func refusal(res *http.Response, body []byte) error {
	var e api.ErrorJSON
	if json.Unmarshal(body, &e) != nil || e.Code == "" {
		return fmt.Errorf("%s: %s", res.Request.URL, res.Status)
	}
	out := &api.Error{
		Code:             e.Code,
		Reason:           e.Reason,
		Message:          e.Message,
		Hint:             e.Hint,
		Field:            e.Field,
		RetryAfterMillis: e.RetryAfterMillis,
		PayloadLimit:     e.PayloadLimit,
	}
	if e.Sequence != nil {
		out.Sequence = *e.Sequence
		out.HasSequence = true
	}
	return out
}
