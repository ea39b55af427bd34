//level:full

package wait

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
)

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestGrowth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGrowth(3)
		if !closed(g.Beyond(2)) {
			t.Error("there are more than 2 of 3")
		}
		next := g.Beyond(3)
		var wg sync.WaitGroup
		var reached [6]bool // by size; read only while all goroutines wait
		for size := range uint64(6) {
			wg.Go(func() {
				if err := g.Await(t.Context(), size); err != nil {
					t.Error(err)
				}
				reached[size] = true
			})
		}
		synctest.Wait()
		if reached != [6]bool{true, true, true, true} {
			t.Errorf("with 3 entries, reached are %v", reached)
		}
		g.Set(2) // a replayed batch
		if closed(next) {
			t.Error("told of growth without any")
		}
		g.Set(4)
		synctest.Wait()
		if !closed(next) || reached != [6]bool{true, true, true, true, true} {
			t.Errorf("with 4 entries, reached are %v", reached)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := g.Await(ctx, 9); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		g.Set(5)
		wg.Wait()
	})
}

// TestGrowthKnowsItsReaders matters because a follower only applies at once while a reader waits.
func TestGrowthKnowsItsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGrowth(3)
		ctx, cancel := context.WithCancel(t.Context())
		for _, size := range []uint64{4, 9} {
			go g.Await(ctx, size) //nolint:errcheck // TestGrowth checks it
		}
		for i, step := range []func(){func() {}, func() { g.Set(4) }, cancel} {
			step()
			synctest.Wait()
			if g.Awaited() != (i < 2) {
				t.Errorf("after step %d: awaited is %t", i, g.Awaited())
			}
		}
	})
}
