package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// TestAdviceTwoClusters gives status the addresses of production and of another cluster.
func TestAdviceTwoClusters(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]struct {
		start func(*cluster) (addrs []string)
		exit  int
	}{
		"restored with the same file": {func(c *cluster) []string { return c.restoreBeside(c.ClusterFile()) }, 1},
		"restored with another file":  {func(c *cluster) []string { return c.restoreBeside(filepath.Join(c.Dir(), "other.json")) }, 1},
		"cloned":                      {(*cluster).cloneBeside, 1},
		"unrelated": {func(c *cluster) []string {
			return append(c.Addrs(), startCluster(c.t, lab.Config{Nodes: 1}).addr("n1"))
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, lab.Config{Nodes: 1})
			c.final("n1", c.appendOne("before").Sequence+1)
			addrs := other.start(c)
			a := c.advice(health.CodeTwoClusters, addrs...)
			a.await("two leaders", func(r health.Report, exit int) bool {
				return exit == other.exit && strings.Count(r.Problems[0].Text, "led by") == 2
			})

			out, _ := a.shell("status", "-o", "json").Output() // its exit status is checked above
			var view struct {
				Clusters []struct {
					Addresses []string
					Health    health.Report
				}
			}
			must(t, json.Unmarshal(out, &view))
			if len(view.Clusters) != 2 {
				t.Fatalf("want two clusters: %s", out)
			}
			for i, one := range view.Clusters {
				if !slices.Equal(one.Addresses, addrs[i:i+1]) || one.Health.State != health.Healthy {
					t.Errorf("cluster %d: %+v", i, one)
				}
			}
			text, _ := a.shell("status").Output()
			c.contains(string(text), "Cluster 1 of 2, at "+addrs[0], "Cluster 2 of 2, at "+addrs[1])

			a = c.advice(health.CodeTwoClusters, addrs...)
			a.says("the addresses of only one cluster")
			a.run("exonode status")
			a.addrs = strings.Split(a.command("exonode status")[2], ",")
			a.resolved()
		})
	}
}

// restoreBeside restores a backup as a cluster that doesn't reach this one, and returns the addresses of both.
func (c *cluster) restoreBeside(clusterFile string) []string {
	c.t.Helper()
	backup := filepath.Join(c.t.TempDir(), "backup")
	c.cli(0, "n1", "backup", "--out", backup)
	c.says(0, "restore", backup, "--data-dir", c.DataDir("restored"), "--cluster", clusterFile)
	return append(c.Addrs(), c.joinThrough("restored", "", "--cluster", clusterFile).api)
}

// cloneBeside starts two copies of the only node, which don't know each other's addresses, and returns those.
func (c *cluster) cloneBeside() (addrs []string) {
	c.t.Helper()
	c.stop("n1")
	for _, name := range []string{"moved", "clone"} {
		c.copyData("n1", name)
		addrs = append(addrs, c.joinThrough(name, "").api)
	}
	return addrs
}

func TestAdviceRecoveredTwice(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	for _, name := range c.running() {
		c.stop(name)
	}
	for _, name := range []string{"n1", "n2"} {
		c.recovers(0, "--data-dir", c.DataDir(name), "--yes")
	}
	c.start("n1", "n2")
	a := c.advice(health.CodeRecoveredTwice, c.addr("n1"))
	a.says("stop one of the two nodes, move its data directory away, and let it join the other as a new node")
	c.stop("n2")
	must(t, os.Rename(c.DataDir("n2"), c.DataDir("kept")))
	c.startEmpty("n2", "n3")
	a.resolved()
}
