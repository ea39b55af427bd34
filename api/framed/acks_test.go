//level:full

package framed_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
)

func verdict(change func(*chain.Verdict)) *chain.Verdict {
	v := &chain.Verdict{
		Gate: "agent.spawn", Decision: chain.Warn, Revision: 3, PolicyHash: chain.Hash{1}, Declared: &chain.Effect{}, Profile: "cel/1",
		Rules:  []chain.RuleOutcome{{ID: "R1", Severity: "warning"}},
		Counts: []chain.Count{{Name: "a", Value: 1}, {Name: "b", Value: 2}}, Reasons: []string{"R1"},
	}
	change(v)
	return v
}

func roundTrip(t *testing.T, acks ...framed.Ack) (payload []byte, got []framed.Ack) {
	t.Helper()
	payload, err := framed.AppendAcks(nil, acks)
	if err == nil {
		got, err = framed.ReadAcks(nil, payload)
	}
	if diff := cmp.Diff(acks, got); err != nil || diff != "" {
		t.Fatalf("%v (-sent +read):\n%s", err, diff)
	}
	return payload, got
}

// TestAcksKeepVerdicts checks that a verdict arrives whole if any one field differs from its predecessor's.
func TestAcksKeepVerdicts(t *testing.T) {
	changes := map[string][]func(*chain.Verdict){
		"Gate":       {func(v *chain.Verdict) { v.Gate = "agent.exit" }},
		"Decision":   {func(v *chain.Verdict) { v.Decision = chain.Deny }},
		"Revision":   {func(v *chain.Verdict) { v.Revision++ }},
		"PolicyHash": {func(v *chain.Verdict) { v.PolicyHash[31]++ }},
		"Declared":   {func(v *chain.Verdict) { v.Declared = nil }, func(v *chain.Verdict) { v.Declared[0]++ }},
		"Effective":  {func(v *chain.Verdict) { v.Effective[0]++ }},
		"Rules":      {func(v *chain.Verdict) { v.Rules[0].Failed = true }},
		"Profile":    {func(v *chain.Verdict) { v.Profile = "" }},
		"Request":    {func(v *chain.Verdict) { v.Request++ }},
		"Permit":     {func(v *chain.Verdict) { v.Permit++ }},
		"Reasons":    {func(v *chain.Verdict) { v.Reasons = nil }},
		"Emergency":  {func(v *chain.Verdict) { v.Emergency++ }},
		"Counts": {
			func(v *chain.Verdict) { v.Counts[1].Value = 1 << 63 },
			func(v *chain.Verdict) { v.Counts[1].Name = "c" },
			func(v *chain.Verdict) { v.Counts = v.Counts[:1] },
		},
	}
	usual := framed.Ack{Verdict: verdict(func(*chain.Verdict) {})}
	for field := range reflect.TypeFor[chain.Verdict]().Fields() {
		if changes[field.Name] == nil {
			t.Errorf("no test changes field %s", field.Name)
		}
		for _, change := range changes[field.Name] {
			roundTrip(t, usual, framed.Ack{Verdict: verdict(change)}, framed.Ack{}, usual, usual)
		}
	}
}

// TestAcksShareNothing checks that a repeated verdict is short, and that each caller may change its own.
func TestAcksShareNothing(t *testing.T) {
	a := framed.Ack{Sequence: 1 << 40, Time: 1 << 60, Hash: chain.Hash{31: 1}, Verdict: verdict(func(*chain.Verdict) {})}
	one, _ := roundTrip(t, a)
	two, got := roundTrip(t, a, a)
	if size := len(two) - len(one); size != 51 {
		t.Errorf("the second acknowledgement has %d bytes, want 51", size)
	}
	v := got[0].Verdict
	v.Declared[0], v.Rules[0].ID, v.Counts[0].Name, v.Reasons[0] = 1, "x", "x", "x"
	if diff := cmp.Diff(a, got[1]); diff != "" {
		t.Errorf("a change of the first verdict reached the second:\n%s", diff)
	}
}

func TestMalformedAcks(t *testing.T) {
	first := framed.Ack{Verdict: verdict(func(*chain.Verdict) {})}
	denied := framed.Ack{Duplicate: true, Verdict: first.Verdict, Err: &api.Error{Code: api.GateDenied, Message: "denied", HasSequence: true}}
	one, _ := roundTrip(t, first)
	two, _ := roundTrip(t, first, denied)
	bad := [][]byte{two[len(one):], slices.Concat([]byte{0x80}, one[1:]), slices.Concat([]byte{6}, one[1:])}
	for n := 1; n < len(two); n++ {
		if n != len(one) {
			bad = append(bad, two[:n])
		}
	}
	for _, payload := range bad {
		if acks, err := framed.ReadAcks(nil, payload); !errors.Is(err, framed.ErrMalformed) {
			t.Errorf("%x: got %v, %v", payload, acks, err)
		}
	}
}
