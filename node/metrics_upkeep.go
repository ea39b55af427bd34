package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node/upkeep/runout"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// upkeepMetrics exports the lists of upkeep. Metrics may be public, so they name no principal.
type upkeepMetrics struct {
	upkeep *upkeep
	totals *prometheus.CounterVec
}

var (
	runningOutDesc = prometheus.NewDesc("exonode_running_out",
		"Items of the cluster's list of things that run out, which `exonode status` names.", []string{"what", "level"}, nil)
	undeliveredDesc = prometheus.NewDesc("exonode_undelivered_recent",
		"Events and whole requests of known senders that any node has refused or slowed down, until they pause for five minutes.", []string{"outcome"}, nil)
)

func newUpkeepMetrics(u *upkeep) *upkeepMetrics {
	totals := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "exonode_undelivered_total",
		Help: "Events and whole requests of known senders that this node has refused or slowed down.",
	}, []string{"outcome", "reason"})
	for _, reason := range undelivered.Reasons() {
		totals.WithLabelValues(reason.Outcome(), string(reason))
	}
	return &upkeepMetrics{upkeep: u, totals: totals}
}

func (m *upkeepMetrics) count(r undelivered.Refusal) {
	m.totals.WithLabelValues(r.Reason.Outcome(), string(r.Reason)).Add(float64(r.Events + r.Requests))
}

// Describe implements prometheus.Collector. It describes nothing, so that registration reads nothing.
func (*upkeepMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *upkeepMetrics) Collect(ch chan<- prometheus.Metric) {
	m.totals.Collect(ch)
	ctx := context.Background()
	m.upkeep.askNodes(ctx, time.Minute) // scrapes may need no token, so they must not multiply the calls to peers
	lists := m.upkeep.lists(ctx)
	if lists == nil {
		return
	}
	for _, kind := range runout.Kinds() {
		notices := count(lists.RunningOut, func(i runout.Item) bool { return i.What == kind && !i.Warning })
		warnings := count(lists.RunningOut, func(i runout.Item) bool { return i.What == kind && i.Warning })
		ch <- prometheus.MustNewConstMetric(runningOutDesc, prometheus.GaugeValue, notices, string(kind), string(health.Notice))
		ch <- prometheus.MustNewConstMetric(runningOutDesc, prometheus.GaugeValue, warnings, string(kind), string(health.Warning))
	}
	recent := map[string]uint64{undelivered.Refused: 0, undelivered.Slowed: 0}
	for _, r := range lists.Undelivered {
		recent[r.Reason.Outcome()] += r.Ongoing
	}
	for outcome, n := range recent {
		ch <- prometheus.MustNewConstMetric(undeliveredDesc, prometheus.GaugeValue, float64(n), outcome)
	}
}
