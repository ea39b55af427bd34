package cli

import (
	"context"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

// ErasesNames reports whether the policy in force is known to make actors and subjects erasable.
func ErasesNames(ctx context.Context, c client.Reader) bool {
	inForce, err := c.Policy(ctx)
	if err != nil {
		return false
	}
	policy, err := gates.DecodePolicy([]byte(inForce.Document))
	return err == nil && policy.ErasableNames
}
