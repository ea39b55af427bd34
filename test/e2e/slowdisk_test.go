package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/faults"
	"github.com/exonode/exonode/internal/helpers/wait"
)

// TestSlowLeaderDisk compares the throughput before, and 15 s after, the leader's disk becomes 100 ms
// slower. It needs an otherwise idle machine.
func TestSlowLeaderDisk(t *testing.T) {
	long(t)
	for name, stores := range map[string][]faults.Store{"disk": nil, "log": {faults.RaftLog}, "ledger": {faults.Ledger}} {
		for _, writers := range []int{1, 256} {
			t.Run(fmt.Sprintf("%s-%d", name, writers), func(t *testing.T) {
				c := startCluster(t, lab.Config{Chaos: true})
				slow := c.leader()
				// The writers avoid the slow node.
				cl := c.newClient(c.index(slow) + 1)
				ctx, cancel := context.WithCancel(c.ctx)
				var wg sync.WaitGroup
				defer wg.Wait()
				defer cancel()
				var acked atomic.Int64
				for w := range writers {
					wg.Go(func() {
						for k := 0; ctx.Err() == nil; k++ {
							if _, err := cl.Append(ctx, testEvent(fmt.Sprint("w", w), k)); err != nil && ctx.Err() == nil {
								t.Error(err)
								return
							}
							acked.Add(1)
						}
					})
				}
				rate := func(over time.Duration) float64 {
					from, began := acked.Load(), time.Now()
					wait.For(ctx, over)
					return float64(acked.Load()-from) / time.Since(began).Seconds()
				}
				rate(2 * time.Second) // warm up
				before := rate(4 * time.Second)
				c.setDisk(slow, faults.Disk{Slow: faults.Duration(100 * time.Millisecond), Stores: stores})
				defer c.setDisk(slow, faults.Disk{})
				during := rate(10 * time.Second)
				if c.leader() == slow {
					t.Error("the slow node still leads after 10 s")
				}
				rate(5 * time.Second)
				after := rate(4 * time.Second)
				t.Logf("events/s: %.0f before, %.0f in the first 10 s, %.0f after 15 s (%.0f%%)", before, during, after, 100*after/before)
				if after < 0.8*before {
					t.Error("the throughput is not back at 80%")
				}
			})
		}
	}
}

func (c *cluster) setDisk(name string, disk faults.Disk) {
	c.t.Helper()
	node, err := c.Node(name)
	must(c.t, err)
	plan, err := json.Marshal(faults.Plan{Disk: disk})
	must(c.t, err)
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPut, "http://"+node.Chaos+"/plan", bytes.NewReader(plan))
	must(c.t, err)
	res, err := http.DefaultClient.Do(req)
	must(c.t, err)
	must(c.t, res.Body.Close())
	if res.StatusCode != http.StatusNoContent {
		c.t.Fatalf("set the faults of %s: %s", name, res.Status)
	}
}
