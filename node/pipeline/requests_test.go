package pipeline_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// decide returns a decision by the only principal of an open chain, who needs no key.
func (g *group) decide(request uint64, decision string) fsm.Proposal {
	g.t.Helper()
	state := g.fsm.View().Gates()
	r, ok := state.Request(request)
	if !ok {
		g.t.Fatalf("no request %d waits", request)
	}
	payload := catalog.GovernanceReject{
		RequestID: strconv.FormatUint(request, 10), Approver: "local", RequestSeq: int64(request),
		RequestHash: fmt.Sprintf("%x", r.Hash), Digest: r.Digest, PolicyHash: fmt.Sprintf("%x", state.PolicyHash()),
		Decision: decision, ExpiresAt: r.Expires,
	}
	b, err := json.Marshal(payload)
	if err != nil {
		g.t.Fatal(err)
	}
	return fsm.Proposal{
		Event: chain.Event{
			Workspace: "system", Source: "exonode:requests", ID: fmt.Sprint(decision, request), Kind: "governance." + decision,
			Payload: b, ContentType: "application/json",
		},
		Principal: "local",
	}
}

func (g *group) submitAct(p *pipeline.Pipeline, proposal fsm.Proposal) nodeapi.Ack {
	g.t.Helper()
	pending, err := p.SubmitActs(context.Background(), []fsm.Proposal{proposal})
	if err != nil {
		g.t.Fatal(err)
	}
	acks, err := pending.Wait(g.t.Context())
	if err != nil {
		g.t.Fatal(err)
	}
	return acks[0]
}

// TestApprovalLetsIn checks that the last approval and the approved event are in the same
// command. The chain never contains only one of them.
func TestApprovalLetsIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Production)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		e := chain.Event{
			Workspace: "default", Source: "test", ID: "x", Kind: "tool.register", Subject: "hammer",
			Payload: []byte(`{"tool_name":"t"}`), DeclaredEffect: &chain.Effect{6000},
		}
		acks, err := submit(t.Context(), p, e)
		if err != nil || code(acks[0].Err) != api.Escalated {
			t.Fatalf("%+v, %v", acks, err)
		}
		request, commands := acks[0].Sequence, g.count
		approval := g.submitAct(p, g.decide(request, gates.Approve))
		if approval.Err != nil {
			t.Fatal(approval.Err)
		}
		if n := g.count - commands; n != 1 {
			t.Errorf("%d commands, want one", n)
		}
		acks, err = submit(t.Context(), p, e)
		if err != nil || acks[0].Err != nil || !acks[0].Duplicate || acks[0].Sequence != approval.Sequence+1 {
			t.Fatalf("the event afterwards: %+v, %v", acks, err)
		}
		if v := acks[0].Verdict; v == nil || v.Decision != chain.Permit || v.Request != request || len(v.Reasons) == 0 {
			t.Errorf("its verdict: %+v", v)
		}
		if left := g.fsm.View().Gates().Requests(); len(left) != 0 {
			t.Errorf("still waiting: %+v", left)
		}
		g.verify()
	})
}

// TestExpireTogether checks that a few commands are enough to end any number of expired requests.
func TestExpireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Production)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		all := func(what string, proposals []fsm.Proposal, want api.Code) {
			t.Helper()
			pending, err := p.SubmitActs(context.Background(), proposals)
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for i := range acks {
				if code(acks[i].Err) != want {
					t.Fatalf("%s %d: %+v", what, i, acks[i])
				}
			}
		}
		asked := make([]fsm.Proposal, 300)
		for i := range asked {
			asked[i] = act("local", catalog.KindGovernanceAmend, fmt.Sprint("amend", i), `{"from_revision":7,"to_revision":8,"policy_hash":"","policy":{},"reason":""}`)
			asked[i].Subject = gates.AmendSubject(7) // this revision is not in force
		}
		all("request", asked, api.Escalated)
		var over []fsm.Proposal
		for _, seq := range g.fsm.View().Gates().Due().Expired {
			over = append(over, act("node:n1", catalog.KindGovernanceExpire, fmt.Sprint("expire", seq), fmt.Sprintf(`{"request_id":"%[1]d","request_seq":%[1]d}`, seq)))
		}
		if len(over) != len(asked) {
			t.Fatalf("%d of %d are over", len(over), len(asked))
		}
		before := g.count
		all("end", over, "")
		if n := g.count - before; n > 2 {
			t.Errorf("%d commands", n)
		}
		if left := g.fsm.View().Gates().Requests(); len(left) > 0 {
			t.Errorf("%d still wait", len(left))
		}
		g.verify()
	})
}

