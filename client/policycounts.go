package client

import (
	"context"
	"encoding/json"
	"slices"
)

// SplitsCounts reports whether an amendment would make rules start to count each workspace's events apart. document is
// the new policy in its canonical form.
func (c *Client) SplitsCounts(ctx context.Context, document string) (bool, error) {
	type difference struct{ Path string }
	type checked struct{ Differences []difference }
	answer, err := postAs[checked](ctx, c, lengthy, "/v1/policy/check?canonical", func(context.Context) any { return json.RawMessage(document) })
	return slices.Contains(answer.Differences, difference{"counts"}), err
}
