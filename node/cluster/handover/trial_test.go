package handover

import (
	"slices"
	"testing"
)

func TestFutile(t *testing.T) {
	fast, slow, idle := ms(1, 5), ms(101, 5), Syncs{}
	times := func(n int, s ...Syncs) []Syncs { return slices.Repeat(s, n) }
	for name, test := range map[string]struct {
		count    int
		checks   []Syncs // of the successor, before the last one
		last     Syncs
		previous Syncs // of the previous leader, now
		want     bool
	}{
		"no handover":                  {0, nil, slow, fast, false},
		"slow at once":                 {1, nil, slow, fast, true},
		"slow after a rest":            {1, times(9, idle), slow, fast, true},
		"slow in bursts":               {1, times(9, fast, fast, fast, slow), slow, fast, true},
		"slow after it helped":         {1, times(4, fast), slow, fast, false},
		"slow after the overload":      {1, append(times(60, slow), times(4, fast)...), slow, fast, false},
		"a second handover is doubted": {2, times(15, fast), slow, fast, true},
		"a second handover helped":     {2, times(16, fast), slow, fast, false},
		"much slower than before":      {1, nil, ms(400, 5), fast, false},
		"the previous leader is slow":  {1, nil, slow, slow, false},
	} {
		trial := Trial{From: "previous", Before: slow, Count: test.count}
		for _, own := range append(test.checks, test.last) {
			trial = trial.Observe(own)
		}
		previous := Peer{ID: "previous", Syncs: test.previous}
		if got := (Check{Own: test.last, Trial: trial, Peers: []Peer{previous}}).Futile(); got != test.want {
			t.Errorf("%s: %t at the successor", name, got)
		}
		if got := (Check{Own: test.last, Peers: []Peer{previous, {ID: "successor", Trial: trial}}}).Futile(); got != test.want {
			t.Errorf("%s: %t at another leader", name, got)
		}
	}
}