// TestReleaseWhileRedacted checks that raft's log has no approved event after the redaction of
// its request. Here the leader that recorded the approval did not release the event.
func TestReleaseWhileRedacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, err := gates.BuiltIn(gates.Production)
		if err != nil {
			t.Fatal(err)
		}
		// Redactions need no approval here.
		policy.Overrides = slices.DeleteFunc(policy.Overrides, func(o gates.Override) bool { return o.Kind == catalog.KindChainRedact })
		g := newGroupUnder(t, &policy)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		acks, err := submit(t.Context(), p, chain.Event{
			Workspace: "default", Source: "test", ID: "x", Kind: "tool.register", Payload: []byte(`{"tool_name":"a secret"}`), DeclaredEffect: &chain.Effect{6000},
		})
		if err != nil || code(acks[0].Err) != api.Escalated {
			t.Fatalf("%+v, %v", acks, err)
		}
		request, view, now := acks[0].Sequence, g.fsm.View(), time.Now().UnixNano()
		approval := g.decide(request, gates.Approve)
		approval.Salt, approval.Verdict = &[chain.SaltSize]byte{1}, view.Evaluate(&approval, now)
		b, err := (&fsm.Command{Batch: &fsm.Batch{Stamp: now, Node: "n0", Revision: view.Revision(), Events: []fsm.Proposal{approval}}}).AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		g.append(raft.LogCommand, b)
		if err := g.fsm.View().Gates().Granted(request); err != nil {
			t.Fatal(err)
		}

		g.mu.Lock()
		g.outcome, g.secret = func(int) outcome { return waits }, []byte("a secret")
		g.mu.Unlock()
		redacted, err := p.SubmitActs(context.Background(), []fsm.Proposal{{
			Event: chain.Event{
				Workspace: "system", Source: "test", ID: "redact", Kind: catalog.KindChainRedact, ContentType: "application/json",
				Payload: fmt.Appendf(nil, `{"target_seq":%d,"payload_hash":"","reason":"r","method":"delete"}`, request),
			},
			Principal: "local",
		}})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the redaction is in flight
		released, err := p.Release(request)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		g.release()
		if acks, err := redacted.Wait(t.Context()); err != nil || acks[0].Err != nil {
			t.Errorf("the redaction: %+v, %v", acks, err)
		}
		synctest.Wait()
		g.release()
		if acks, err := released.Wait(t.Context()); err != nil || acks[0].Err == nil {
			t.Errorf("the event: %+v, %v", acks, err)
		}
	})
}

// TestApprovedInVain checks that an approved event is denied if it can't take effect, and stays
// denied if that changes. One kind is retired twice, and the policy denies another event by then.
func TestApprovedInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		policy.Overrides = []gates.Override{{Kind: "agent.kill", AtLeast: chain.Escalate}, {Kind: catalog.KindCatalogRetire, AtLeast: chain.Escalate}}
		g := newGroupUnder(t, &policy)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		act := func(id, kind string, payload any) nodeapi.Ack {
			t.Helper()
			b, err := json.Marshal(payload)
			if err != nil {
				t.Fatal(err)
			}
			return g.submitAct(p, fsm.Proposal{
				Event:     chain.Event{Workspace: "system", Source: "test", ID: id, Kind: kind, Payload: b, ContentType: "application/json", Subject: gates.AmendSubject(1)},
				Principal: "local",
			})
		}
		does := func(id, kind string, payload any, want api.Code) uint64 {
			t.Helper()
			ack := act(id, kind, payload)
			if code(ack.Err) != want {
				t.Fatalf("%s: %+v", id, ack)
			}
			return ack.Sequence
		}
		approve := func(request uint64, want chain.SlotState) {
			t.Helper()
			r, _ := g.fsm.View().Gates().Request(request)
			if ack := g.submitAct(p, g.decide(request, gates.Approve)); ack.Err != nil {
				t.Fatal(ack.Err)
			}
			if slot, _, err := g.store.Find(chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID}); err != nil || slot.State != want {
				t.Errorf("%s is %v, %v, want %v", r.ID, slot.State, err, want)
			}
		}
		register := catalog.CatalogRegister{Kind: "app.x", Schema: []byte("{}")}
		does("register", catalog.KindCatalogRegister, register, "")
		one := does("one", catalog.KindCatalogRetire, catalog.CatalogRetire{Kind: "app.x"}, api.Escalated)
		two := does("two", catalog.KindCatalogRetire, catalog.CatalogRetire{Kind: "app.x"}, api.Escalated)
		approve(one, chain.SlotSealed)
		approve(two, chain.SlotDenied)
		does("again", catalog.KindCatalogRegister, register, "")
		if _, ok := g.fsm.View().Gates().Kind("app.x"); !ok {
			t.Error("the kind is retired again")
		}

		acks, err := submit(t.Context(), p, chain.Event{
			Workspace: "default", Source: "test", ID: "kill", Kind: "agent.kill", Payload: []byte(`{"agent_id":"a","pid":1,"signal":"TERM","reason":"r"}`),
		})
		if err != nil || code(acks[0].Err) != api.Escalated {
			t.Fatalf("%+v, %v", acks, err)
		}
		policy.Overrides = slices.Clone(policy.Overrides)
		policy.Overrides[0].AtLeast = chain.Deny
		does("amend", catalog.KindGovernanceAmend, g.fsm.View().Gates().AmendPayload(&policy, "r"), "")
		approve(acks[0].Sequence, chain.SlotDenied)
		if left := g.fsm.View().Gates().Requests(); len(left) != 0 {
			t.Errorf("still waiting: %+v", left)
		}
		g.verify()
	})
}

