package node_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestAmend amends a cluster's policy through a follower. The amendment takes effect at once if
// the policy permits it, and otherwise after approval. A request that another amendment made
// obsolete lapses, and changes nothing.
func TestAmend(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		nodes := startCluster(t, gates.Development, severalNodes(), nil)
		lead := leader(t, ctx, nodes)
		n := nodes[slices.IndexFunc(nodes, func(n *testNode) bool { return n != lead })]
		caller := nodeapi.Caller{Principal: "local"}
		amend := func(id string, from uint64, p *gates.Policy, supersede bool) (uint64, error) {
			t.Helper()
			return n.Amend(ctx, caller, nodeapi.Amendment{ID: id, Document: p.Encode(), From: from, Reason: "test", Supersede: supersede})
		}
		inForce := func(want *gates.Policy, revision uint64) nodeapi.Policy {
			t.Helper()
			size, err := n.Await(ctx, nodeapi.Consistency{})
			if err != nil {
				t.Fatal(err)
			}
			got, err := n.PolicyAt(ctx, size)
			if err != nil || string(got.Document) != string(want.Encode()) || got.Revision != revision || got.Hash != chain.PolicyHash(got.Document) {
				t.Fatalf("policy %d is %s, %v", got.Revision, got.Document, err)
			}
			return got
		}
		first, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		strict := first
		strict.Overrides = []gates.Override{{Gate: catalog.GateGovernanceAmend, AtLeast: chain.Escalate}}
		if p := inForce(&first, 1); p.Sequence != 2 {
			t.Errorf("the first policy is of entry %d", p.Sequence)
		}
		seq, err := amend("one", 1, &strict, false)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := amend("one", 1, &strict, false); err != nil || again != seq {
			t.Errorf("sent again: entry %d, %v, want %d", again, err, seq)
		}
		if p := inForce(&strict, 2); p.Sequence != seq {
			t.Errorf("entry %d put it in force, want %d", p.Sequence, seq)
		}
		if p, err := n.PolicyAt(ctx, seq); err != nil || p.Revision != 1 {
			t.Errorf("before it, policy %d: %v", p.Revision, err)
		}

		for name, test := range map[string]struct {
			from uint64
			p    *gates.Policy
			code api.Code
		}{
			"stale":    {1, &first, api.Precondition},
			"the same": {2, &strict, api.Precondition},
			"none":     {2, new(gates.Policy), api.BadField},
		} {
			if _, err := amend("refused "+name, test.from, test.p, false); api.CodeOf(err) != test.code {
				t.Errorf("%s: %v, want %s", name, err, test.code)
			}
		}

		// Two amendments require approval. Approving one makes the other obsolete.
		other := strict
		other.UnknownKinds = gates.RefuseUnknown
		requests := make(map[string]uint64)
		for id, p := range map[string]*gates.Policy{"two": &first, "three": &other} {
			_, err := amend(id, 2, p, id == "three")
			var e *api.Error
			if !errors.As(err, &e) || e.Code != api.Escalated {
				t.Fatalf("%s: %v, want a request", id, err)
			}
			requests[id] = e.Sequence
		}
		inForce(&strict, 2)
		if _, decided, err := n.Decide(ctx, caller, nodeapi.Decision{Request: requests["three"], Approve: true}); err != nil || !decided {
			t.Fatalf("approval: decided %t, %v", decided, err)
		}
		inForce(&other, 3)
		// The leader closes the other request by itself.
		for key := (chain.Key{Workspace: "system", Source: "exonode:api", ID: "two"}); ; {
			size, err := n.TreeSize(ctx)
			if err != nil {
				t.Fatal(err)
			}
			found, err := n.Lookup(ctx, key)
			if err != nil {
				t.Fatal(err)
			}
			if found.State != fsm.Pending.String() {
				break
			}
			<-n.Grown(size)
		}
		if _, how, err := n.Ended(ctx, requests["two"]); err != nil || how != "has lapsed, because the policy was amended" {
			t.Errorf("the other one %s, %v", how, err)
		}
		inForce(&other, 3)
		sameChains(t, ctx, nodes)
	})
}

// TestAmendWhileOthersWait checks that approvals stay valid as long as the policy has the same
// requirements for the request. Otherwise, the docket must show which approvals no longer
// count.
func TestAmendWhileOthersWait(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		n := leader(t, ctx, startCluster(t, gates.Development, 1, nil))
		caller := nodeapi.Caller{Principal: "local"}
		policy, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		policy.Overrides = []gates.Override{{Kind: "agent.kill", AtLeast: chain.Escalate}}
		asks := gates.Approval{Kind: "agent.kill", Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver}, TTL: time.Hour, Wait: time.Hour}}
		policy.Approvals = append(policy.Approvals, asks)
		revision := uint64(0)
		amend := func() {
			t.Helper()
			policy.SortGovernment()
			revision++
			if _, err := n.Amend(ctx, caller, nodeapi.Amendment{ID: fmt.Sprint(revision), Document: policy.Encode(), From: revision, Reason: "test"}); err != nil {
				t.Fatal(err)
			}
		}
		amend()
		pending, err := n.Submit(ctx, caller, []chain.Event{{
			Workspace: "w", Source: "test", ID: "1", Kind: "agent.kill", Payload: []byte(`{"agent_id":"a","pid":1,"signal":"TERM","reason":"r"}`), ContentType: "application/json",
		}})
		if err != nil {
			t.Fatal(err)
		}
		acks, err := pending.Wait(ctx)
		if err != nil || api.CodeOf(acks[0].Err) != api.Escalated {
			t.Fatalf("%+v, %v", acks, err)
		}
		if _, decided, err := n.Decide(ctx, caller, nodeapi.Decision{Request: api.AsError(acks[0].Err).Sequence, Approve: true}); err != nil || decided {
			t.Fatalf("decided %t, %v", decided, err)
		}
		stands := func(when, state string, void bool) {
			t.Helper()
			d := n.requests()
			if len(d) != 1 || d[0].State != state || len(d[0].Approvals) != 1 || d[0].Approvals[0].Void != void {
				t.Errorf("%s: %+v", when, d)
			}
		}
		stands("approved", "waiting", false)
		policy.Norm--
		amend()
		stands("another threshold", "waiting", false)
		i := slices.IndexFunc(policy.Approvals, func(a gates.Approval) bool { return a.Kind == "agent.kill" })
		policy.Approvals = slices.Clone(policy.Approvals)
		policy.Approvals[i].Wait = 2 * time.Hour
		amend()
		stands("another waiting period", "open", true)
	})
}
