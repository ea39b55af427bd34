package pipeline_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// TestDifferingDenials: who is denied one thing after the other can't bury an attempt under
// them. What has no entry was not decided about.
func TestDifferingDenials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Staging)
		m := new(mesh)
		p, stop := start(g, m, "n1", pipeline.Limits{})
		defer stop()
		follower, stopFollower := start(g, m, "n2", pipeline.Limits{})
		defer stopFollower()
		p.SetRole(pipeline.Role{Leading: true})
		follower.SetRole(pipeline.Role{Leader: "n1"})
		does := func(p *pipeline.Pipeline, principal, workspace string, risk uint16) nodeapi.Ack {
			t.Helper()
			pending, err := p.Submit(t.Context(), nodeapi.Caller{Principal: principal}, []chain.Event{{
				Workspace: workspace, Source: "test", ID: fmt.Sprint(principal, workspace, risk), Kind: "tool.register",
				Payload: []byte(`{"tool_name":"t"}`), DeclaredEffect: &chain.Effect{risk},
			}})
			if err != nil {
				t.Fatal(err)
			}
			acks, err := pending.Wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return acks[0]
		}
		var entries int
		for i := range 1000 {
			switch ack := does(p, "mallory", fmt.Sprint("w", i), 10_000); {
			case code(ack.Err) == api.GateDenied && ack.Sequence > 0:
				entries++
			case code(ack.Err) != api.QueueFull:
				t.Fatalf("denial %d: %+v", i, ack)
			}
		}
		if entries != 100 {
			t.Errorf("%d entries", entries)
		}
		for name, p := range map[string]*pipeline.Pipeline{"leader": p, "follower": follower} {
			began := time.Now()
			ack := does(p, "mallory", "payments", 10_000)
			var e *api.Error
			if !errors.As(ack.Err, &e) || e.Code != api.QueueFull || e.RetryAfterMillis < 1000 || time.Since(began) > time.Second {
				t.Errorf("%s: the attempt: %+v after %v", name, ack, time.Since(began))
			}
			if permitted := does(p, "mallory", "payments", 0); code(permitted.Err) != api.QueueFull {
				t.Errorf("%s: who waits learns what is permitted: %+v", name, permitted)
			}
		}
		if ack := does(p, "mallory", "w7", 10_000); code(ack.Err) != api.NotComparable {
			t.Errorf("what is on record, again: %+v", ack)
		}
		pending, err := p.Submit(t.Context(), nodeapi.Caller{Principal: "mallory"}, []chain.Event{event(0)})
		if err != nil {
			t.Fatal(err)
		}
		if acks, err := pending.Wait(t.Context()); err != nil || acks[0].Err != nil {
			t.Errorf("an event that passes no gate: %+v, %v", acks, err)
		}
		if ack := does(p, "ann", "payments", 0); ack.Err != nil {
			t.Errorf("another principal: %+v", ack)
		}
		if ack := does(p, "ann", "payments", 10_000); code(ack.Err) != api.GateDenied || ack.Sequence == 0 {
			t.Errorf("another principal is denied: %+v", ack)
		}
		time.Sleep(time.Minute)
		if ack := does(p, "mallory", "payments", 10_000); code(ack.Err) != api.GateDenied || ack.Sequence == 0 {
			t.Errorf("the attempt, a minute later: %+v", ack)
		}
		if ack := does(p, "mallory", "payments", 0); ack.Err != nil {
			t.Errorf("what is permitted, a minute later: %+v", ack)
		}
		g.verify()
	})
}

// TestRateIsNoDenial: events in flight that turn out to be in the chain already make nobody's
// denials, however many are like each other; those that a rate denies are counted all the same.
func TestRateIsNoDenial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := atMost(t, 60)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		tools := func(from, to int) (events []chain.Event) {
			for i := from; i < to; i++ {
				events = append(events, tool(fmt.Sprint(i)))
			}
			return events
		}
		if _, err := submit(t.Context(), p, tools(0, 40)...); err != nil {
			t.Fatal(err)
		}
		acks, err := submit(t.Context(), p, tools(20, 60)...) // 20 resent, 20 new ones
		if err != nil {
			t.Fatal(err)
		}
		for i, ack := range acks {
			if ack.Err != nil {
				t.Errorf("event %d: %v", 20+i, ack.Err)
			}
		}
		if acks, err = submit(t.Context(), p, tools(60, 1060)...); err != nil {
			t.Fatal(err)
		}
		for i, ack := range acks {
			if want := map[bool]api.Code{true: api.GateDenied, false: api.QueueFull}[i < 100]; code(ack.Err) != want {
				t.Errorf("event %d: %v, want %s", 60+i, ack.Err, want)
			}
		}
		if size := g.fsm.View().Head().Size; size > 200 {
			t.Errorf("%d entries", size)
		}
		if len(g.denied) != 2 || g.denied[pipeline.Denial{Principal: "local"}] != 900 {
			t.Errorf("counted are %v", g.denied)
		}
		g.replay()
	})
}

