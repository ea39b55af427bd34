package node_test

import (
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
)

var (
	tallyWorkspaces = flag.Int("tally.workspaces", 100_000, "the number of workspaces in BenchmarkTallies")
	tallyEvery      = flag.Duration("tally.every", time.Minute, "the time between the tallies of BenchmarkTallies")
)

// BenchmarkTallies writes to three nodes without a pause, with a tally and a complete extract at the highest allowed rate.
// It compares the writes during each tally with those just before and after it, and spreads the loss over the interval.
// Whole minutes differ by more than a tally costs.
func BenchmarkTallies(b *testing.B) {
	ctx := b.Context()
	n := leader(b, ctx, startOnLoopback(b, 3))
	n.ready(b, ctx)
	must := func(err error) {
		if err != nil {
			b.Error(err)
		}
	}
	order := rand.New(rand.NewPCG(1, 1)).Perm(*tallyWorkspaces)
	var sent atomic.Int64
	batch := func() {
		events := make([]chain.Event, 256)
		for i := range events {
			id := int(sent.Add(1))
			events[i] = event("s", id)
			events[i].Workspace = fmt.Sprint("customer-", order[id%len(order)])
		}
		acks, err := n.submit(ctx, events...)
		must(err)
		for _, ack := range acks {
			must(ack.Err)
		}
	}
	tally := func() {
		must(n.TallyNow(ctx))
		_, err := n.FinalCheckpoint(ctx, n.View().Head().Size, false)
		must(err)
	}
	// rate runs work, and returns the events per second until that has ended and a window has passed.
	window := *tallyEvery / 6
	rate := func(work func()) (perSecond, seconds float64) {
		began := time.Now()
		before := sent.Load()
		end := time.After(window)
		work()
		<-end
		seconds = time.Since(began).Seconds()
		return float64(sent.Load()-before) / seconds, seconds
	}
	download := func(query string) int {
		w := httptest.NewRecorder()
		n.APIHandler().ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "http://127.0.0.1/v1/extract?workspace=customer-0"+query, nil))
		_, err := extract.Verify(strings.NewReader(w.Body.String()), extract.Options{})
		must(err)
		return w.Body.Len()
	}
	for sent.Load() < int64(len(order)) {
		batch()
	}
	tally()
	due := time.Now().Add(*tallyEvery)
	var done atomic.Bool
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for !done.Load() {
				batch()
			}
		})
	}
	var without, lostSeconds, busySeconds float64
	for b.Loop() {
		<-time.After(time.Until(due) - window)
		before, _ := rate(func() {})
		began := time.Now()
		due = began.Add(*tallyEvery)
		during, seconds := rate(func() {
			tally()
			download("&complete=true&consistency=stale")
			busySeconds += time.Since(began).Seconds()
		})
		after, _ := rate(func() {})
		usual := (before + after) / 2
		without += usual
		lostSeconds += seconds * (1 - during/usual)
	}
	done.Store(true)
	writers.Wait()
	tally()
	rounds := float64(b.N)
	b.ReportMetric(without/rounds, "events/s-without")
	b.ReportMetric(100*(1-lostSeconds/rounds/tallyEvery.Seconds()), "%-with-tallies")
	b.ReportMetric(busySeconds/rounds, "s/tally-and-extract")
	b.ReportMetric(float64(download("&complete=true")-download("")), "proof-bytes")
}

// startOnLoopback starts a cluster with real sockets, since a benchmark needs real time.
func startOnLoopback(b *testing.B, count int) (nodes []*testNode) {
	var ports lab.Ports
	b.Cleanup(func() { _ = ports.Close() })
	seed, err := ports.Addr()
	if err != nil {
		b.Fatal(err)
	}
	const timeout = 10 * time.Second // the load must not cause an election
	cfg := node.Config{
		Cluster: newCluster(b, gates.Development), Version: "test",
		Listen:      node.Listen{Peer: seed, Gossip: "127.0.0.1:0"},
		Discovery:   node.Discovery{Seeds: []string{seed}, Expect: count},
		API:         node.API{Listen: "127.0.0.1:0"},
		Timing:      node.Timing{Heartbeat: timeout, Election: timeout, Lease: timeout, Commit: node.Loopback().Commit},
		Storage:     node.Storage{WriteTimeout: time.Minute, ApplyTimeout: time.Minute},
		Checkpoints: node.Checkpoints{Interval: 100 * time.Millisecond},
		Logger:      slog.New(slog.DiscardHandler),
		Fatal:       func(err error) { b.Errorf("fatal: %v", err) },
	}
	cfg.Platform.Gossip = func(g *membership.GossipConfig) { g.Profile = membership.Loopback }
	var running sync.WaitGroup
	for i := range count {
		cfg.DataDir = b.TempDir()
		cfg.Name = fmt.Sprint("n", i+1)
		n, err := node.New(cfg)
		if err != nil {
			b.Fatal(err)
		}
		running.Go(func() {
			if err := n.Run(b.Context()); err != nil {
				b.Error(err)
			}
		})
		b.Cleanup(running.Wait)
		nodes = append(nodes, &testNode{Node: n, cfg: cfg})
		cfg.Listen.Peer = "127.0.0.1:0"
	}
	awaitAcquainted(b, nodes)
	return nodes
}
