package govern

import (
	"context"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// warnOfGaps warns if the cluster couldn't keep what a new policy says about rotations and promotions.
func warnOfGaps(ctx context.Context, pr *cli.Printer, c *client.Client, next *gates.Policy) {
	names := operations.Selected(next)
	if names == nil {
		return
	}
	s, err := sketch(ctx, c, names[0])
	if err != nil {
		return // the status reports the same later
	}
	for _, gap := range operations.RequesterGaps(s.Under(next)) {
		pr.Note("warning: under the new policy, %s. Grant it before you amend. %s", gap.Problem, gap.Remedy)
	}
}
