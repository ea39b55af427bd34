package node_test

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/test/sim"
)

// cost is a node's work per event. The allocations include those of the test's HTTP client.
type cost struct{ allocations, bytes, syncs float64 }

func (c cost) String() string {
	return fmt.Sprintf("cost{allocations: %.1f, bytes: %.0f, syncs: %.4g}", c.allocations, c.bytes, c.syncs)
}

// near reports whether each figure is within 2% of the wanted one. A gain must be pinned too, or it could be lost unnoticed.
func (c cost) near(want cost) bool {
	near := func(got, want float64) bool { return math.Abs(got-want) <= 0.02*want }
	return near(c.allocations, want.allocations) && near(c.bytes, want.bytes) && near(c.syncs, want.syncs)
}

// TestCostPerEvent catches losses that would hide in a benchmark's noise. It counts the whole process's allocations, so it
// can't be parallel.
func TestCostPerEvent(t *testing.T) {
	// Each core has its own part of a sync.Pool, and garbage collections empty them.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, c := range []struct {
		name           string
		requests, size int
		want           cost
	}{
		{"single", 200, 1, cost{allocations: 320.4, bytes: 1594, syncs: 1.04}},
		{"batch", 20, 100, cost{allocations: 34.5, bytes: 1205, syncs: 0.014}},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				got := measureCost(t, c.requests, c.size)
				if instrumented() {
					got.allocations = c.want.allocations
				}
				if !got.near(c.want) {
					t.Errorf("the cost per event has changed; if that is intended, put the new figures into this test\n got %v\nwant %v", got, c.want)
				}
			})
		})
	}
}

// instrumented reports whether this build allocates differently from a release.
func instrumented() bool {
	info, ok := debug.ReadBuildInfo()
	race := ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	return race || testing.CoverMode() != ""
}

// measureCost posts requests with size events each to a new node.
func measureCost(t *sim.T, requests, size int) cost {
	var disk diskMeter
	host := t.AddCluster(1)[0]
	host.Config.Cluster = newCluster(t, gates.Production)
	host.Adapt = disk.attach
	t.Start(host)
	client := &http.Client{Transport: &http.Transport{DialContext: t.Dial}}
	defer client.CloseIdleConnections()
	all := make([]*http.Request, 2*requests)
	for i := range all {
		all[i] = spawnRequest(t, host.Config.API.Listen, i*size, size)
	}

	disk.bytes.Store(0)
	postInTurn(t, client, all[:requests]) // this half fills pools and caches, so only its bytes count
	disk.syncs.Store(0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	postInTurn(t, client, all[requests:])
	runtime.ReadMemStats(&after)
	syncs := disk.syncs.Load()
	host.Stop() // the ledger writes what it has buffered

	events := float64(requests * size)
	return cost{
		allocations: float64(after.Mallocs-before.Mallocs) / events,
		bytes:       float64(disk.bytes.Load()) / (2 * events),
		syncs:       float64(syncs) / events,
	}
}

// postInTurn lets the node become idle after each request, so that the scheduler doesn't decide which writes share a sync.
// It then waits for a checkpoint.
func postInTurn(t *sim.T, client *http.Client, requests []*http.Request) {
	for _, req := range requests {
		res, err := client.Do(req)
		t.Must(err)
		_, err = io.Copy(io.Discard, res.Body)
		t.Must(err)
		t.Must(res.Body.Close())
		if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusCreated {
			t.Fatal(res.Status)
		}
		wait.For(t.Context(), time.Millisecond)
	}
	wait.For(t.Context(), 2*time.Second)
}

// spawnRequest returns a request with gated events of 256 bytes, like those of exonode bench.
func spawnRequest(t *sim.T, addr string, first, size int) *http.Request {
	events := make([]string, size)
	for i := range events {
		events[i] = fmt.Sprintf(`{"specversion":"1.0","id":"%06d","source":"/cost","type":"agent.spawn",`+
			`"data":{"agent_id":"agent-1","pid":4711,"parent_pid":1,"program":"%s"}}`, first+i, strings.Repeat("x", 195))
	}
	body := events[0]
	contentType := cloudevents.ContentType
	if size > 1 {
		body = "[" + strings.Join(events, ",") + "]"
		contentType = cloudevents.BatchContentType
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr+"/v1/events", strings.NewReader(body))
	t.Must(err)
	req.Header.Set("Content-Type", contentType)
	return req
}
