package sqlbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowWorkPassesInTheEnd has work that ignores its context, as some drivers do. test/sqlbox has the real databases.
func TestSlowWorkPassesInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := database{timeout: time.Second, slow: new(sync.Map)}
		slow := func(context.Context) (bool, error) {
			select {
			case <-time.After(3 * time.Second):
			case <-t.Context().Done():
			}
			return true, nil
		}
		var waits []time.Duration
		for _, want := range []error{errSilent, errSilent, nil, errSilent} {
			began := time.Now()
			if _, err := within(t.Context(), d, "slow", slow); !errors.Is(err, want) {
				t.Errorf("attempt %d: %v, want %v", len(waits)+1, err, want)
			}
			waits = append(waits, time.Since(began))
		}
		if want := []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, time.Second}; !slices.Equal(waits, want) {
			t.Errorf("the attempts took %v, want %v", waits, want)
		}
	})
}
