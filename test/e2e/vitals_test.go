package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestMetricsAndLogsShowFailures kills the leader and then the quorum, and reads what the survivors report.
func TestMetricsAndLogsShowFailures(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	above := func(name, metric string, limit float64) {
		t.Helper()
		c.await(metric+" of "+name, func(ctx context.Context) (bool, error) {
			v, err := c.tryMetric(ctx, name, metric)
			return v > limit, err
		})
	}
	first := c.leader(c.running()...)
	for _, name := range c.running() {
		above(name, "exonode_raft_sync_seconds_count", 0)
		above(name, "exonode_disk_free_bytes", 0)
	}

	c.kill(first)
	second := c.leader(c.running()...)
	_, err := c.client.Append(c.ctx, testEvent("vitals", 0))
	must(t, err)
	above(second, "exonode_raft_commit_seconds_count", 0)
	for _, name := range c.running() {
		above(name, "exonode_leader_changes_total", 0)
		above(name, "exonode_members_dead_voters", 0)
	}

	c.kill(second)
	last := c.running()[0]
	above(last, "exonode_raft_heartbeat_age_seconds", 2)
	log, err := os.ReadFile(c.LogFile(last))
	must(t, err)
	for _, want := range []string{
		fmt.Sprintf(`\A.* msg=starting version=\S+ .*data=%s peer_listen=\S+ .*api_listen=%s\n`, regexp.QuoteMeta(c.DataDir(last)), c.addr(last)),
		`msg="new leader" .*leader=` + second + " leader_id=" + c.ids[second],
	} {
		if !regexp.MustCompile(want).Match(log) {
			t.Errorf("the log of %s doesn't match %s", last, want)
		}
	}
}
