package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node/nodeapi"
)

func slowDown(by time.Duration, machines ...*machine) {
	for _, m := range machines {
		m.running().change(func(p *faults.Plan) { p.Disk = faults.Disk{Slow: faults.Duration(by), Stores: raftStores} })
	}
}

// transfers counts the entries that record a transfer of leadership.
func (c *cluster) transfers() (n int) {
	node, ctx := c.leading().running().node, context.Background()
	size, err := node.Await(ctx, nodeapi.Consistency{})
	must(err)
	for _, err := range node.Scan(ctx, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindClusterTransfer}, 0, size, false) {
		must(err)
		n++
	}
	return n
}

// handsOver slows the leader's disk, and lets that node lead a second time.
func handsOver(by time.Duration) func(*cluster) {
	return func(c *cluster) {
		slow := c.leading()
		slowDown(by, slow)
		for round := 1; round <= 2; round++ {
			if !c.within(10*time.Second, func() bool { m := c.leading(); return m != nil && m != slow }) {
				c.problem("round %d: the slow node still leads", round)
				return
			}
			<-time.After(5 * time.Second) // the bubble's time
			if n := c.transfers(); n != round {
				c.problem("round %d: %d transfers are recorded", round, n)
			}
			if round == 2 {
				return
			}
			slowDown(0, slow) // or it would lose the election
			<-time.After(2 * time.Second)
			must(c.leading().running().node.Transfer(context.Background(), caller, slow.running().node.NodeID()))
			if !c.within(5*time.Second, func() bool { return c.leading() == slow }) {
				c.problem("the node does not lead again")
			}
			slowDown(by, slow)
		}
	}
}

// stays checks that the leader keeps its place after a fault.
func stays(fault func(c *cluster, leader *machine)) func(*cluster) {
	return func(c *cluster) {
		leader := c.leading()
		fault(c, leader)
		<-time.After(12 * time.Second)
		if c.leading() != leader || c.transfers() > 0 {
			c.problem("the leader has handed over")
		}
	}
}

// overload makes the disk slow for whichever node leads, for a while.
func (c *cluster) overload(by, lasts time.Duration) {
	c.within(lasts, func() bool {
		if leader := c.leading(); leader != nil {
			slowDown(0, c.without(leader)...)
			slowDown(by, leader)
		}
		return false
	})
}

// handsOverOnce checks that no node repeats a handover that didn't help, but that a slow disk still causes one.
func handsOverOnce(c *cluster) {
	const slow = 100 * time.Millisecond
	first := c.leading()
	c.overload(slow, 25*time.Second)
	if n := c.transfers(); n != 1 {
		c.problem("%d transfers under overload, want 1", n)
		return
	}
	third := slices.DeleteFunc(c.without(first), func(m *machine) bool { return m == c.leading() })[0]
	must(c.leading().running().node.Transfer(context.Background(), caller, third.running().node.NodeID()))
	c.overload(slow, 15*time.Second)
	if c.leading() != third || c.transfers() != 1 {
		c.problem("a node that had no part in the handover has repeated it")
	}
	slowDown(0, third)
	<-time.After(6 * time.Second)
	slowDown(slow, third)
	if !c.within(10*time.Second, func() bool { m := c.leading(); return m != nil && m != third }) {
		c.problem("after the overload, a slow node still leads")
	}
}

func TestSlowLeader(t *testing.T) {
	if *seeds != "" {
		t.Skip("TestSim runs")
	}
	const slow = 100 * time.Millisecond
	allSlow := stays(func(c *cluster, _ *machine) { slowDown(slow, c.all()...) })
	for name, cfg := range map[string]Config{
		"one writer":  {Nodes: 3, Clients: 1, Think: 100 * time.Millisecond, Steps: handsOver(slow)},
		"five nodes":  {Nodes: 5, Steps: handsOver(slow)},
		"very slow":   {Nodes: 3, Steps: handsOver(time.Second)},
		"overload":    {Nodes: 3, Clients: 1, Think: 100 * time.Millisecond, Steps: handsOverOnce},
		"all slow":    {Nodes: 3, Steps: allSlow},
		"single node": {Nodes: 1, Steps: allSlow},
		"one slow sync": {Nodes: 3, Steps: stays(func(_ *cluster, leader *machine) {
			slowDown(400*time.Millisecond, leader)
			<-time.After(400 * time.Millisecond)
			slowDown(0, leader)
		})},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && name != "one writer" && name != "single node" {
				t.Skip("make test-full runs it; the case with one writer covers the handover")
			}
			t.Parallel()
			cfg.Seed, cfg.Dir = 1, t.TempDir()
			for _, p := range Run(t, cfg).Problems {
				t.Error(p)
			}
		})
	}
}
