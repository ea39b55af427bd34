package sim

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
)

// votersPolicy requires approval for the kinds that the production policy names, and for some
// others.
func votersPolicy(t *testing.T, kinds ...string) gates.Policy {
	t.Helper()
	p := testPolicy(t, gates.Approval{Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver}, TTL: time.Hour}})
	production, err := gates.BuiltIn(gates.Production)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range production.Overrides {
		if o.Kind != "" {
			p.Overrides = append(p.Overrides, o)
		}
	}
	for _, kind := range kinds {
		p.Overrides = append(p.Overrides, gates.Override{Kind: kind, AtLeast: chain.Escalate})
	}
	slices.SortFunc(p.Overrides, gates.CompareOverrides)
	return p
}

// asksToRemove removes a node as olga, and returns the approval request that results.
func (c *court) asksToRemove(at *life, nodeID string) uint64 {
	c.t.Helper()
	err := api.AsError(at.node.Remove(c.ctx, as("olga"), nodeID))
	if err == nil || err.Code != api.Escalated || !strings.Contains(err.Hint, "exonode request approve") {
		c.t.Fatalf("a removal ends with %v", err)
	}
	return err.Sequence
}

// votes reports whether a node is a voter, according to another node.
func (c *court) votes(at *life, nodeID string) bool {
	s, err := at.node.Status(c.ctx)
	must(err)
	for _, m := range s.Members {
		if m.NodeID == nodeID {
			return m.Suffrage == "voter"
		}
	}
	return false
}

// witnesses returns the principal and the verdict of each entry of a kind.
func (c *court) witnesses(at *life, kind string) (lines []string) {
	head, err := at.node.Head(c.ctx)
	must(err)
	for rec, err := range at.node.Scan(c.ctx, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: kind}, 0, head.Size, false) {
		must(err)
		h, err := chain.DecodeHeader(rec.Header)
		must(err)
		by, _, _ := strings.Cut(h.Principal, ":")
		lines = append(lines, by+": "+h.Verdict.Decision.String())
	}
	return lines
}

// TestRemovalNeedsApproval checks that production removes a node only once somebody else approves,
// even if the leader crashes at the approval. The same goes for a node that is asked to leave.
func TestRemovalNeedsApproval(t *testing.T) {
	inCourt(t, votersPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		at, gone := followers[0].running(), followers[1].running()
		id := gone.node.NodeID()

		request := c.asksToRemove(at, id)
		if again := c.asksToRemove(leader, id); again != request {
			t.Errorf("asked twice, it is request %d and %d", request, again)
		}
		if err := at.node.Remove(c.ctx, as("sven"), id); api.CodeOf(err) != api.Unauthorized {
			t.Errorf("a submitter removes a node: %v", err)
		}
		event := chain.Event{Workspace: catalog.SystemWorkspace, Source: "exonode:api", ID: "x", Kind: catalog.KindClusterPeerRemove}
		emergency := nodeapi.Emergency{Event: event, Reason: "now", Review: time.Hour}
		if _, _, err := at.node.DeclareEmergency(c.ctx, as("anna"), emergency); err == nil || !strings.Contains(err.Error(), "governs the chain") {
			t.Errorf("an emergency removes a node: %v", err)
		}
		if _, closed, err := c.decide(at, "abel", request, false); err != nil || !closed {
			t.Fatalf("closed: %t, %v", closed, err)
		}
		time.Sleep(time.Minute)
		if !c.votes(at, id) || len(c.witnesses(at, catalog.KindClusterPeerRemove)) != 0 {
			t.Error("the node is removed though that was rejected")
		}

		request = c.asksToRemove(at, id)
		leader.change(func(p *faults.Plan) { p.Crash = faults.Crash{Point: faults.AfterAppend} })
		restarted := make(chan struct{})
		go func() { // the next leader accepts the approval only once the remaining voters have a quorum
			defer close(restarted)
			<-leader.over
			leader.m.start()
		}()
		c.approve(at, "abel", request)
		<-restarted
		c.leaves(gone)
		if got := c.witnesses(at, catalog.KindClusterPeerRemove); !cmp.Equal(got, []string{"olga: permit"}) {
			t.Errorf("removed by %q", got)
		}

		if err := at.node.Leave(c.ctx, as("olga")); api.CodeOf(err) != api.Escalated {
			t.Fatalf("to leave ends with %v", err)
		}
		other := c.without(at.m)[0].running()
		c.approve(other, "anna", c.asksToRemove(other, at.node.NodeID()))
		c.leaves(at)
		if at.err != nil {
			t.Errorf("a node that was asked to leave ends with %v", at.err)
		}
	})
}

// leaves waits for a node to end.
func (c *court) leaves(l *life) {
	c.t.Helper()
	select {
	case <-l.done:
	case <-time.After(time.Minute):
		c.t.Fatalf("%s is still there", l.m.name)
	}
}

// TestDeadVoterNeedsNobody checks that a new node replaces a dead one in production without
// anybody's approval.
func TestDeadVoterNeedsNobody(t *testing.T) {
	inCourt(t, votersPolicy(t, catalog.KindClusterPromote), func(t *testing.T, c *court) {
		leader := c.lead()
		dead := c.without(leader.m)[0]
		id := dead.running().node.NodeID()
		dead.crash(dead.running())
		time.Sleep(time.Minute) // until its failure is recorded
		c.addMachine().start()
		if !c.within(5*time.Minute, func() bool { return !c.votes(leader, id) }) {
			t.Fatal("the dead node is still a voter")
		}
		if got := c.witnesses(leader, catalog.KindClusterPeerRemove); !cmp.Equal(got, []string{"node: permit"}) {
			t.Errorf("removed by %q", got)
		}
	})
}