// TestCriticalDenials: each has its entry, also where its principal is told to wait.
func TestCriticalDenials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, err := gates.BuiltIn(gates.Staging)
		if err != nil {
			t.Fatal(err)
		}
		policy.Rules = []gates.Rule{{ID: "crown.jewels", Branch: gates.Judicial, Severity: gates.Critical, When: "kind == 'tool.execute' && subject == 'crown'"}}
		g := newGroupUnder(t, &policy)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		for i := range 300 {
			e := tool(fmt.Sprint(i))
			e.Workspace, e.DeclaredEffect = fmt.Sprint("w", i), &chain.Effect{10_000}
			if i >= 150 {
				e.Workspace, e.Subject = "default", "crown"
			}
			acks, err := submit(t.Context(), p, e)
			if err != nil || (i < 100 || i >= 150) != (code(acks[0].Err) == api.GateDenied && acks[0].Sequence > 0) {
				t.Fatalf("event %d: %+v, %v", i, acks, err)
			}
		}
		g.verify()
	})
}

// TestDeniedPermits: to ask first is no way around the limit; and who has a permit reports
// what it did, whatever it was denied since.
func TestDeniedPermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Staging)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		ask := func(id, workspace string, risk uint16) nodeapi.Ack {
			t.Helper()
			asked := g.permit("local", id, workspace)
			asked.DeclaredEffect = &chain.Effect{risk}
			return g.submitAct(p, asked)
		}
		permit := ask("permit", "default", 0)
		if permit.Err != nil {
			t.Fatal(permit.Err)
		}
		for i := range 50 {
			if ack := ask(fmt.Sprint("alike", i), "default", 10_000); code(ack.Err) != api.GateDenied || (ack.Sequence > 0) != (i < 10) {
				t.Errorf("denied like others: %+v", ack)
			}
		}
		if n := g.denied[pipeline.Denial{Principal: "local", Workspace: "default", Kind: "tool.execute", Gate: "tool.execute", Reasons: "norm>elevate risk>elevate risk>reject"}]; n != 40 {
			t.Errorf("counted are %v", g.denied)
		}
		for i := range 100 {
			ask(fmt.Sprint("other", i), fmt.Sprint("w", i), 10_000)
		}
		if ack := ask("late", "default", 0); code(ack.Err) != api.QueueFull {
			t.Errorf("one more permit: %+v", ack)
		}
		report := tool("report")
		report.Payload, report.Causes = []byte(`{"tool":"t","args_hash":"","agent_id":"a"}`), []uint64{permit.Sequence}
		if acks, err := submit(t.Context(), p, report, tool("more")); err != nil || acks[0].Err != nil || code(acks[1].Err) != api.QueueFull {
			t.Errorf("the report, and an event without a permit: %+v, %v", acks, err)
		}
		g.verify()
	})
}

// act is an event that a node writes for a caller.
func act(principal, kind, id, payload string) fsm.Proposal {
	return fsm.Proposal{
		Event:     chain.Event{Workspace: "system", Source: "test", ID: id, Kind: kind, Payload: []byte(payload), ContentType: "application/json"},
		Principal: principal,
	}
}

// permit asks to be allowed to execute a tool.
func (g *group) permit(principal, id, workspace string) fsm.Proposal {
	g.t.Helper()
	payload, err := json.Marshal(catalog.GovernancePermit{
		Workspace: workspace, Source: "test", Kind: "tool.execute", Effect: []byte("{}"), ExpiresAt: time.Now().Add(time.Hour).UnixNano(),
	})
	if err != nil {
		g.t.Fatal(err)
	}
	asked := act(principal, catalog.KindGovernancePermit, id, string(payload))
	asked.Subject = gates.PermitSubject(workspace, "tool.execute", "test", "")
	return asked
}

