package sim

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"testing"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
)

// court is a cluster of three nodes whose genesis names principals.
type court struct {
	*cluster
	t *testing.T
	// ctx ends calls that would otherwise wait forever.
	ctx context.Context
}

// people maps the principals in the genesis to their roles. Each has a token and a key, too.
var people = map[string]gates.Role{
	"anna": gates.Approver, "abel": gates.Approver, "olga": gates.Operator, "sven": gates.Submitter, "lena": gates.Legislator, "jane": gates.Judge,
}

// testPolicy permits gated events at every gate by default. A declared risk of askedRisk requires
// approval, and one of deniedRisk is denied.
func testPolicy(t *testing.T, approvals ...gates.Approval) gates.Policy {
	t.Helper()
	p, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	p.Reject[0], p.Separation, p.Approvals = 9800, gates.DynamicSeparation, approvals
	p.SortGovernment()
	return p
}

const askedRisk, deniedRisk = 9600, 9900

// long returns a span of several minutes, or a shorter one for the short tests. Even an idle
// cluster takes processor time for each minute in its bubble.
func long(full, short time.Duration) time.Duration {
	if testing.Short() {
		return short
	}
	return full
}

// inCourt runs a test with a court, in its own bubble.
func inCourt(t *testing.T, policy gates.Policy, test func(*testing.T, *court)) {
	t.Helper()
	inCourtWithout(t, node.Without{}, policy, test)
}

// inCourtWithout is inCourt for nodes that lack some guards.
func inCourtWithout(t *testing.T, without node.Without, policy gates.Policy, test func(*testing.T, *court)) {
	t.Helper()
	if *seeds != "" {
		t.Skip("TestSim runs")
	}
	t.Parallel()
	cfg := Config{Seed: 1, Nodes: 3, Without: without, Dir: t.TempDir(), Genesis: func(g *fsm.Genesis) { found(g, &policy) }}
	_, left := inBubble(t, func(t *testing.T) {
		c, err := newCluster(cfg.withDefaults())
		if err != nil {
			t.Fatal(err)
		}
		defer c.down()
		for _, m := range c.all() {
			if err := m.boot(); err != nil {
				t.Fatal(err)
			}
		}
		if !c.settled(time.Minute) {
			t.Fatal("the cluster does not form")
		}
		ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
		defer cancel()
		test(t, &court{c, t, ctx})
		for _, p := range c.problems {
			t.Error(p)
		}
	})
	if left != "" {
		t.Error(left)
	}
}

// found adds the policy and the people to a genesis document.
func found(g *fsm.Genesis, policy *gates.Policy) {
	add := func(list *[]json.RawMessage, v any) {
		b, err := json.Marshal(v)
		must(err)
		*list = append(*list, b)
	}
	g.Environment, g.Policy = string(policy.Environment), policy.Encode()
	for name, role := range people {
		id, secret := tokenOf(name)
		hash := gates.TokenHash(id, secret)
		public := publicOf(name)
		add(&g.Grants, gates.FirstGrant{Principal: name, Role: role})
		add(&g.Keys, gates.FirstKey{Principal: name, PublicKey: hex.EncodeToString(public[:])})
		add(&g.Tokens, gates.FirstToken{ID: id, Principal: name, Hash: hex.EncodeToString(hash[:])})
	}
}

// follower returns a node that isn't the leader.
func (c *court) follower() *life { return c.without(c.lead().m)[0].running() }

// submit submits events to a node as sven, and returns their acknowledgements.
func (c *court) submit(at *life, events ...chain.Event) []nodeapi.Ack {
	c.t.Helper()
	pending, err := at.node.Submit(c.ctx, as("sven"), events)
	if err != nil {
		c.t.Fatal(err)
	}
	acks, err := pending.Wait(c.ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	return acks
}

// pending is a request as the API shows it, with what its approvers need.
type pending struct {
	*exonodev1.Request
	ApproveMessage, RejectMessage string
	Branch                        func(who string) string
}

// request returns a request as a node knows it, once the node has all committed entries.
func (c *court) request(at *life, seq uint64) (pending, bool) {
	c.t.Helper()
	if !c.within(time.Minute, func() bool { return c.serves(c.ctx, at) }) {
		c.t.Fatalf("%s does not serve", at.m.name)
	}
	view := at.node.View()
	r, ok := view.Gates().Request(seq)
	if !ok {
		return pending{Request: new(exonodev1.Request)}, false
	}
	return pending{
		nodeapi.RequestToProto(view.Gates(), &r), string(view.DecisionMessage(&r, gates.Approve)), string(view.DecisionMessage(&r, gates.Reject)),
		func(who string) string { b, _ := view.Gates().BranchFor(&r, who); return string(b) },
	}, true
}

// decide signs a decision about a pending request, and sends it to a node.
func (c *court) decide(at *life, who string, seq uint64, approve bool) (decision uint64, closed bool, err error) {
	c.t.Helper()
	r, ok := c.request(at, seq)
	if !ok {
		c.t.Fatalf("no request %d waits", seq)
	}
	message := r.RejectMessage
	if approve {
		message = r.ApproveMessage
	}
	branch := r.Branch(who)
	return at.node.Decide(c.ctx, as(who), nodeapi.Decision{
		Request: seq, Approve: approve, Branch: branch, KeyID: gates.KeyID(publicOf(who)), Signature: ed25519.Sign(keyOf(who), []byte(message)),
	})
}

// entry waits until a node has an entry, and returns its header.
func (c *court) entry(at *life, seq uint64) chain.Header {
	c.t.Helper()
	if _, err := at.node.Await(c.ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: seq}); err != nil {
		c.t.Fatalf("entry %d: %v", seq, err)
	}
	rec, err := at.node.Record(c.ctx, seq)
	if err != nil {
		c.t.Fatalf("entry %d: %v", seq, err)
	}
	h, err := chain.DecodeHeader(rec.Header)
	if err != nil {
		c.t.Fatalf("entry %d: %v", seq, err)
	}
	return h
}

// wereAhead commits an event while the leader's clock is ahead. If nodes don't compare clocks, they
// then stamp later entries ahead of every clock.
func (c *court) wereAhead(leader *life, by time.Duration) {
	c.t.Helper()
	leader.change(func(p *faults.Plan) { p.Clock = faults.Clock{Offset: faults.Duration(by)} })
	c.submit(leader, chain.Event{Workspace: "default", Source: "test", ID: "ahead", Kind: "agent.exit", Payload: []byte(`{"agent_id":"a","pid":1,"exit_code":0}`)})
	leader.change(func(p *faults.Plan) { p.Clock = faults.Clock{} })
}
