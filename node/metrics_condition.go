package node

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/api"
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
	flag("exonode_rejoining", "1 if the node has set its state aside, and hasn't caught up yet.", s.Rejoining)
	flag("exonode_forked", "1 if the node's chain differs from a final checkpoint or from its leader's. The node then serves only its status.", s.Forked != "")
	flag("exonode_join_impossible", "1 if a recorded loss includes data that a new node needs, so that no node can join.", c.store.blockingLoss() != nil)
	gauge("exonode_node_copies", "Hosts that this node has found to use another's identity, within the last ten minutes.", lengthOf(s.Copies))
	gauge("exonode_refused_peers", "Processes with a member's identity that this node refuses, such as those of a cloned cluster.", lengthOf(s.Refusals))
	flag("exonode_barred", "1 if the node's disk seems to have gone back to an earlier state, and it can't join again. It then serves only its status.", s.Bar != nil)
	gauge("exonode_unindexed_entries", "Entries that the search index has yet to reach. Searches over them are slower.", float64(s.Unindexed))
	left := math.Inf(1)
	if s.DiskFullSeconds > 0 {
		left = float64(s.DiskFullSeconds)
	}
	gauge("exonode_disk_full_seconds", "Time until the disk is full at the current rate; +Inf if that isn't known, or is over ten years.", left)
	if s.Usage != nil {
		collectUsage(ch, s.Usage)
	}
}

// lengthOf returns the length of a list that may be absent.
func lengthOf[T any](list *[]T) float64 {
	if list == nil {
		return 0
	}
	return float64(len(*list))
}

func collectUsage(ch chan<- prometheus.Metric, u *api.DiskUsage) {
	gauge := func(name, help string, labels prometheus.Labels, value float64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, value)
	}
	one := map[bool]float64{true: 1}
	for part, bytes := range map[string]uint64{
		"plain": u.Plain.Bytes, "compressed": u.Compressed.Bytes, "archived": u.Archived.Bytes, "index": u.IndexBytes, "raft": u.RaftBytes,
	} {
		gauge("exonode_disk_used_bytes", "Space that a part of the data directory takes.", prometheus.Labels{"part": part}, float64(bytes))
	}
	for name, tier := range map[string]api.Tier{"plain": u.Plain, "compressed": u.Compressed, "archived": u.Archived} {
		gauge("exonode_tier_entries", "Entries by the tier that reads use. Archived entries are only in the archive.", prometheus.Labels{"tier": name}, float64(tier.Entries))
	}
	if u.Growth != nil {
		gauge("exonode_disk_daily_growth_bytes", "Average growth of the ledger per day, over up to a week; absent until a day has been measured.", nil, float64(u.Growth.BytesPerDay))
	}
	gauge("exonode_compression_failing", "1 if the node can't compress or rewrite its segments.", nil, one[u.Problem != ""])
	a := cmp.Or(u.Archive, new(api.ArchiveStatus))
	gauge("exonode_archive_entries", "Entries whose copies in the archive this node has checked.", nil, float64(a.Entries))
	gauge("exonode_archive_bytes", "Size of the archive's objects.", nil, float64(a.Bytes))
	gauge("exonode_archive_disagrees", "1 if this node finds that the archive disagrees with the chain, which stops eviction.", nil, one[a.Disagreement() != nil])
	for _, kind := range []string{api.ArchiveUnavailable, api.ArchiveObject, api.ArchiveErasure, api.ArchiveOwner, api.ArchiveHistory} {
		has := slices.ContainsFunc(a.Problems, func(p api.ArchiveProblem) bool { return p.Kind == kind })
		gauge("exonode_archive_problem", "1 if the archive has a problem of this kind. `exonode status` describes it.", prometheus.Labels{"kind": kind}, one[has])
	}
}
