package sim

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/faults"
)

// fallBehind makes a voter lack the newest entry for longer than a caller inHurry waits. It still answers heartbeats.
func (c *court) fallBehind(slow *machine) {
	slowDown(1500*time.Millisecond, slow)
	c.submit(c.lead(), plainEvent("lag", int(c.lead().node.View().Head().Size)))
}

// inHurry returns the court for calls that must end within two seconds.
func (c *court) inHurry() *court {
	ctx, cancel := context.WithTimeout(c.ctx, 2*time.Second)
	c.t.Cleanup(cancel)
	return &court{c.cluster, c.t, ctx}
}

func (c *court) refusesForLag(way string, slow *machine, err error) {
	c.t.Helper()
	if api.CodeOf(err) != api.Precondition || !strings.Contains(err.Error(), "caught up: "+slow.name) {
		c.t.Errorf("%s ends with %v", way, err)
	}
	if recorded := c.witnesses(c.lead(), catalog.KindClusterPeerRemove); len(recorded) > 0 {
		c.t.Fatalf("%s is recorded: %q", way, recorded)
	}
}

// givesReceipt reports whether a new entry becomes final.
func (c *court) givesReceipt(at *life) bool {
	ack := c.submit(at, plainEvent("receipt", int(at.node.View().Head().Size)))[0]
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
	defer cancel()
	_, err := at.node.FinalCheckpoint(ctx, ack.Sequence+1, false)
	return err == nil
}

// TestRemovalBesideLaggingVoter begins in a cluster's first seconds.
func TestRemovalBesideLaggingVoter(t *testing.T) {
	inCourt(t, testPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		healthy, slow := followers[0].running(), followers[1]
		for way, remove := range map[string]func() error{
			"a removal":            func() error { return leader.node.Remove(c.inHurry().ctx, as("olga"), healthy.node.NodeID()) },
			"leaving":              func() error { return healthy.node.Leave(c.inHurry().ctx, as("olga")) },
			"the leader's removal": func() error { return leader.node.Leave(c.inHurry().ctx, as("olga")) },
		} {
			c.fallBehind(slow)
			c.refusesForLag(way, slow, remove())
		}
		slowDown(0, slow)
		if !c.givesReceipt(leader) {
			t.Error("there are no receipts")
		}
	})
}

// TestRemovalUnderLoad checks that one call is enough, although a voter always lacks the newest entries.
func TestRemovalUnderLoad(t *testing.T) {
	inCourt(t, testPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		gone := followers[0].running()
		slowDown(200*time.Millisecond, followers[1])
		id := 0
		stop := c.every(50*time.Millisecond, func() {
			id++
			c.submit(leader, plainEvent("load", id))
		})
		defer stop()
		c.within(time.Minute, func() bool { return id > 10 })
		if err := leader.node.Remove(c.ctx, as("olga"), gone.node.NodeID()); err != nil {
			t.Fatal(err)
		}
		c.leaves(gone)
	})
}

// TestApprovalBesideLaggingVoter lets a voter fall behind between the request and its approval.
func TestApprovalBesideLaggingVoter(t *testing.T) {
	inCourt(t, votersPolicy(t), func(_ *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		gone, slow := followers[0].running(), followers[1]
		request := c.asksToRemove(leader, gone.node.NodeID())
		c.fallBehind(slow)
		_, _, err := c.inHurry().decide(gone, "abel", request, true)
		c.refusesForLag("the approval", slow, err)
		slowDown(0, slow)
		c.approve(leader, "abel", request)
		c.leaves(gone)
	})
}

// TestVoterDiesDuringRemoval stops receipts with a removal, and follows the status's advice.
func TestVoterDiesDuringRemoval(t *testing.T) {
	inCourt(t, testPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		gone, dead := followers[0].running(), followers[1].running()
		deadID := dead.node.NodeID()
		if !c.givesReceipt(leader) || !c.within(time.Minute, func() bool { return len(leader.node.View().Trusted()) == 3 }) {
			t.Fatal("no checkpoint is recorded")
		}
		dead.change(func(p *faults.Plan) { p.Crash = faults.Crash{Point: faults.BeforeCosign} })
		if err := leader.node.Remove(c.inHurry().ctx, as("olga"), gone.node.NodeID()); api.CodeOf(err) != api.Precondition || !leader.node.View().Removed(gone.node.NodeID()) {
			t.Fatalf("the removal ends with %v", err)
		}
		fresh := c.addMachine()
		fresh.start()
		if c.givesReceipt(leader) {
			t.Fatal("receipts have not stopped")
		}
		report, _ := statusOf([]*machine{leader.m, gone.m})
		remedy := report.Items[0].Remedy
		if !strings.HasPrefix(remedy, "Receipts have stopped") || !strings.Contains(remedy, "`exonode cluster remove "+deadID+"`") {
			t.Fatalf("the first remedy is %q", remedy)
		}
		if err := leader.node.Remove(c.ctx, as("olga"), deadID); err != nil {
			t.Fatal(err)
		}
		c.leaves(gone)
		if !c.givesReceipt(leader) || !c.within(time.Minute, func() bool { return c.votes(leader, fresh.running().node.NodeID()) }) {
			t.Error("there are no receipts, or the new node doesn't vote")
		}
	})
}