// TestPeerNeedsApproval checks that the policy can require approval for a node that has the secret.
// Once approved, the node becomes a voter without another approval.
func TestPeerNeedsApproval(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestRemovalNeedsApproval covers approvals for members")
	}
	inCourt(t, votersPolicy(t, catalog.KindClusterPeerAdd, catalog.KindClusterPromote), func(t *testing.T, c *court) {
		leader := c.lead()
		fresh := c.addMachine()
		fresh.start()
		asks := func() []*gates.Request { return leader.node.View().Gates().Requests() }
		if !c.within(time.Minute, func() bool { return len(asks()) > 0 }) {
			t.Fatal("nobody is asked")
		}
		time.Sleep(time.Minute)
		id := fresh.running().node.NodeID()
		open := asks()
		if len(open) != 1 || open[0].Kind != catalog.KindClusterPeerAdd || open[0].Subject != id || c.votes(leader, id) {
			t.Fatalf("a node that waits: %+v", open)
		}
		c.approve(leader, "anna", open[0].Sequence)
		if !c.within(5*time.Minute, func() bool { return c.votes(leader, id) }) {
			t.Error("the node does not become a voter")
		}
	})
}

// TestLeaderAsksWhoRemoves checks that the leader refuses a call that a follower forwards for a
// principal whose token was revoked.
func TestLeaderAsksWhoRemoves(t *testing.T) {
	inCourt(t, testPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		followers := c.without(leader.m)
		at, id := followers[0].running(), followers[1].running().node.NodeID()
		token, _ := tokenOf("olga")
		if err := c.changes(leader, "olga", catalog.AuthTokenIssue{
			TokenID: "another1", AgentID: "olga", TokenHash: strings.Repeat("00", 32), // the last token can't be revoked
		}); err != nil {
			t.Fatal(err)
		}
		if _, err := leader.node.Seal(c.ctx, as("olga"), nodeapi.Act{Payload: catalog.AuthTokenRevoke{TokenID: token}}); err != nil {
			t.Fatal(err)
		}
		for name, call := range map[string]func() error{
			"remove": func() error { return at.node.Remove(c.ctx, as("olga"), id) },
			"leave":  func() error { return at.node.Leave(c.ctx, as("olga")) },
		} {
			if err := call(); api.CodeOf(err) != api.Unauthorized {
				t.Errorf("%s: %v", name, err)
			}
		}
		if !c.votes(leader, id) || !c.votes(leader, at.node.NodeID()) {
			t.Error("a node is removed")
		}
	})
}

// TestDeadVoterAwaitsNothing checks that a dead voter is removed on request even if checkpoints
// have stalled: it couldn't help to complete them.
func TestDeadVoterAwaitsNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestDeadVoterNeedsNobody covers the removal of a dead voter")
	}
	inCourtWithout(t, node.Without{Clocks: true}, testPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		time.Sleep(time.Minute) // until a checkpoint names the voters
		c.wereAhead(leader, time.Hour)
		fresh := c.addMachine()
		fresh.start()
		time.Sleep(5 * time.Minute)
		if c.votes(leader, fresh.running().node.NodeID()) {
			t.Error("a node votes that nobody could confirm")
		}
		dead := c.without(leader.m)[0]
		id := dead.running().node.NodeID()
		dead.crash(dead.running())
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
		defer cancel()
		if err := leader.node.Remove(ctx, as("olga"), id); err != nil || c.votes(leader, id) {
			t.Errorf("a dead voter stays: %v", err)
		}
	})
}

// TestRemovalAwaitsCheckpoint checks that a voter stays as long as no checkpoint can become final
// without it, such as after a leader's clock was ahead. The caller is told so, and the voter goes
// in the end.
func TestRemovalAwaitsCheckpoint(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestRemovalNeedsApproval covers removals")
	}
	inCourtWithout(t, node.Without{Clocks: true}, testPolicy(t), func(t *testing.T, c *court) {
		leader := c.lead()
		fresh := c.addMachine()
		fresh.start()
		if !c.within(5*time.Minute, func() bool { return c.votes(leader, fresh.running().node.NodeID()) }) {
			t.Fatal("nobody joined")
		}
		time.Sleep(time.Minute) // until a checkpoint names the voters
		c.wereAhead(leader, long(10*time.Minute, 90*time.Second))
		id := c.without(leader.m)[0].running().node.NodeID()
		ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
		defer cancel()
		if err := leader.node.Remove(ctx, as("olga"), id); api.CodeOf(err) != api.Precondition || !strings.Contains(err.Error(), "checkpoint") || ctx.Err() != nil {
			t.Errorf("a removal ends with %v", err)
		}
		if !c.votes(leader, id) {
			t.Fatal("a voter went whose cosignature is needed")
		}
		s, err := leader.node.Status(c.ctx)
		must(err)
		for _, m := range s.Members {
			if m.Removing != (m.NodeID == id) {
				t.Errorf("%s is being removed: %v", m.Name, m.Removing)
			}
		}
		if !c.within(15*time.Minute, func() bool { return !c.votes(leader, id) }) {
			t.Error("the voter never goes")
		}
	})
}
