package fsm_test

import (
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

const year = int64(8760 * time.Hour)

// TestRecoverTime checks that a recovery sets the time back after a clock was a year ahead.
// Verifiers and new replicas accept this, and so do the events in the tail.
func TestRecoverTime(t *testing.T) {
	r, h := governed(t, gates.Production, gates.Rule{
		ID: "tool.rate", Branch: gates.Executive, Severity: gates.Advisory, When: "gate == 'tool.execute' && rate(5) >= 2",
	})
	h.who = "sven"
	add := func(events ...fsm.Proposal) {
		t.Helper()
		for _, result := range r.results(h.batch(r.View().Revision(), events...)) {
			if result.Err != nil || result.Status != fsm.Appended {
				t.Fatalf("%+v", result)
			}
		}
	}
	add(h.event("before", "{}"), h.gated(r.View(), "tool-before", 0))
	right := h.stamp
	h.stamp += year
	ahead := r.View().Head().Size
	add(h.event("during", "{}"), h.gated(r.View(), "tool-during", 0))
	tail := h.batch(r.View().Revision(), h.gated(r.View(), "maybe", 0), h.gated(r.View(), "maybe-2", 0)).Data
	how := h.recovery("the clock was ahead")
	how.Now, how.Tail = right+int64(time.Minute), [][]byte{tail}
	r.recover(how)

	size, last := ahead+2, r.View().Head()
	if first := r.header(size); first.Kind != catalog.KindChainRecover || first.Time != how.Now {
		t.Errorf("%s at %d, want %d", first.Kind, first.Time, how.Now)
	}
	if p := r.payload(size); p["ahead_from"] != float64(ahead) || p["ahead_by"] != float64(r.header(size-1).Time+1-how.Now) {
		t.Errorf("it says %v, and entry %d was the first that was ahead", p, ahead)
	}
	if last.Size != size+4 || last.Time-how.Now > int64(time.Second) {
		t.Errorf("%d entries after the recovery, the last one %v after it", last.Size-size, time.Duration(last.Time-how.Now))
	}
	h.stamp = how.Now + int64(time.Minute)
	add(h.event("after", "{}"), h.gated(r.View(), "tool-after", 0))
	if at := r.View().Head().Time; at-h.stamp > 1000 {
		t.Errorf("what comes later is stamped %v ahead", time.Duration(at-h.stamp))
	}
	r.verify()
	if err := r.vote(); err != nil {
		t.Errorf("a voter finds %v", err)
	}

	late := newReplica(t, ledgertest.NewMemory())
	late.fetcher.peer = r.store
	if !installed(late, r.snapshot(), h.index) {
		t.Error("a new replica does not take it")
	}

	list := entries(r)
	list[size].Header.Time++
	replay := fsm.NewReplay()
	var err error
	for i := range list[:size+1] {
		err = replay.Check(&list[i])
	}
	if err == nil {
		t.Error("a recovery may have another time than it says")
	}
}

// TestRecoverKeepsTime checks that a recovery doesn't set the time back if its clock is ahead of
// the chain, or only slightly behind.
func TestRecoverKeepsTime(t *testing.T) {
	for _, behind := range []time.Duration{-time.Hour, 0, 20 * time.Second} {
		r, h := cluster3(t)
		before := r.View().Head()
		how := h.recovery("")
		how.Now = before.Time - int64(behind)
		r.recover(how)
		if got := r.header(before.Size); got.Time != before.Time+1 || r.payload(before.Size)["ahead_by"] != nil {
			t.Errorf("by a clock that is %v behind it is stamped %v after the entry before", behind, time.Duration(got.Time-before.Time))
		}
	}
}
