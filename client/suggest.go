package client

import (
	"context"
	"net/url"
)

// maxSuggestions is the most names that a node suggests.
const maxSuggestions = 50

// SuggestKinds returns kinds that begin with prefix, and of which the caller may read an entry. It returns at most 50,
// and sets more if it has reached that limit. The node searches only briefly, so a caller whose roles don't cover all
// entries may miss some kinds. It requires a role that reads entries.
func (c *Client) SuggestKinds(ctx context.Context, prefix string) (kinds []string, more bool, err error) {
	type answer struct {
		Names []string `json:"names"`
	}
	res, err := postAs[answer](ctx, c, repeatable, "/v1/names?of=kind&prefix="+url.QueryEscape(prefix), nil)
	return res.Names, len(res.Names) >= maxSuggestions, err
}
