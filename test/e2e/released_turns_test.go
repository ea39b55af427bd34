package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestUpgradeFromReleaseWithTurns has a busy and a quiet workspace write through a follower, while that or the leader runs
// 0.3.0. An old leader gets two forwarders, and is asked for the busiest workspaces, which it doesn't count.
func TestUpgradeFromReleaseWithTurns(t *testing.T) {
	long(t)
	released := processes.Released(t, "64c7dd96")
	c := startCluster(t, lab.Config{NodeBinary: func(n lab.Node) string {
		if n.Name == "n1" {
			return released
		}
		return exonode
	}})
	for _, names := range [][2]string{{"n1", "n2"}, {"n2", "n1"}} {
		leader, follower := names[0], names[1]
		c.lead(leader)
		writer := processes.Client(t, client.Config{Addresses: []string{c.addr(follower)}})
		events := make([]chain.Event, 5000)
		for i := range events {
			events[i] = importedRow("busy")
			if i >= 3000 {
				events[i].Workspace = fmt.Sprint("w", i%7)
			}
		}
		imported := make(chan []client.Result, 1)
		go func() { imported <- writer.AppendBatch(c.ctx, events) }()
		for len(imported) == 0 {
			_, err := writer.Append(c.ctx, importedRow("quiet"))
			must(t, err)
		}
		results := <-imported
		for _, r := range results {
			must(t, r.Err)
		}
		if !slices.IsSortedFunc(results, func(a, b client.Result) int { return cmp.Compare(a.Ack.Sequence, b.Ack.Sequence) }) {
			t.Errorf("%s leads, and the batch has changed its order", leader)
		}
		if status := c.cli(0, "n3", "status"); strings.Contains(status, "busiest  busy") != (leader == "n2") {
			t.Errorf("%s leads:\n%s", leader, status)
		}
	}
}
