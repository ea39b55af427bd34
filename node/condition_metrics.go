package node

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Describe implements prometheus.Collector. It describes nothing, so that registration reads nothing.
func (*condition) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *condition) Collect(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, value float64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value)
	}
	flag := func(name, help string, set bool) {
		value := 0.0
		if set {
			value = 1
		}
		gauge(name, help, value)
	}
	moment := func(name, help string, t time.Time) { gauge(name, help, float64(max(t.Unix(), 0))) }

	s := c.status()
	flag("exonode_scrub_running", "1 during a scrub, the background pass that checks all files.", s.Scrubbing)
	gauge("exonode_scrub_progress_ratio", "Share of the running scrub that is done; 0 if none is running.", float64(s.ScrubDone)/float64(max(s.ScrubTotal, 1)))
	moment("exonode_scrub_completed_time_seconds", "Time at which the last complete scrub ended, in Unix seconds; 0 if there is none.", s.ScrubEnded)
	gauge("exonode_unrepaired_entries", "Damaged entries that no peer has supplied yet.", float64(s.Unrepaired))
	ch <- prometheus.MustNewConstMetric(
		prometheus.NewDesc("exonode_repairs_total", "Repairs of damaged files since the process started.", nil, nil), prometheus.CounterValue, float64(s.Repairs))
	moment("exonode_repair_time_seconds", "Time of the last repair, in Unix seconds; 0 if there is none.", s.LastRepairAt)
	flag("exonode_rejoining", "1 if the node has set its damaged state aside, and hasn't caught up yet.", s.Rejoining)
	flag("exonode_forked", "1 if the node's chain differs from a final checkpoint. The node then serves only its status.", s.Forked != "")
	left := math.Inf(1)
	if s.DiskFullSeconds > 0 {
		left = float64(s.DiskFullSeconds)
	}
	gauge("exonode_disk_full_seconds", "Time until the disk is full at the current rate; +Inf unless free space is shrinking.", left)
}
