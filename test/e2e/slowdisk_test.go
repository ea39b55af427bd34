package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/test/kit/level"
)

// TestSlowLeaderDisk compares the throughput before, and 15 s after, the leader's disk becomes 100 ms
// slower. It needs an otherwise idle machine.
func TestSlowLeaderDisk(t *testing.T) {
	level.Nightly(t, "slow-disk")
	for name, stores := range map[string][]faults.Store{"disk": nil, "log": {faults.RaftLog}, "ledger": {faults.Ledger}} {
		for _, writers := range []int{1, 256} {
			t.Run(fmt.Sprintf("%s-%d", name, writers), func(t *testing.T) { checkSlowLeaderDisk(t, stores, writers) })
		}
	}
}

func checkSlowLeaderDisk(t *testing.T, stores []faults.Store, writers int) {
	c := startCluster(t, lab.Config{Chaos: true})
	slow := c.leader()
	acked := c.writeAvoiding(slow, writers)

	// One writer's rate follows the machine's latency, which can drift by a quarter within seconds. So
	// its baseline is a healthy cluster that runs at the same time. Many writers leave no processor for one.
	baseline := elapsed()
	if writers == 1 {
		healthy := startCluster(t, lab.Config{Chaos: true})
		baseline = healthy.writeAvoiding(healthy.leader(), 1)
	}
	measure := func(over time.Duration) (perSecond, relative float64) {
		began := time.Now()
		ackedBefore := acked()
		baselineBefore := baseline()
		wait.For(c.ctx, over)
		events := acked() - ackedBefore
		progress := baseline() - baselineBefore
		if events == 0 || progress == 0 {
			t.Fatalf("in %v, the cluster took %.0f events, and the baseline advanced by %.0f", over, events, progress)
		}
		return events / time.Since(began).Seconds(), events / progress
	}

	wait.For(c.ctx, 2*time.Second) // warm up
	before, relativeBefore := measure(4 * time.Second)
	c.setDisk(slow, faults.Disk{Slow: faults.Duration(100 * time.Millisecond), Stores: stores})
	defer c.setDisk(slow, faults.Disk{})
	during, _ := measure(10 * time.Second)
	if c.leader() == slow {
		t.Error("the slow node still leads after 10 s")
	}
	wait.For(c.ctx, 5*time.Second)
	after, relativeAfter := measure(4 * time.Second)

	recovered := relativeAfter / relativeBefore
	t.Logf("events/s: %.0f before, %.0f in the first 10 s, %.0f after 15 s (%.0f%% against the baseline)", before, during, after, 100*recovered)
	if recovered < 0.8 {
		t.Error("the throughput is not back at 80%")
	}
}

// elapsed returns a function that counts the seconds since this call.
func elapsed() func() float64 {
	began := time.Now()
	return func() float64 { return time.Since(began).Seconds() }
}

// writeAvoiding starts writers that use another node than the given one, until the test ends. The
// returned function counts their acknowledged events.
func (c *cluster) writeAvoiding(name string, writers int) func() float64 {
	cl := c.newClient(c.index(name) + 1)
	var wg sync.WaitGroup
	c.t.Cleanup(wg.Wait) // the cluster's context ends before the cleanups run
	var acked atomic.Int64
	for w := range writers {
		wg.Go(func() {
			for k := 0; c.ctx.Err() == nil; k++ {
				if _, err := cl.Append(c.ctx, testEvent(fmt.Sprint("w", w), k)); err != nil && c.ctx.Err() == nil {
					c.t.Error(err)
					return
				}
				acked.Add(1)
			}
		})
	}
	return func() float64 { return float64(acked.Load()) }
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
