package e2e

import (
	"context"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

// cut ends all traffic between a node and others, until the nodes get new plans.
func (c *cluster) cut(name string, others ...string) {
	c.t.Helper()
	links := make(map[string]faults.Link)
	for _, other := range others {
		links[other] = faults.Link{Cut: true}
		c.faulty(other, faults.Plan{Links: map[string]faults.Link{name: {Cut: true}}})
	}
	c.faulty(name, faults.Plan{Links: links})
}

// endFaults ends the faults of all running nodes.
func (c *cluster) endFaults() {
	c.t.Helper()
	for _, name := range c.running() {
		c.faulty(name, faults.Plan{})
	}
}

// startEmpty starts nodes with empty data directories.
func (c *cluster) startEmpty(names ...string) {
	c.t.Helper()
	for _, name := range names {
		must(c.t, os.RemoveAll(c.DataDir(name)))
	}
	c.start(names...)
}

func TestAdviceNotFormed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, lab.Config{})
	must(t, c.Start("n1"))
	must(t, c.Start("n2"))
	a := c.advice(health.CodeNotFormed)
	a.says("Start the other nodes with the same cluster file")
	c.start("n1", "n2", "n3")
	a.resolved()
}

func TestAdviceFormUnconfirmed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, lab.Config{Environment: "production", Policy: []byte("environment: production\nunknown_kinds: accept\n")})
	file, err := os.ReadFile(c.ClusterFile())
	must(t, err)
	aged := regexp.MustCompile(`(created\\": \\")\d+`).ReplaceAll(file, []byte("${1}2020"))
	must(t, os.WriteFile(c.ClusterFile(), aged, 0o600))
	for _, name := range []string{"n1", "n2", "n3"} {
		must(t, c.Start(name))
	}
	a := c.advice(health.CodeFormUnconfirmed)
	a.says("days old", "restore a backup", "start all its nodes")
	a.await("three waiting nodes", func(r health.Report, _ int) bool {
		return len(slices.DeleteFunc(r.Problems, func(p health.Problem) bool { return p.Code != a.Code })) == 3
	})
	a.run("exonode cluster form")
	a.resolved()
}

func TestAdviceNodeDown(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 4})
	c.kill("n2")
	a := c.advice(health.CodeNodeDown)
	a.says("n2 does not answer", "Start it")
	c.start("n2")
	a.resolved()

	c.kill("n4")
	a = c.advice(health.CodeNodeDown)
	a.says("n4 does not answer", "If you don't want a replacement")
	a.confirm("exonode cluster remove")
	a.resolved()
}

func TestAdviceLostDisk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.final("n1", c.appendOne("before").Sequence+1)
	c.kill("n3")
	a := c.advice(health.CodeNodeDown)
	a.says("start a new node with the same name and an empty data directory")
	must(t, os.RemoveAll(c.DataDir("n3")))
	must(t, c.Start("n3"))
	a = c.advice(health.CodeNodeReplaced)
	a.resolved()
}

func TestAdviceQuorumLost(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.awaitKeys()
	c.kill("n2")
	c.kill("n3")
	a := c.advice(health.CodeQuorumLost)
	a.says("Start it")
	c.start("n2", "n3")
	a.resolved()

	c.kill("n2")
	c.kill("n3")
	a = c.advice(health.CodeQuorumLost)
	a.says("lost for good", "from a stopped survivor")
	c.stop("n1")
	a.confirm("exonode cluster recover", "DIR", c.DataDir("n1"))
	c.start("n1")
	c.startEmpty("n2", "n3")
	a.resolved()
}

func TestAdvicePartitions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Chaos: true})
	c.lead("n1")
	c.cut("n3", "n1", "n2")
	a := c.advice(health.CodeNodeCutOff)
	a.says("n3 runs", "Check the network between "+c.Nodes()[2].Peer)
	c.endFaults()
	a.resolved()

	all := make(map[string]faults.Link)
	for name := range c.ids {
		all[name] = faults.Link{Cut: true}
	}
	for _, name := range c.running() {
		c.faulty(name, faults.Plan{Links: all})
	}
	a = c.advice(health.CodeVotersDisconnected)
	a.says("Check the network between their peer addresses")
	c.endFaults()
	a.resolved()
}

// TestAdviceNotAMember removes a node that can't hear of its removal.
func TestAdviceNotAMember(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 4, Chaos: true})
	c.lead("n1")
	c.cut("n4", "n1", "n2", "n3")
	c.cli(0, "n1", "cluster", "remove", c.ids["n4"], "--yes")
	a := c.advice(health.CodeNotAMember)
	a.says("can join again with an empty data directory")
	c.stop("n4")
	c.endFaults()
	c.startEmpty("n4")
	a.resolved()
}

func TestAdviceNodeCrashing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	for run := range 2 {
		c.await("the record of the run", func(context.Context) (bool, error) { return c.count("boot.ready") >= 3+run, nil })
		c.kill("n3")
		c.start("n3")
	}
	a := c.advice(health.CodeNodeCrashing)
	a.says("n3 has crashed or was killed", "whether its supervisor kills it", "ends an hour after")
	a.healthy() // the test has stopped killing it
}

func TestAdviceNodeBehind(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Chaos: true})
	c.lead("n1")
	c.faulty("n1", faults.Plan{Links: map[string]faults.Link{"n3": {Rate: 15_000}}})
	c.pump("load", 3000, 1000)
	a := c.advice(health.CodeNodeBehind)
	a.says("n3 is far behind", "check its memory, disk and network")
	c.endFaults()
	a.resolved()
}

func TestAdviceClockSkew(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Chaos: true})
	c.lead("n1")
	c.faulty("n3", faults.Plan{Clock: faults.Clock{Offset: faults.Duration(5 * time.Second)}})
	a := c.advice(health.CodeClockSkew)
	a.says("the clock of n3", "Set up time synchronisation")
	c.endFaults()
	a.resolved()
}

func TestAdviceIncompatibleBuild(t *testing.T) {
	t.Parallel()
	next := setup{next: true}
	m := startMixed(t, map[string]setup{"n1": next, "n2": next, "n3": next})
	m.await("the next rules", func(context.Context) (bool, error) { return m.status("n1").Rules == nextRules, nil })
	joiner, err := m.Add()
	must(t, err)
	must(t, m.Start(joiner.Name))
	<-m.Ended()
	a := m.advice(health.CodeIncompatibleBuild)
	a.says("can't join", "Start it with the build that the other nodes run")
	m.setups[joiner.Name] = next
	m.start(joiner.Name)
	a.resolved()
}

// TestAdviceFinalityStalled corrects a clock that was far ahead.
func TestAdviceFinalityStalled(t *testing.T) {
	t.Parallel()
	c := newCluster(t, lab.Config{Nodes: 1, Chaos: true})
	must(t, c.WritePlan("n1", faults.Plan{Clock: faults.Clock{Offset: faults.Duration(24 * time.Hour)}}))
	c.start("n1")
	c.final("n1", c.appendOne("ahead").Sequence+1)
	c.stop("n1")
	must(t, c.WritePlan("n1", faults.Plan{}))
	c.start("n1")
	c.appendOne("afterwards")
	a := c.advice(health.CodeFinalityStalled)
	a.says("timestamps ahead", "timestamps are far ahead, stop all nodes")
	c.stop("n1")
	a.confirm("exonode cluster recover", "DIR", c.DataDir("n1"))
	c.start("n1")
	a.resolved()
	c.final("n1", c.appendOne("recovered").Sequence+1)
}
