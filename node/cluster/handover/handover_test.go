//level:full

package handover

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func ms(log, ledger time.Duration) Syncs {
	return Syncs{log * time.Millisecond, ledger * time.Millisecond}
}

func TestDecide(t *testing.T) {
	fast, slow, idle := ms(1, 5), ms(101, 5), Syncs{}
	always := func(s Syncs) []Syncs { return slices.Repeat([]Syncs{s}, 10) }
	for name, test := range map[string]struct {
		own    []Syncs // one per second
		voters int
		peers  []Syncs
		change func(first *Peer)
		want   string
	}{
		"healthy":              {always(fast), 3, []Syncs{fast, fast}, nil, ""},
		"slow log":             {always(slow), 3, []Syncs{ms(2, 5), fast}, nil, "p1 at 3"},
		"slow ledger":          {always(ms(1, 500)), 3, []Syncs{fast, fast}, nil, "p0 at 3"},
		"both slow":            {always(ms(101, 500)), 3, []Syncs{fast, fast}, nil, "p0 at 3"},
		"all slow":             {always(slow), 3, []Syncs{ms(60, 5), ms(50, 5)}, nil, ""},
		"busy machine":         {always(ms(15, 50)), 3, []Syncs{fast, fast}, nil, ""},
		"one slow sync":        {[]Syncs{ms(4000, 0), idle, idle, idle, idle, fast}, 3, []Syncs{fast, fast}, nil, ""},
		"bursts":               {[]Syncs{slow, slow, fast, slow, slow, slow, fast}, 3, []Syncs{fast, fast}, nil, ""},
		"few events":           {[]Syncs{slow, idle, slow, idle, slow}, 3, []Syncs{fast, fast}, nil, "p0 at 4"},
		"one node":             {always(slow), 1, nil, nil, ""},
		"two nodes":            {always(slow), 2, []Syncs{fast}, nil, ""},
		"a peer is silent":     {always(slow), 3, []Syncs{fast}, nil, ""},
		"a peer has no syncs":  {always(slow), 3, []Syncs{fast, idle}, nil, ""},
		"three of five faster": {always(slow), 5, []Syncs{slow, fast, fast, fast}, nil, "p1 at 3"},
		"two of five faster":   {always(slow), 5, []Syncs{slow, slow, fast, fast}, nil, ""},
		"slow in other stores": {always(slow), 3, []Syncs{ms(1, 500), ms(1, 500)}, nil, ""},
		"a peer lags":          {always(slow), 3, []Syncs{fast, fast}, func(p *Peer) { p.Applied-- }, ""},
		"a peer is unfit":      {always(slow), 3, []Syncs{fast, fast}, func(p *Peer) { p.Fit = false }, "p1 at 3"},
	} {
		c := Check{Applied: 7, Voters: test.voters}
		for i, s := range test.peers {
			c.Peers = append(c.Peers, Peer{ID: fmt.Sprint("p", i), Syncs: s, Applied: 7, Fit: true})
		}
		if test.change != nil {
			test.change(&c.Peers[0])
		}
		var s Suspicion
		var to *Peer
		got := ""
		for i, own := range test.own {
			c.Now, c.Own = time.Unix(int64(i), 0), own
			if s, to = Decide(s, c); to != nil {
				got = fmt.Sprintf("%s at %d", to.ID, i)
				break
			}
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestMeter(t *testing.T) {
	var m Meter
	for i, took := range append(slices.Repeat([]time.Duration{2}, 100), 900, 7, 8) {
		m.Observe(time.Unix(int64(i), 0), took)
	}
	for after, want := range map[int64]time.Duration{0: 2, 99: 8, 102: 0} {
		if got := m.Median(time.Unix(after, 0)); got != want {
			t.Errorf("after %d: got %v, want %v", after, got, want)
		}
	}
}
