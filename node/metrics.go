package node

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/latency"
)

// metrics contains what the node measures itself. The server adds metrics from the node's
// status.
type metrics struct {
	snapshots      prometheus.Histogram
	snapshotBytes  prometheus.Gauge
	commits, syncs prometheus.Histogram
	leaderChanges  prometheus.Counter
	recentCommits  latency.Window
}

// newMetrics adds the node's metrics to a new registry. The pipeline and catch-up keep their own counters,
// which are read when the metrics are.
func (n *Node) newMetrics(registry *prometheus.Registry) *metrics {
	m := &metrics{
		snapshots: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "exonode_snapshot_seconds",
			Help:    "Time to take a snapshot, from the request until the raft log is truncated.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
		}),
		snapshotBytes: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "exonode_snapshot_bytes",
			Help: "Size of this node's newest snapshot.",
		}),
		commits: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "exonode_raft_commit_seconds",
			Help:    "Time from proposing a command as leader until it is committed and applied.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 16),
		}),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "exonode_raft_sync_seconds",
			Help:    "Time to append to the raft log and sync it to disk.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 16),
		}),
		leaderChanges: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "exonode_leader_changes_total",
			Help: "Times that this node saw leadership pass to another node.",
		}),
	}
	registry.MustRegister(
		m.snapshots, m.snapshotBytes, m.commits, m.syncs, m.leaderChanges, &vitals{process: n.process, host: n.host, store: n.store}, shadowRules{n.pipeline.Shadows}, n.forwarder,
		n.condition, crashCounts{n.net}, n.upkeep.metrics, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	stats := n.pipeline.Stats()
	for _, c := range []struct {
		name, help string
		value      func() uint64
	}{
		{"exonode_catchup_fetched_entries_total", "Entries fetched from other nodes since the process started.", n.net.catchup.Fetched},
		{"exonode_snapshot_failures_total", "Snapshots that this node failed to take.", n.host.FailedSnapshots},
		{"exonode_pipeline_commands_total", "Raft commands that this node proposed as leader.", stats.Commands.Load},
		{"exonode_pipeline_events_total", "Events in the raft commands that this node proposed as leader.", stats.Events.Load},
		{"exonode_pipeline_forwards_total", "Groups of events that this node forwarded to the leader.", stats.Forwards.Load},
		{"exonode_pipeline_barriers_total", "Raft barriers issued for reads while no command was in flight.", stats.Barriers.Load},
		{"exonode_pipeline_retries_total", "Events that were resent after a failed attempt.", stats.Retries.Load},
	} {
		registry.MustRegister(prometheus.NewCounterFunc(
			prometheus.CounterOpts{Name: c.name, Help: c.help},
			func() float64 { return float64(c.value()) },
		))
	}
	gauge := func(name, help string, value func() float64) {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	state := func() gates.State { return n.View().Gates() }
	checkpoints := n.notary.checkpoints.Status
	gauge("exonode_requests_waiting", "Events that are waiting for approval.", func() float64 { return float64(len(state().Requests())) })
	gauge("exonode_permits_dangling", "Expired permits whose operation was not reported.", func() float64 {
		now := n.Now().UnixNano()
		return count(state().Permits(), func(p *gates.OpenPermit) bool { return p.Expires <= now })
	})
	gauge("exonode_reviews_open", "Emergency operations that await review.", func() float64 { return float64(len(state().Reviews())) })
	gauge("exonode_reviews_overdue", "Emergency operations whose review is overdue.", func() float64 {
		return count(state().Reviews(), func(r *gates.Review) bool { return r.Overdue })
	})
	gauge("exonode_clock_ahead_seconds", "How far this node's clock is ahead of the clocks of a quorum; negative if it is behind.", func() float64 {
		ahead, _ := n.clocks.Ahead()
		return ahead.Seconds()
	})
	gauge("exonode_checkpoint_final_size", "Number of entries that the newest final checkpoint covers.", func() float64 { return float64(checkpoints().Size) })
	gauge("exonode_checkpoint_witnessed_size", "Number of entries that the newest checkpoint with a quorum of outside witnesses covers.", func() float64 {
		return float64(checkpoints().Witnessed)
	})
	gauge("exonode_checkpoint_blocked", "1 if this node is the leader and checkpoints have stalled, or if it found an entry that it refuses to cosign.", func() float64 {
		if checkpoints().Problem != "" {
			return 1
		}
		return 0
	})
	return m
}

// shadowRules collects how many verdicts each shadow rule would have changed. Its labels are
// the rules of the current policy, which are few.
type shadowRules struct{ counts func() map[string]uint64 }

var shadowRulesDesc = prometheus.NewDesc("exonode_shadow_rule_verdicts_total",
	"Verdicts of this node as leader that a shadow rule would have changed.", []string{"rule"}, nil)

// Describe implements prometheus.Collector.
func (shadowRules) Describe(ch chan<- *prometheus.Desc) { ch <- shadowRulesDesc }

// Collect implements prometheus.Collector.
func (s shadowRules) Collect(ch chan<- prometheus.Metric) {
	for rule, n := range s.counts() {
		ch <- prometheus.MustNewConstMetric(shadowRulesDesc, prometheus.CounterValue, float64(n), rule)
	}
}

func count[T any](all []T, counts func(T) bool) (n float64) {
	for _, v := range all {
		if counts(v) {
			n++
		}
	}
	return n
}
