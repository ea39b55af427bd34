package govern

import (
	"context"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// splitCounts returns the change in counting that an amendment would bring, or nil. Only a node knows how the policy in
// force counts.
func splitCounts(ctx context.Context, c *client.Client, next *gates.Policy) []policyfile.Difference {
	change := policyfile.SplitCounts(next)
	if change == nil {
		return nil
	}
	splits, err := c.SplitsCounts(ctx, string(next.Encode()))
	switch {
	case splits:
		return change
	case err == nil:
		return nil
	}
	change[0].From = "unknown (" + err.Error() + ")"
	return change
}
