package govern

import (
	"context"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// enforcementDoubt says why rotations and promotions may not wait for approval. It is "" if every member enforces that.
func enforcementDoubt(ctx context.Context, c *client.Client) string {
	status, answer, err := c.ClusterAnswer(ctx)
	switch {
	case err != nil:
		return "not known to be enforced, since the status is unavailable: " + err.Error()
	case answer.GetUpkeep().GetEnforcement() == nil: // as for a caller with limited roles
		return "not known to be enforced: the node at " + status.Address + " doesn't say so"
	}
	return answer.GetUpkeep().GetEnforcement().GetDoubt()
}

// warnOfGaps warns if the cluster couldn't keep what a new policy says about rotations and promotions.
func warnOfGaps(ctx context.Context, pr *cli.Printer, c *client.Client, next *gates.Policy) {
	names := operations.Selected(next)
	if names == nil {
		return
	}
	doubt := enforcementDoubt(ctx, c)
	for _, name := range names {
		if doubt != "" {
			pr.Note("warning: the item for %s is %s", name, doubt)
		}
	}
	s, err := sketch(ctx, c, names[0])
	if err != nil {
		return // the status reports the same later
	}
	for _, gap := range operations.RequesterGaps(s.Under(next)) {
		pr.Note("warning: under the new policy, %s. Grant it before you amend. %s", gap.Problem, gap.Remedy)
	}
}
