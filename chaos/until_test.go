package chaos

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadlineHidesNoObstacle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		overcome := errors.New("no leader")
		lasting := errors.New("the repair is not complete")
		cutShort := errors.New("no address answered")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		attempts := 0
		err := until(ctx, func() (bool, error) {
			attempts++
			switch attempts {
			case 1:
				return false, overcome
			case 2:
				return false, lasting
			}
			<-ctx.Done()
			return false, cutShort
		})
		if errors.Is(err, overcome) || !errors.Is(err, lasting) || !errors.Is(err, cutShort) {
			t.Errorf("got %q, want only the errors of the last two attempts", err)
		}
	})
}
