package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// counting returns a replica whose chain has started with a policy that counts events.
func counting(t tb, log func(*raft.Log)) (*replica, *history) {
	t.Helper()
	r, h := newReplica(t, ledgertest.NewMemory()), newHistory(t)
	h.rules = []gates.Rule{{
		ID: "rate.often", Branch: gates.Executive, Severity: gates.Advisory, When: "rate(60) > 1000000 || first_time",
	}}
	for _, l := range []*raft.Log{h.servers("n1"), h.genesis(gates.Development)} {
		log(l)
		if g, ok := r.apply(l)[0].(*fsm.GenesisResult); ok && g.Err != nil {
			t.Fatalf("genesis: %v", g.Err)
		}
	}
	return r, h
}

// many logs n gated events of three principals, evaluated as a leader does.
func (h *history) many(v *fsm.View, n int) *raft.Log {
	events := make([]fsm.Proposal, n)
	for i := range events {
		events[i] = h.event(fmt.Sprint(h.salts), `{"tool":"t"}`)
		events[i].Kind, events[i].Principal = "tool.execute", fmt.Sprint("p", i%3)
		h.judge(v, &events[i])
	}
	return h.batch(v.Revision(), events...)
}

// TestCatchUpCounts checks that a replica that fetched the chain has the same counts as the others.
func TestCatchUpCounts(t *testing.T) {
	leader, h := counting(t, func(*raft.Log) {})
	leader.results(h.many(leader.View(), 1500))
	r, manifest := follower(t, leader, h)
	r.fetcher.dieAfter = 900
	_ = r.catchup.Attempt(testContext)
	r = r.crash(0)
	if got, err := install(r, manifest, h.index); got != fsm.NotReady {
		t.Fatalf("admit: %v %v", got, err)
	}
	catchUp(r)
	restore(t, r, leader, manifest)
	l := h.many(leader.View(), 5)
	leader.results(l)
	r.results(l)
	if r.everything() != leader.everything() {
		t.Error("it differs later")
	}
}

// TestViewsStay checks that a view doesn't change, whatever is applied, forecast or replayed after
// it.
func TestViewsStay(t *testing.T) {
	r, h := counting(t, func(*raft.Log) {})
	var views []*fsm.View
	var states [][]byte
	keep := func(v *fsm.View) {
		t.Helper()
		state, err := v.EncodeState()
		if err != nil {
			t.Fatal(err)
		}
		views, states = append(views, v), append(states, state)
	}
	for range 5 {
		keep(r.View())
		h.stamp += 45e9
		l := h.many(r.View(), 30)
		first := r.View().Forecast(nil)
		for _, forecast := range []*fsm.Forecast{first, r.View().Forecast(first)} {
			for i := range 30 {
				e := h.gated(r.View(), fmt.Sprint("expected", i), 0)
				forecast.Expect(&e, h.stamp)
			}
		}
		r.results(l)
	}
	replay := fsm.NewReplay()
	for seq := range r.View().Head().Size {
		record, err := r.store.Record(seq)
		if err != nil {
			t.Fatal(err)
		}
		if err := replay.CheckSealed(&record, new(chain.Layout)); err != nil {
			t.Fatal(err)
		}
		if seq%20 == 10 {
			keep(replay.View())
		}
	}
	for i, v := range views {
		if state, err := v.EncodeState(); err != nil || !bytes.Equal(state, states[i]) {
			t.Errorf("view %d has changed (%v)", i, err)
		}
	}
}

// TestGrantedEventsCountOnce checks that an event is counted when it is escalated or permitted, and
// not again when it is sealed.
func TestGrantedEventsCountOnce(t *testing.T) {
	r, h := counting(t, func(*raft.Log) {})
	before, err := r.View().EncodeState()
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range []func(*chain.Verdict){
		func(v *chain.Verdict) { v.Request = 3 },
		func(v *chain.Verdict) { v.Permit = 3 },
	} {
		p := h.gated(r.View(), fmt.Sprint(h.salts), 0)
		change(p.Verdict)
		r.results(h.batch(1, p))
		if after, err := r.View().EncodeState(); err != nil || !bytes.Equal(before, after) {
			t.Errorf("%+v was counted (%v)", p.Verdict, err)
		}
	}
	r.results(h.batch(1, h.gated(r.View(), "counts", 0)))
	if after, err := r.View().EncodeState(); err != nil || bytes.Equal(before, after) {
		t.Errorf("a permitted event was not counted (%v)", err)
	}
}
