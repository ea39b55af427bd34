package pipeline_test

import (
	"context"
	"errors"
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

func TestLeaderCommitsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{CommandBytes: 2000})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		var pendings []nodeapi.Pending
		for i := range 500 {
			pending, err := p.Submit(t.Context(), local, []chain.Event{event(i)})
			if err != nil {
				t.Fatal(err)
			}
			pendings = append(pendings, pending)
		}
		last := uint64(0)
		for i, pending := range pendings {
			acks, err := pending.Wait(t.Context())
			if err != nil || acks[0].Err != nil {
				t.Fatalf("event %d: %+v, %v", i, acks, err)
			}
			if acks[0].Sequence <= last {
				t.Fatalf("event %d has sequence %d after %d", i, acks[0].Sequence, last)
			}
			last = acks[0].Sequence
		}
		g.checkOrder(500)
	})
}

// TestUnknownOutcomesAreRetried loses commands in every way. Each event must still be in the
// chain once, and its caller must learn that.
func TestUnknownOutcomesAreRetried(t *testing.T) {
	for name, what := range map[string]outcome{"lost": lost, "lost but in the log": lostInLog, "not leader": notLeader, "not applied": notApplied} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, gates.Development)
				g.outcome = func(n int) outcome {
					if n%3 != 2 {
						return what
					}
					return commits
				}
				p, stop := start(g, new(mesh), "n1", pipeline.Limits{CommandBytes: 1500})
				defer stop()
				p.SetRole(pipeline.Role{Leading: true})
				var events []chain.Event
				for i := range 100 {
					events = append(events, event(i))
				}
				acks, err := submit(t.Context(), p, events...)
				if err != nil {
					t.Fatal(err)
				}
				for i, a := range acks {
					if a.Err != nil {
						t.Errorf("event %d: %v", i, a.Err)
					}
				}
				if ids := g.sealed(); len(ids) != 100 {
					t.Errorf("%d events in the chain, want 100", len(ids))
				}
			})
		})
	}
}

// TestKnownEventIsNotLogged checks that an event that was committed, or waits for approval, is
// answered from the chain if it is submitted again. In raft's log, it would outlive its
// redaction.
func TestKnownEventIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Production)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		sealed, waiting := event(0), event(1)
		waiting.Kind, waiting.Payload, waiting.DeclaredEffect = "tool.register", []byte(`{"tool_name":"t"}`), &chain.Effect{6000}
		for _, again := range []bool{false, true} {
			commands := g.count
			acks, err := submit(t.Context(), p, sealed, waiting)
			if err != nil || acks[0].Err != nil || acks[0].Duplicate != again || code(acks[1].Err) != api.Escalated || acks[1].Duplicate != again {
				t.Errorf("again: %t: %+v, %v", again, acks, err)
			}
			if logged := g.count > commands; logged == again {
				t.Errorf("again: %t: logged: %t", again, logged)
			}
		}
	})
}

func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		p.SetRole(pipeline.Role{Leader: "n2"})
		p.SetRole(pipeline.Role{})
		begin := time.Now()
		acks, err := submit(ctx, p, event(0))
		if err != nil || code(acks[0].Err) != api.NoLeader {
			t.Fatalf("got %+v, %v", acks, err)
		}
		if d := time.Since(begin); d != 3*time.Second {
			t.Errorf("gave up after %v, want the caller's 3s", d)
		}
		// An event that was given up is never sent.
		p.SetRole(pipeline.Role{Leading: true})
		synctest.Wait()
		if ids := g.sealed(); len(ids) != 0 {
			t.Errorf("an event that was answered \"not written\" is in the chain: %v", ids)
		}
		if n := p.QueueLen(); n != 0 {
			t.Errorf("%d events wait for nobody", n)
		}
	})
}

// TestLeaderless checks that events fail before their callers' deadline once no leader has been
// known for long, and that a node's own events continue to wait.
func TestLeaderless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{Leaderless: 4 * time.Second})
		defer stop()
		seen := chain.Event{
			Workspace: "system", Source: "test", ID: "0", Kind: catalog.KindMeshDisconnect,
			Payload: []byte(`{"node_id":"x","address":"","reason":""}`), ContentType: "application/json",
		}
		own, err := p.SubmitActs(context.Background(), []fsm.Proposal{{Event: seen, Principal: fsm.NodePrincipal("n1")}})
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []struct {
			code api.Code
			took time.Duration
		}{{api.NotReady, 4 * time.Second}, {api.NotReady, 0}, {api.NoLeader, 4 * time.Second}, {api.NoLeader, 0}} {
			if i == 2 {
				if p.Leaderless() == 0 {
					t.Error("the node does not say that it has no leader")
				}
				p.SetRole(pipeline.Role{Leading: true})
				if acks, err := own.Wait(t.Context()); err != nil || acks[0].Err != nil {
					t.Errorf("the node's own event: %+v, %v", acks, err)
				}
				p.SetRole(pipeline.Role{})
				if p.Leaderless() != 0 {
					t.Error("the node gives up at once")
				}
			}
			begin := time.Now()
			acks, err := submit(t.Context(), p, event(1))
			if took := time.Since(begin); err != nil || code(acks[0].Err) != want.code || took != want.took {
				t.Errorf("event %d after %v: %+v, %v; want %s after %v", i, took, acks, err, want.code, want.took)
			}
		}
		p.SetRole(pipeline.Role{Leading: true})
		if acks, err := submit(t.Context(), p, event(1)); err != nil || acks[0].Err != nil {
			t.Errorf("with a leader: %+v, %v", acks, err)
		}
		g.checkOrder(2)
	})
}

func TestDeadlineWithOpenOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		g.outcome = func(int) outcome { return waits }
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		acks, err := submit(ctx, p, event(0))
		if err != nil || code(acks[0].Err) != api.UnknownOutcome {
			t.Fatalf("got %+v, %v", acks, err)
		}
		g.release()
		synctest.Wait()
		g.checkOrder(1)
	})
}

// TestSubmitEndsWithItsCaller checks that no event is queued if its caller is gone.
func TestSubmitEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := p.Submit(ctx, local, []chain.Event{event(0), event(1)}); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		synctest.Wait()
		g.checkOrder(0)
	})
}

func TestQueueFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{QueueEvents: 3})
		defer stop()
		var err error
		for i := range 4 {
			_, err = p.Submit(t.Context(), local, []chain.Event{event(i)})
		}
		var e *api.Error
		if !errors.As(err, &e) || e.Code != api.QueueFull || e.RetryAfterMillis == 0 {
			t.Fatalf("fourth event: %v", err)
		}
		p.SetRole(pipeline.Role{Leading: true})
		synctest.Wait()
		g.checkOrder(3)
		if _, err := p.Submit(t.Context(), local, []chain.Event{event(3)}); err != nil {
			t.Errorf("after the queue drained: %v", err)
		}
		synctest.Wait()
		g.checkOrder(4)
	})
}

// TestRequestLargerThanQueue checks that no limit on the queue refuses a request for ever, on a leader or a follower.
func TestRequestLargerThanQueue(t *testing.T) {
	for _, limits := range []pipeline.Limits{{QueueEvents: 1}, {QueueBytes: 1}} {
		synctest.Test(t, func(t *testing.T) {
			g, m := newGroup(t, gates.Development), new(mesh)
			leader, stopLeader := start(g, m, "n1", limits)
			defer stopLeader()
			follower, stopFollower := start(g, m, "n2", limits)
			defer stopFollower()
			pending, err := follower.Submit(t.Context(), local, []chain.Event{event(0), event(1), event(2)})
			if err != nil {
				t.Fatalf("%+v: an empty queue: %v", limits, err)
			}
			if _, err := follower.Submit(t.Context(), local, []chain.Event{event(3)}); code(err) != api.QueueFull {
				t.Errorf("%+v: a queue beyond its limit: %v", limits, err)
			}
			leader.SetRole(pipeline.Role{Leading: true})
			follower.SetRole(pipeline.Role{Leader: "n1"})
			if _, err := pending.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			g.checkOrder(3)
		})
	}
}

// TestGivenUpMakesRoom checks that unsent events don't fill the queue after their callers have
// left.
func TestGivenUpMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{QueueEvents: 8})
		defer stop()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		patient := submitAll(t, p, 0, 7)
		if acks, err := submit(ctx, p, event(99)); err != nil || code(acks[0].Err) != api.NotReady {
			t.Fatalf("got %+v, %v", acks, err)
		}
		patient = append(patient, submitAll(t, p, 7, 8)...)
		if _, err := p.Submit(t.Context(), local, []chain.Event{event(8)}); code(err) != api.QueueFull {
			t.Errorf("a ninth event: %v", err)
		}
		p.SetRole(pipeline.Role{Leading: true})
		waitAll(t, patient)
		g.checkOrder(8)
	})
}

// TestNobodyWaitsAnyMore checks that a lost event is not sent again after its caller has left.
func TestNobodyWaitsAnyMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		m := new(mesh)
		m.setSilent("n1")
		p, stop := start(g, m, "n2", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leader: "n1"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if acks, err := submit(ctx, p, event(0)); err != nil || code(acks[0].Err) != api.UnknownOutcome {
			t.Fatalf("got %+v, %v", acks, err)
		}
		p.SetRole(pipeline.Role{Leading: true})
		waitAll(t, submitAll(t, p, 1, 2))
		if ids := g.sealed(); len(ids) != 1 || ids[0] != "1" {
			t.Errorf("in the chain are %v, want event 1", ids)
		}
		if n := p.QueueLen(); n != 0 {
			t.Errorf("%d events wait for nobody", n)
		}
	})
}
