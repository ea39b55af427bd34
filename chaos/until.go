package chaos

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/internal/timing/wait"
)

// until calls so until it returns true or ctx ends. In that case, its error says what stood in the way.
func until(ctx context.Context, so func() (bool, error)) error {
	var why error
	for {
		ok, err := so()
		if ok {
			return nil
		}
		why = obstacle(ctx, why, err)
		if !wait.For(ctx, changeEvery) {
			return errors.Join(ctx.Err(), why)
		}
	}
}

// obstacle says why a wait hasn't ended, given the errors of its last two attempts. Once ctx has ended, the latest
// may have failed for that reason alone, so it must not hide the previous one.
func obstacle(ctx context.Context, previous, latest error) error {
	if ctx.Err() == nil || previous == nil || latest == nil {
		return latest
	}
	return fmt.Errorf("%w; the time ran out during the next attempt (%w)", previous, latest)
}
