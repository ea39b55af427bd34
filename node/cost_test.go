package node_test

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/test/sim"
)

// cost is a node's work per event. The allocations include those of the test's HTTP client. allocated is their size, and
// bytes what is written to disk.
type cost struct{ allocations, allocated, bytes, syncs float64 }

func (c cost) String() string {
	return fmt.Sprintf("cost{allocations: %.1f, allocated: %.0f, bytes: %.0f, syncs: %.4g}", c.allocations, c.allocated, c.bytes, c.syncs)
}

// near reports whether each figure is within 2% of the wanted one. A gain must be pinned too, or it could be lost unnoticed.
func (c cost) near(want cost) bool {
	near := func(got, want float64) bool { return math.Abs(got-want) <= 0.02*want }
	return near(c.allocations, want.allocations) && near(c.allocated, want.allocated) && near(c.bytes, want.bytes) && near(c.syncs, want.syncs)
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
		// segmentAge is set if the cost includes compression.
		segmentAge time.Duration
		want       cost
	}{
		{"single", 200, 1, 0, cost{allocations: 340.2, allocated: 34360, bytes: 1703, syncs: 1.04}},
		{"batch", 20, 100, 0, cost{allocations: 46.6, allocated: 10101, bytes: 1312, syncs: 0.014}},
		{"compressed", 20, 100, time.Second, cost{allocations: 46.9, allocated: 10930, bytes: 1460, syncs: 0.018}},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim.Test(t, func(t *sim.T) {
				got := measureCost(t, c.requests, c.size, c.segmentAge)
				if instrumented() {
					got.allocations = c.want.allocations
					got.allocated = c.want.allocated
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
func measureCost(t *sim.T, requests, size int, segmentAge time.Duration) cost {
	var disk diskMeter
	host := t.AddCluster(1)[0]
	host.Config.Cluster = newCluster(t, gates.Production)
	host.Config.Storage.Tiers.SegmentAge = segmentAge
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
		allocated:   float64(after.TotalAlloc-before.TotalAlloc) / events,
		bytes:       float64(disk.bytes.Load()) / (2 * events),
		syncs:       float64(syncs) / events,
	}
}

// postInTurn lets the node become idle after each request, so that the scheduler doesn't decide which writes share a sync.
// It then waits for a checkpoint, and for segments of a second to be compressed.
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

// spawnRequest returns a request with varied, gated events of about 256 bytes, like those of exonode bench.
func spawnRequest(t *sim.T, addr string, first, size int) *http.Request {
	events := make([]string, size)
	for i := range events {
		r := rand.New(rand.NewPCG(1, uint64(first+i)))
		events[i] = fmt.Sprintf(`{"specversion":"1.0","id":"%016x%016x","source":"/cost","type":"agent.spawn","subject":"orders/%d","authid":"user%d",`+
			`"data":{"agent_id":"agent-%d","pid":%d,"parent_pid":1,"request":"%016x","program":"%s"}}`,
			r.Uint64(), r.Uint64(), r.IntN(100_000), r.IntN(400), r.IntN(400), r.IntN(60_000), r.Uint64(), strings.Repeat("worker ", 23))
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
