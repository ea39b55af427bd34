package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// TestEmergencyDeclaredAgain: as after a lost answer, there is one emergency for an event, and one
// review; and the event that is in the chain is a duplicate.
func TestEmergencyDeclaredAgain(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		n := startCluster(t, gates.Production, 1, nil)[0]
		caller := nodeapi.Caller{Principal: "local"}
		event := chain.Event{
			Workspace: "app", Source: "test", ID: "urgent", Kind: "agent.kill", Payload: []byte(`{"agent_id":"a","pid":1,"signal":"KILL","reason":"r"}`), ContentType: "application/json",
			DeclaredEffect: &chain.Effect{6000}, Salt: &[chain.SaltSize]byte{1},
		}
		declare := func(e chain.Event) (uint64, string) {
			t.Helper()
			seq, review, err := n.DeclareEmergency(ctx, caller, nodeapi.Emergency{Event: e, Reason: "fire", Review: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			return seq, review
		}
		other := event
		other.ID = "other"
		declare(other)
		first, review := declare(event) // no more reviews may be open
		if again, name := declare(event); again != first || name != review || first == 0 {
			t.Errorf("declared again: entry %d for review %s, want %d for %s", again, name, first, review)
		}
		event.Salt = &[chain.SaltSize]byte{2}
		second, name := declare(event)
		if second <= first || name != review {
			t.Errorf("with another salt: entry %d for review %s", second, name)
		}
		if d := n.View().Gates(); len(d.Reviews()) != 2 || len(d.Permits()) != 2 || d.Permits()[1].Sequence != second {
			t.Errorf("reviews %+v, permits %+v", d.Reviews(), d.Permits())
		}
		submit := func(e chain.Event) nodeapi.Ack {
			t.Helper()
			pending, err := n.Submit(ctx, caller, []chain.Event{e})
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(ctx)
			if err != nil {
				t.Fatal(err)
			}
			return acks[0]
		}
		named := event
		named.Causes = []uint64{second}
		sealed := submit(named)
		if sealed.Err != nil || sealed.Verdict.Emergency != second {
			t.Fatalf("%+v", sealed)
		}
		if seq, _ := declare(event); seq != 0 {
			t.Errorf("entry %d declares an emergency for what is in the chain", seq)
		}
		for _, e := range []chain.Event{event, named} {
			if ack := submit(e); ack.Err != nil || !ack.Duplicate || ack.Sequence != sealed.Sequence {
				t.Errorf("submitted again: %+v", ack)
			}
		}
		event.Subject = "another"
		if ack := submit(event); ack.Err == nil {
			t.Errorf("another event under its id: %+v", ack)
		}

		// A pending event gets no emergency: it could be approved as well, and then be carried out twice.
		event.ID = "waiting"
		request := submit(event).Sequence
		_, _, err := n.DeclareEmergency(ctx, caller, nodeapi.Emergency{Event: event, Reason: "fire", Review: time.Hour})
		if e := api.AsError(err); e == nil || e.Sequence != request || !strings.Contains(e.Hint, fmt.Sprintf("exonode request withdraw %d`", request)) {
			t.Errorf("for an event that waits: %+v", e)
		}
	})
}

// TestPermitsLastAsAsked: a permit and a review have their time also where the node that is asked
// has a wrong clock.
func TestPermitsLastAsAsked(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		nodes := startCluster(t, gates.Production, 2, func(c *node.Config) { c.Chaos = true })
		leader(t, ctx, nodes)
		caller := nodeapi.Caller{Principal: "local"}
		for _, n := range nodes {
			if _, err := n.Await(ctx, nodeapi.Consistency{}); err != nil {
				t.Fatal(err)
			}
			if n.Leads() {
				continue
			}
			for i, offset := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
				lasts := func(what string, ends int64) {
					t.Helper()
					if left := time.Until(time.Unix(0, ends)); left < 50*time.Minute || left > 70*time.Minute {
						t.Errorf("by a clock that is off by %v, %s of an hour ends in %v", offset, what, left)
					}
				}
				if err := n.Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(offset)}}); err != nil {
					t.Fatal(err)
				}
				_, expires, err := n.Authorize(ctx, caller, nodeapi.Authorization{
					Workspace: "app", Source: "test", Kind: "tool.execute", ArgsHash: fmt.Sprintf("%064d", i), TTL: time.Hour,
				})
				if err != nil {
					t.Fatal(err)
				}
				lasts("a permit", expires)
				event := chain.Event{
					Workspace: "app", Source: "test", ID: fmt.Sprint("urgent-", i), Kind: "agent.kill", ContentType: "application/json",
					Payload: []byte(`{"agent_id":"a","pid":1,"signal":"KILL","reason":"r"}`), DeclaredEffect: &chain.Effect{6000}, Salt: &[chain.SaltSize]byte{1},
				}
				if _, _, err := n.DeclareEmergency(ctx, caller, nodeapi.Emergency{Event: event, Reason: "fire", Review: time.Hour}); err != nil {
					t.Fatal(err)
				}
				d := n.View().Gates()
				if len(d.Reviews()) != i+1 {
					t.Fatalf("reviews: %+v", d.Reviews())
				}
				for _, r := range d.Reviews() {
					lasts("a review", r.Deadline)
				}
			}
		}
	})
}

// TestPermitOfOneCall: whoever asks again for what another call has, or waits for, is told so;
// the call itself gets its permit again, at any node.
func TestPermitOfOneCall(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx := t.Context()
		nodes := startCluster(t, gates.Production, severalNodes(), nil)
		caller := nodeapi.Caller{Principal: "local"}
		pattern := nodeapi.Authorization{Workspace: "app", Source: "test", Kind: "order.*", TTL: time.Hour}
		if _, _, err := nodes[0].Authorize(ctx, caller, pattern); !strings.Contains(fmt.Sprint(err), "is not a valid kind") {
			t.Errorf("a permit for a pattern: %v", err)
		}
		for id, effect := range map[string]*chain.Effect{"granted": nil, "waiting": {6000}} {
			ask := func(n *testNode, change func(*nodeapi.Authorization)) (uint64, error) {
				a := nodeapi.Authorization{ID: id, Workspace: "app", Source: "test", Kind: "agent.kill", Subject: "a", Call: "first", Effect: effect, TTL: time.Hour}
				change(&a)
				p, _, err := n.Authorize(ctx, caller, a)
				if e := api.AsError(err); e != nil {
					return e.Sequence, e
				}
				return p.Sequence, nil
			}
			same := func(*nodeapi.Authorization) {}
			first, err := ask(nodes[0], same)
			if want := map[bool]api.Code{true: "", false: api.Escalated}[effect == nil]; first == 0 || api.CodeOf(err) != want {
				t.Fatalf("%s: entry %d, %v", id, first, err)
			}
			for i, n := range nodes {
				if again, e := ask(n, same); again != first || api.CodeOf(e) != api.CodeOf(err) {
					t.Errorf("%s: node %d has the call's own entry %d, %v", id, i, again, e)
				}
				if seq, e := ask(n, func(a *nodeapi.Authorization) { a.Call = "second" }); seq != first || api.CodeOf(e) != api.Taken {
					t.Errorf("%s: node %d has for another call entry %d, %v", id, i, seq, e)
				}
				if seq, e := ask(n, func(a *nodeapi.Authorization) { a.Subject = "b" }); seq != first || api.CodeOf(e) != api.Conflict {
					t.Errorf("%s: node %d has for another operation entry %d, %v", id, i, seq, e)
				}
			}
		}
	})
}