// TestRejected checks that a rejected event uses up its ID, and that its request can't be decided
// again.
func TestRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Production)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		e := chain.Event{Workspace: "default", Source: "test", ID: "x", Kind: "tool.register", Payload: []byte(`{"tool_name":"t"}`), DeclaredEffect: &chain.Effect{6000}}
		acks, err := submit(t.Context(), p, e)
		if err != nil {
			t.Fatal(err)
		}
		approve := g.decide(acks[0].Sequence, gates.Approve)
		if ack := g.submitAct(p, g.decide(acks[0].Sequence, gates.Reject)); ack.Err != nil {
			t.Fatal(ack.Err)
		}
		if ack := g.submitAct(p, approve); code(ack.Err) != api.NotFound {
			t.Errorf("approved after it was rejected: %+v", ack)
		}
		acks, err = submit(t.Context(), p, e)
		if err != nil || code(acks[0].Err) != api.NotComparable {
			t.Errorf("the event again: %+v, %v", acks, err)
		}
		g.verify()
	})
}

// TestPermitWithWarning checks that a permit with a warning is recorded as a governance.warn, and
// lets its event in like any other permit.
func TestPermitWithWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		policy.Overrides = []gates.Override{{Kind: "tool.execute", AtLeast: chain.Warn}}
		g := newGroupUnder(t, &policy)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		ask := func(kind string) (chain.Entry, catalog.GovernanceWarn) {
			payload, err := json.Marshal(catalog.GovernancePermit{
				Workspace: "default", Source: "test", Kind: kind, Subject: "x", Effect: []byte(`{"risk":0.5}`), Command: []string{"true"},
				ExpiresAt: time.Now().Add(time.Hour).UnixNano(),
			})
			if err != nil {
				t.Fatal(err)
			}
			ack := g.submitAct(p, fsm.Proposal{
				Event: chain.Event{
					Workspace: "system", Source: "test", ID: kind, Kind: catalog.KindGovernancePermit, Payload: payload, ContentType: "application/json",
					Subject: gates.PermitSubject("default", kind, "test", "x"),
				},
				Principal: "local",
			})
			if ack.Err != nil {
				t.Fatal(ack.Err)
			}
			record, err := g.store.Record(ack.Sequence)
			if err != nil {
				t.Fatal(err)
			}
			e, err := record.Decode()
			if err != nil {
				t.Fatal(err)
			}
			var sealed catalog.GovernanceWarn
			if err := json.Unmarshal(e.Envelope.Payload, &sealed); err != nil {
				t.Fatal(err)
			}
			return e, sealed
		}
		if e, _ := ask("tool.register"); e.Header.Kind != catalog.KindGovernancePermit {
			t.Errorf("without a warning it is a %s", e.Header.Kind)
		}
		e, sealed := ask("tool.execute")
		if e.Header.Kind != catalog.KindGovernanceWarn || e.Header.SchemaVersion != 1 || !slices.Equal(sealed.Warnings, []string{gates.ReasonOverride}) || len(sealed.Command) != 0 {
			t.Errorf("%+v: %+v", e.Header, sealed)
		}
		if n := len(g.fsm.View().Gates().Permits()); n != 2 {
			t.Errorf("%d permits are open", n)
		}
		acks, err := submit(t.Context(), p, chain.Event{
			Workspace: "default", Source: "test", ID: "done", Kind: "tool.execute", Subject: "x", Payload: []byte(`{"tool":"t","args_hash":"","agent_id":"a"}`), Causes: []uint64{e.Header.Sequence},
		})
		if err != nil || acks[0].Err != nil || acks[0].Verdict.Permit != e.Header.Sequence || acks[0].Verdict.Decision != chain.Permit {
			t.Errorf("%+v, %v", acks, err)
		}
		g.verify()
	})
}
