package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
)

func TestChainClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		at := func(size uint64, after time.Duration) chain.Head {
			return chain.Head{Size: size, Time: began.Add(after).UnixNano()}
		}
		c := newChainClock(at(5, -time.Hour), began) // it was down for an hour
		for i, step := range []struct {
			applied chain.Head
			wait    time.Duration
			want    time.Duration // after it began
		}{
			{at(5, -time.Hour), time.Second, time.Second},         // raft commits more than entries
			{at(7, -time.Minute), time.Second, -59 * time.Second}, // it catches up
			{at(8, 2*time.Second), time.Hour, time.Hour + 2*time.Second},
			{at(8, 2*time.Second), time.Hour, 2*time.Hour + 2*time.Second}, // nothing happens for hours
		} {
			c.set(step.applied)
			time.Sleep(step.wait)
			if got := c.Now().Sub(began); got != step.want {
				t.Errorf("step %d: %v, want %v", i, got, step.want)
			}
		}
	})
}
