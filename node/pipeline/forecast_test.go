package pipeline_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// atMost returns a group whose policy lets each principal execute so many tools an hour.
func atMost(t *testing.T, n int) *group {
	t.Helper()
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	policy.Rules = []gates.Rule{{
		ID: "tool.rate", Branch: gates.Executive, Severity: gates.Blocking,
		When: fmt.Sprintf("gate == 'tool.execute' && rate(60) >= %d", n),
	}}
	return newGroupUnder(t, &policy)
}

func tool(id string) chain.Event {
	e := event(0)
	e.ID, e.Kind, e.Payload = id, "tool.execute", []byte(`{"agent_id":"a","tool":"t","args_hash":"h"}`)
	return e
}

// replay verifies the group's chain with all of its verdicts.
func (g *group) replay() fsm.ReplayReport {
	g.t.Helper()
	replay := fsm.NewReplay()
	for seq := range g.fsm.View().Head().Size {
		rec, err := g.store.Record(seq)
		if err != nil {
			g.t.Fatal(err)
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			g.t.Fatal(err)
		}
		envelope, err := chain.DecodeEnvelope(rec.Envelope)
		if err != nil {
			g.t.Fatal(err)
		}
		if err := replay.Check(&chain.Entry{Record: rec, Header: h, Envelope: &envelope}); err != nil {
			g.t.Fatal(err)
		}
	}
	return replay.Report()
}

// TestRatesCountWhatIsInFlight: a burst does not pass by a rate because nothing of it is
// sealed yet, and no event is evaluated twice for it.
func TestRatesCountWhatIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := atMost(t, 5)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		g.outcome = func(int) outcome { return waits }
		var all []nodeapi.Pending
		for i := range 12 {
			pending, err := p.Submit(t.Context(), local, []chain.Event{tool(fmt.Sprint(i))})
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, pending)
			synctest.Wait() // each is a command of its own, up to four
		}
		for range 4 {
			g.release()
			synctest.Wait()
		}
		for i, pending := range all {
			acks, err := pending.Wait(t.Context())
			want := api.GateDenied
			if i < 5 {
				want = ""
			}
			if err != nil || code(acks[0].Err) != want {
				t.Errorf("event %d: %+v, %v, want %q", i, acks, err, want)
			}
		}
		if n := p.Stats().Retries.Load(); n != 0 {
			t.Errorf("%d events were evaluated again", n)
		}
		if got := g.replay().Verdicts; got != 12 {
			t.Errorf("%d verdicts", got)
		}
	})
}

// TestTwinsHoldNobodyUp: of events that come twice at a time one counts, and clients that send
// many of them have others evaluated again now and then, but not for ever.
func TestTwinsHoldNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := atMost(t, 1_000_000)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{CommandBytes: 4096})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		g.mu.Lock()
		g.outcome = func(int) outcome { return waits }
		g.mu.Unlock()
		done := make(chan struct{})
		go func() { // the disk, in the bubble's time
			for {
				select {
				case <-done:
					return
				case <-time.After(time.Millisecond):
					g.release()
				}
			}
		}()
		const each, twins = 50, 40
		results := make(chan error)
		client := func(events func(i int) []chain.Event) {
			for i := range each {
				acks, err := submit(t.Context(), p, events(i)...)
				for _, a := range acks {
					if err == nil {
						err = a.Err
					}
				}
				if err != nil {
					results <- err
					return
				}
			}
			results <- nil
		}
		for range 2 {
			go client(func(i int) []chain.Event {
				events := make([]chain.Event, twins)
				for k := range events {
					events[k] = tool(fmt.Sprint("twin", i, "/", k))
				}
				return events
			})
		}
		for c := range 4 {
			go client(func(i int) []chain.Event { return []chain.Event{tool(fmt.Sprint("new", c, "/", i))} })
		}
		began := time.Now()
		for range 6 {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
		close(done)
		if n := p.Stats().Retries.Load(); n == 0 || n > 3*(4+twins)*each {
			t.Errorf("%d events were evaluated again, of %d", n, (4+twins)*each)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("it took %v", took)
		}
		if got := g.replay().Verdicts; got != (4+twins)*each {
			t.Errorf("%d verdicts", got)
		}
	})
}

// TestRatesAcrossMinutes: events that come while the minute changes, or with a clock that
// is behind the chain, are evaluated for the minute that they are sealed in.
func TestRatesAcrossMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := atMost(t, 1_000_000)
		p, stop := start(g, new(mesh), "n1", pipeline.Limits{})
		defer stop()
		p.SetRole(pipeline.Role{Leading: true})
		<-time.After(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute - 20)))
		for i := range 3 {
			events := make([]chain.Event, 30)
			for j := range events {
				events[j] = tool(fmt.Sprint(i, "/", j))
			}
			acks, err := submit(t.Context(), p, events...)
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range acks {
				if a.Err != nil {
					t.Error(a.Err)
				}
			}
		}
		if n := p.Stats().Retries.Load(); n != 0 {
			t.Errorf("%d events were evaluated again", n)
		}
		if got := g.replay().Verdicts; got != 90 {
			t.Errorf("%d verdicts", got)
		}
	})
}