// register registers the kind that retire retires.
func (g *group) register(p *pipeline.Pipeline, principal string) {
	g.t.Helper()
	if ack := g.submitAct(p, act(principal, catalog.KindCatalogRegister, "register", `{"kind":"app.x","schema":{},"gate":""}`)); ack.Err != nil {
		g.t.Fatal(ack.Err)
	}
}

func retire(principal string, i int) fsm.Proposal {
	return act(principal, catalog.KindCatalogRetire, fmt.Sprint("retire", i), `{"kind":"app.x","reason":"r"}`)
}

// TestEscalationFlood: what there is no room for among the requests is refused without a
// command, and holds nobody else up.
func TestEscalationFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		policy.Overrides = []gates.Override{{Kind: "agent.spawn", AtLeast: chain.Escalate}, {Kind: catalog.KindCatalogRetire, AtLeast: chain.Escalate}}
		policy.Rules = []gates.Rule{{ID: "tool.rate", Branch: gates.Executive, Severity: gates.Blocking, When: "rate_all(60) >= 1000000"}}
		g := newGroupUnder(t, &policy, func(g *fsm.Genesis) {
			for _, role := range []gates.Role{gates.Operator, gates.Submitter} {
				b, err := json.Marshal(gates.FirstGrant{Principal: "eve", Role: role})
				if err != nil {
					t.Fatal(err)
				}
				g.Grants = append(g.Grants, b)
			}
		})
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		g.register(p, "eve")
		commands := func() int {
			g.mu.Lock()
			defer g.mu.Unlock()
			return g.count
		}
		eve := nodeapi.Caller{Principal: "eve"}
		events := make([]chain.Event, 1000)
		for i := range events {
			events[i] = event(i)
			events[i].Kind, events[i].Payload = "agent.spawn", []byte(`{"agent_id":"a","pid":1,"parent_pid":1,"program":"p"}`)
		}
		pending, err := p.Submit(t.Context(), eve, events)
		if err != nil {
			t.Fatal(err)
		}
		acks, err := pending.Wait(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var waiting int
		for i, ack := range acks {
			switch code(ack.Err) {
			case api.Escalated:
				waiting++
			case api.Precondition:
			default:
				t.Fatalf("event %d: %+v", i, ack)
			}
		}
		if n := commands(); waiting != gates.MaxOpenEach || n > 10 {
			t.Errorf("%d commands for %d requests", n, waiting)
		}
		for i := range gates.MaxOpenEach {
			if ack := g.submitAct(p, g.permit("eve", fmt.Sprint("permit", i), "default")); ack.Err != nil {
				t.Fatalf("permit %d: %+v", i, ack)
			}
		}
		for i := range gates.MaxOpenEach {
			if ack := g.submitAct(p, retire("eve", 1000+i)); code(ack.Err) != api.Escalated {
				t.Fatalf("act %d: %+v", i, ack)
			}
		}
		before := commands()
		for i := range 200 {
			if ack := g.submitAct(p, g.permit("eve", fmt.Sprint("more", i), "default")); code(ack.Err) != api.Precondition {
				t.Fatalf("permit %d: %+v", i, ack)
			}
			ack := g.submitAct(p, retire("eve", i))
			if code(ack.Err) != api.Precondition {
				t.Fatalf("act %d: %+v", i, ack)
			}
		}
		if n := commands() - before; n > 0 {
			t.Errorf("%d commands for what was refused", n)
		}
		pending, err = p.Submit(t.Context(), eve, events[:1])
		if err != nil {
			t.Fatal(err)
		}
		if acks, err := pending.Wait(t.Context()); err != nil || code(acks[0].Err) != api.Escalated || !acks[0].Duplicate {
			t.Errorf("what waits already, again: %+v, %v", acks, err)
		}
		g.replay()
	})
}

