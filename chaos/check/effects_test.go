package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
)

func TestEffects(t *testing.T) {
	measured := func(state history.EffectState) history.Fault {
		return history.Fault{Kind: "disk", Nodes: []string{string(state)}, Effect: &history.Effect{State: state}}
	}
	for name, c := range map[string]struct {
		faults           []history.Fault
		ok, inconclusive bool
	}{
		"one of two had an effect": {faults: []history.Fault{measured(history.NoEffect), measured(history.Effective)}, ok: true},
		"a kill":                   {faults: []history.Fault{{Kind: "kill"}}, ok: true},
		"none had an effect":       {faults: []history.Fault{measured(history.NoEffect), {Kind: "heal"}}, inconclusive: true},
		"none happened":            {inconclusive: true},
		"one is contradicted":      {faults: []history.Fault{measured(history.Effective), measured(history.Contradicted)}},
	} {
		h, f := of(nil)
		h.Planned = 2
		h.Faults = c.faults
		if v := verdictOf(t, h, f, check.Effects); v.OK != c.ok || v.Inconclusive != c.inconclusive {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

// TestExpectations judges a fault from second 2 to 6, before which n1 led in term 2.
func TestExpectations(t *testing.T) {
	const s = time.Second
	during := appended(1, 1, 3*s, 4*s, 1)
	retry := []history.Op{appended(1, 1, s, 3*s, 1), during}
	retry[0].Outcome = history.Unknown
	leads := func(at time.Duration, name string, term uint64) history.Sample {
		return history.Sample{At: at, Nodes: []history.NodeSample{{Name: name, Leads: true, Term: term}}}
	}
	has := func(at time.Duration, size uint64) history.Sample {
		return history.Sample{At: at, Nodes: []history.NodeSample{{Name: "n1", Up: true, Answered: true, Size: size}, {Name: "n2", Size: 9}}}
	}
	n1 := []string{"n1"}
	for name, c := range map[string]struct {
		want    history.Want
		on      []string
		ops     []history.Op
		sample  history.Sample
		instead string
	}{
		"writes":                     {want: history.WantWrites, ops: []history.Op{during}},
		"a write after the repair":   {want: history.WantWrites, ops: []history.Op{appended(1, 1, 3*s, 7*s, 1)}, instead: "no new event"},
		"no writes":                  {want: history.WantNoWrites, ops: []history.Op{appended(1, 1, 3*s, 7*s, 1)}},
		"a retry of an older one":    {want: history.WantNoWrites, ops: retry},
		"an unexpected write":        {want: history.WantNoWrites, ops: []history.Op{during}, instead: "the cluster acknowledged"},
		"no client":                  {want: history.WantNoWrites, instead: "no client tried"},
		"only others commit":         {want: history.WantNoWrites, on: n1, ops: []history.Op{during}, sample: has(5*s, 1)},
		"it answers only afterwards": {want: history.WantNoWrites, on: n1, ops: []history.Op{during}, sample: has(7*s, 2), instead: "never told"},
		"it commits too":             {want: history.WantNoWrites, on: n1, ops: []history.Op{during}, sample: has(5*s, 2), instead: "n1 committed"},
		"a new leader":               {want: history.WantNewLeader, sample: leads(5*s, "n2", 3)},
		"a late election":            {want: history.WantNewLeader, sample: leads(7*s, "n2", 3), instead: "no other node"},
		"an older leader":            {want: history.WantNewLeader, sample: leads(5*s, "n2", 1), instead: "no other node"},
		"the same leader":            {want: history.WantSameLeader, sample: leads(5*s, "n1", 2)},
		"an unexpected leader":       {want: history.WantSameLeader, sample: leads(5*s, "n2", 3), instead: "n2 was elected"},
		"no leader":                  {want: history.WantSameLeader, sample: has(5*s, 1), instead: "no node led"},
	} {
		h, f := of([]int{1}, c.ops...)
		h.Samples = []history.Sample{c.sample}
		h.Expectations = []history.Expectation{{Want: c.want, On: c.on, From: 2 * s, Until: 6 * s, Leader: "n1", Term: 2}}
		if v := verdictOf(t, h, f, check.Expectations); v.OK != (c.instead == "") || !strings.Contains(strings.Join(v.Evidence, ""), c.instead) {
			t.Errorf("%s: %q", name, v.Evidence)
		}
	}
	h, f := of(nil)
	h.Expectations = []history.Expectation{{Want: history.WantNoWrites}}
	if v := verdictOf(t, h, f, check.Expectations); v.OK {
		t.Error("a fault that didn't happen meets its expectation")
	}
}