// TestEscalationsTravelWithOthers: an act that has to be approved changes nothing yet, so
// nobody waits for it.
func TestEscalationsTravelWithOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy, err := gates.BuiltIn(gates.Development)
		if err != nil {
			t.Fatal(err)
		}
		policy.Overrides = []gates.Override{{Kind: catalog.KindCatalogRetire, AtLeast: chain.Escalate}}
		g := newGroupUnder(t, &policy)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		g.register(p, "local")
		g.mu.Lock()
		g.outcome = func(int) outcome { return waits }
		g.mu.Unlock()
		var all []nodeapi.Pending
		for i := range 4 {
			pending, err := p.Submit(t.Context(), local, []chain.Event{event(i)})
			if i%2 == 1 {
				pending, err = p.SubmitActs(context.Background(), []fsm.Proposal{retire("local", i)})
			}
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, pending)
			synctest.Wait()
		}
		g.mu.Lock()
		if n := len(g.held); n != 4 {
			t.Errorf("%d commands are in flight", n)
		}
		g.mu.Unlock()
		for range 4 {
			g.release()
			synctest.Wait()
		}
		for i, pending := range all {
			want := api.Code("")
			if i%2 == 1 {
				want = api.Escalated
			}
			if acks, err := pending.Wait(t.Context()); err != nil || code(acks[0].Err) != want {
				t.Errorf("%d: %+v, %v", i, acks, err)
			}
		}
		g.verify()
	})
}

// TestMadeUpCauses: events that the state machine refuses count for nothing, and are not
// expected to: none after them is evaluated again.
func TestMadeUpCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := atMost(t, 1_000_000)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		events := make([]chain.Event, 200)
		for i := range events {
			events[i] = tool(fmt.Sprint(i))
			if i%2 == 0 {
				events[i].Causes = []uint64{1 << 40}
			}
		}
		acks, err := submit(t.Context(), p, events...)
		if err != nil {
			t.Fatal(err)
		}
		for i, ack := range acks {
			if want := []api.Code{api.BadField, ""}[i%2]; code(ack.Err) != want {
				t.Errorf("event %d: %+v", i, ack)
			}
		}
		if n := p.Stats().Retries.Load(); n > 0 {
			t.Errorf("%d events were evaluated again", n)
		}
		g.replay()
	})
}

// TestFirstDenialsHaveEntries: also where they are evaluated again, since rules had counted an
// event that came twice.
func TestFirstDenialsHaveEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Staging)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		events := []chain.Event{tool("twin"), tool("twin")}
		for i := range 10 {
			e := tool(fmt.Sprint(i))
			e.DeclaredEffect = &chain.Effect{10_000}
			events = append(events, e)
		}
		acks, err := submit(t.Context(), p, events...)
		if err != nil {
			t.Fatal(err)
		}
		for i, ack := range acks[2:] {
			if code(ack.Err) != api.GateDenied || ack.Sequence == 0 {
				t.Errorf("denial %d: %+v", i, ack)
			}
		}
		if p.Stats().Retries.Load() == 0 {
			t.Error("none was evaluated again")
		}
	})
}

// TestRefusedActs: what the state machine would refuse anyway takes no command, and nobody
// waits for it.
func TestRefusedActs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Production)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		asked := tool("asked")
		asked.DeclaredEffect = &chain.Effect{6000}
		acks, err := submit(t.Context(), p, asked)
		if err != nil || code(acks[0].Err) != api.Escalated {
			t.Fatalf("%+v, %v", acks, err)
		}
		g.mu.Lock()
		g.outcome = func(int) outcome { return waits }
		before := g.count
		g.mu.Unlock()
		pending, err := p.Submit(t.Context(), local, []chain.Event{event(0)})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for i := range 50 {
			forged := g.decide(acks[0].Sequence, gates.Approve)
			forged.ID = fmt.Sprint("forged", i)
			forged.Payload = bytes.Replace(forged.Payload, []byte(`"digest":"`), []byte(`"digest":"0`), 1)
			if ack := g.submitAct(p, forged); code(ack.Err) != api.BadField {
				t.Fatalf("approval %d: %+v", i, ack)
			}
		}
		g.mu.Lock()
		if n := g.count - before; n != 1 {
			t.Errorf("%d commands", n)
		}
		g.mu.Unlock()
		g.release()
		if acks, err := pending.Wait(t.Context()); err != nil || acks[0].Err != nil {
			t.Errorf("%+v, %v", acks, err)
		}
	})
}

// TestProbesSkipRaft checks that an import's question whether an ID is taken costs no command.
func TestProbesSkipRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, stop := start(newGroup(t, gates.Development), new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		probe := event(1)
		probe.Causes = []uint64{1 << 62}
		for i, want := range []api.Code{api.BadField, "", api.Conflict} {
			acks, err := submit(t.Context(), p, []chain.Event{probe, event(1)}[i%2])
			if err != nil || code(acks[0].Err) != want {
				t.Fatalf("event %d: %+v, %v", i, acks, err)
			}
		}
		if n := p.Stats().Events.Load(); n != 1 {
			t.Errorf("raft got %d events", n)
		}
	})
}
