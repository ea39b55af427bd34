package effects_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/effects"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/faults/probe"
)

const ms = time.Millisecond

// wire says what the link from n1 to n2 really does in one round.
type wire struct {
	// lost and late are numbers among 20 packets.
	lost, late int
	delay      time.Duration
	// written and read are added to the counts of a connection.
	written, read int64
	down          bool // n2 doesn't answer
}

// lab feeds a Tracker with rounds of 250 ms.
type lab struct {
	effects.Tracker
	now           time.Time
	written, read int64
	flying        []probe.Probe
}

var oneToTwo = []effects.Pair{{From: "n1", To: "n2"}}

func onLink(l faults.Link) effects.Claim { return effects.Claim{Link: l, Pairs: oneToTwo} }

func slow(d time.Duration) effects.Claim { return onLink(faults.Link{Delay: faults.Duration(d)}) }

// inject starts a lab with faults, whose IDs count from 1.
func inject(claims ...effects.Claim) *lab {
	l := &lab{now: time.Unix(1e9, 0)}
	l.set(claims...)
	return l
}

func (l *lab) set(claims ...effects.Claim) {
	byID := make(map[int]effects.Claim)
	for i, c := range claims {
		byID[i+1] = c
	}
	l.Update(l.now, byID)
	for id := range byID {
		if from, _ := l.Window(id); from.IsZero() {
			l.Confirm(id, l.now)
		}
	}
}

func (l *lab) rounds(n int, w wire) *lab {
	for range n {
		l.now = l.now.Add(250 * ms)
		l.written += w.written
		l.read += w.read
		one := probe.Reading{Began: l.now, Ended: l.now, Connections: []probe.Connection{{Local: "a", Remote: "b", Written: l.written}}}
		two := probe.Reading{Began: l.now, Ended: l.now, Connections: []probe.Connection{{Local: "b", Remote: "a", Read: l.read}}}
		two.Sent = []probe.Probe{{From: "n2", To: "n3"}}
		l.flying = slices.DeleteFunc(l.flying, func(p probe.Probe) bool {
			if p.Arrived.Before(l.now) {
				two.Arrived = append(two.Arrived, p)
			}
			return p.Arrived.Before(l.now)
		})
		for i := range 20 {
			p := probe.Probe{From: "n1", To: "n2", Packet: true, Sent: l.now.Add(time.Duration(i))}
			one.Sent = append(one.Sent, p)
			p.Arrived = p.Sent.Add(w.delay)
			if i < w.late {
				p.Arrived = p.Arrived.Add(faults.ReorderDelay)
			}
			if i >= w.lost {
				l.flying = append(l.flying, p)
			}
		}
		r := effects.Round{Readings: map[string]probe.Reading{"n1": one, "n2": two}}
		if w.down {
			delete(r.Readings, "n2")
		}
		l.Observe(l.now, r)
	}
	return l
}

func (l *lab) healed() *lab {
	l.now = l.now.Add(100 * ms)
	l.set()
	return l
}

func (l *lab) observe(r effects.Round) *lab {
	l.Observe(l.now, r)
	return l
}

func TestVerdicts(t *testing.T) {
	const effective, none, contradicted = history.Effective, history.NoEffect, history.Contradicted
	cut := onLink(faults.Link{Cut: true})
	throttle := onLink(faults.Link{Rate: 40_000})
	drop := onLink(faults.Link{Drop: 0.3})
	reorder := onLink(faults.Link{Reorder: 0.5})
	start := inject().now
	at := start.Add(time.Second)
	disk := effects.Claim{Nodes: []string{"n1"}, Hit: faults.HitDisk}
	hit := func(node string, kind faults.Hit, at time.Time) effects.Round {
		return effects.Round{Hits: []effects.Hit{{Node: node, Kind: kind, At: at}}}
	}
	clock := effects.Claim{Nodes: []string{"n1"}, Clock: time.Hour}
	reads := func(off time.Duration) effects.Round {
		return effects.Round{Readings: map[string]probe.Reading{"n1": {Began: at, Ended: at.Add(time.Second), Clock: at.Add(off)}}}
	}
	app := func(l faults.Link) effects.Claim {
		return effects.Claim{Link: l, Pairs: []effects.Pair{{From: faults.App, To: "n1"}, {From: "n1", To: faults.App}}, Nodes: []string{"n1"}, Hit: faults.HitDelay}
	}
	slowApp := app(faults.Link{Delay: faults.Duration(100 * ms)})
	answer := func(took time.Duration) effects.Round {
		return effects.Round{Requests: []effects.Request{{Node: "n1", Size: 1000, Sent: at, Connected: at, Answered: at.Add(took), Ended: at.Add(took)}}}
	}
	hang := effects.Claim{Nodes: []string{"n1"}, HangsConnects: true}
	var many probe.Reading // of 200 packets, the prompt half has arrived
	for i := range 200 {
		p := probe.Probe{From: "n1", To: "n2", Packet: true, Sent: at.Add(time.Duration(i)), Arrived: at.Add(ms)}
		many.Sent = append(many.Sent, p)
		if i%2 == 0 {
			many.Arrived = append(many.Arrived, p)
		}
	}
	crowd := effects.Round{Readings: map[string]probe.Reading{"n1": {Sent: many.Sent}, "n2": {Arrived: many.Arrived}}}
	unconfirmed := &lab{now: start}
	unconfirmed.Update(start, map[int]effects.Claim{1: cut})
	lessSlow := inject(slow(100*ms), slow(time.Second)).rounds(8, wire{delay: 1100 * ms})
	lessSlow.set(slow(100 * ms))

	for name, c := range map[string]struct {
		lab  *lab
		want history.EffectState
		text string
	}{
		"a cut":                                {inject(cut).rounds(8, wire{lost: 20, written: 100}), effective, "none of 100 probes arrived"},
		"one probe crosses a cut":              {inject(cut).rounds(8, wire{lost: 20}).rounds(2, wire{lost: 19}), contradicted, "a probe from n1 reached n2"},
		"one connection misses a cut":          {inject(cut).rounds(8, wire{lost: 20, written: 100, read: 100}), contradicted, "n2 received 100 bytes that n1 sent"},
		"earlier bytes are read during a cut":  {inject(cut).rounds(1, wire{lost: 20, written: 700}).rounds(7, wire{lost: 20, written: 5, read: 100}), effective, ""},
		"bytes arrive after a cut":             {inject(cut).rounds(8, wire{lost: 20, written: 100}).healed().rounds(8, wire{read: 100}), effective, ""},
		"a cut from a dead node":               {inject(cut).rounds(8, wire{lost: 20, down: true}), none, ""},
		"a node lacks the cut so far":          {unconfirmed.rounds(8, wire{}), none, ""},
		"a cut outlasts its repair":            {inject(cut).rounds(8, wire{lost: 20}).healed().rounds(41, wire{lost: 20}), contradicted, "after its repair"},
		"a node dies after a repair":           {inject(cut).rounds(8, wire{lost: 20}).healed().rounds(80, wire{lost: 20, down: true}), effective, ""},
		"a delay":                              {inject(slow(100*ms)).rounds(8, wire{delay: 100 * ms}), effective, "took 100ms"},
		"a delay on a busy machine":            {inject(slow(100*ms)).rounds(20, wire{delay: 2 * time.Second}), effective, ""},
		"half a delay":                         {inject(slow(100*ms)).rounds(8, wire{delay: 50 * ms}), contradicted, "in 50ms, instead of at least 100ms"},
		"two delays don't add up":              {inject(slow(100*ms), slow(50*ms)).rounds(8, wire{delay: 100 * ms}), contradicted, "at least 150ms"},
		"one of two delays is healed":          {lessSlow.rounds(8, wire{delay: 100 * ms}), effective, ""},
		"a delay is longer than its fault":     {inject(slow(time.Second)).rounds(2, wire{delay: 400 * ms}).healed().rounds(2, wire{}), effective, "held until the repair"},
		"a delay outlasts its repair":          {inject(slow(100*ms)).rounds(4, wire{delay: 100 * ms}).healed().rounds(41, wire{delay: 100 * ms}), contradicted, "after its repair"},
		"a throttle":                           {inject(throttle).rounds(12, wire{written: 50_000, read: 10_000}), effective, "40,000 bytes/s"},
		"twice a throttle":                     {inject(throttle).rounds(12, wire{written: 20_000, read: 20_000}), contradicted, "n2 received"},
		"a throttle that nothing reaches":      {inject(throttle).rounds(12, wire{written: 100, read: 100}), none, "far below the limit"},
		"losses":                               {inject(drop).rounds(20, wire{lost: 6}), effective, "were lost"},
		"few losses, by chance":                {inject(drop).rounds(4, wire{}), none, "0 of 60 probes were lost"},
		"no losses":                            {inject(drop).rounds(20, wire{}), contradicted, "probes arrived"},
		"overtaking":                           {inject(reorder).rounds(20, wire{late: 10}), effective, "190 of 380"},
		"late packets are still on their way":  {inject(reorder).rounds(1, wire{}).observe(crowd), none, ""},
		"a cut hides the losses":               {inject(drop, cut).rounds(20, wire{lost: 20}), none, ""},
		"no overtaking":                        {inject(reorder).rounds(20, wire{}), contradicted, "only 0 of"},
		"a failed write":                       {inject(disk).observe(hit("n1", faults.HitDisk, at)), effective, "a write met it on n1"},
		"another node's write":                 {inject(disk).observe(hit("n2", faults.HitDisk, at)), none, ""},
		"another fault's hit":                  {inject(disk).observe(hit("n1", faults.HitReset, at)), none, ""},
		"an earlier write":                     {inject(disk).observe(hit("n1", faults.HitDisk, start.Add(-1))), none, ""},
		"a later write":                        {inject(disk).healed().observe(hit("n1", faults.HitDisk, at)), none, ""},
		"a wrong clock":                        {inject(clock).observe(reads(time.Hour + 900*ms)), effective, ""},
		"a right clock":                        {inject(clock).observe(reads(0)), contradicted, "was off by 0s"},
		"only the lab meets a slow app link":   {inject(slowApp).observe(answer(200 * ms)), none, "own request took 200ms"},
		"the application meets it":             {inject(slowApp).observe(hit("n1", faults.HitDelay, at)), effective, "the application met it"},
		"an app link is slow in one direction": {inject(slowApp).observe(answer(101 * ms)), contradicted, "at least 200ms"},
		"an answer crosses a cut":              {inject(app(faults.Link{Cut: true})).observe(answer(ms)), contradicted, ""},
		"a request beats a throttle":           {inject(app(faults.Link{Rate: 1000})).observe(answer(ms)), contradicted, ""},
		"a connection hangs":                   {inject(hang).observe(effects.Round{Requests: []effects.Request{{Node: "n1", Sent: at, Ended: at.Add(500 * ms)}}}), effective, ""},
		"a connection opens":                   {inject(hang).observe(answer(ms)), contradicted, ""},
	} {
		if got := c.lab.Effect(1); got.State != c.want || !strings.Contains(got.Text, c.text) {
			t.Errorf("%s: got %+v, want %s with %q", name, *got, c.want, c.text)
		}
	}
}

// TestDraw checks that the map shows what is measured, and not what is planned.
func TestDraw(t *testing.T) {
	cut := onLink(faults.Link{Cut: true})
	for name, c := range map[string]struct {
		lab      *lab
		cut, bad bool
	}{
		"a cut":                {lab: inject(cut).rounds(8, wire{lost: 20}), cut: true},
		"a cut that leaks":     {lab: inject(cut).rounds(8, wire{})},
		"a cut that's healed":  {lab: inject(cut).rounds(8, wire{lost: 20}).healed()},
		"a cut without a plan": {lab: inject().rounds(8, wire{lost: 20}), cut: true},
		"a delay":              {lab: inject(slow(100*ms)).rounds(8, wire{delay: 100 * ms}), bad: true},
		"a missing delay":      {lab: inject(slow(100*ms)).rounds(8, wire{})},
	} {
		var s history.Sample
		c.lab.Draw(&s, []string{"n1", "n2"})
		if slices.Contains(s.Cut["n1"], "n2") != c.cut || slices.Contains(s.Bad["n1"], "n2") != c.bad {
			t.Errorf("%s: cut %v, bad %v", name, s.Cut, s.Bad)
		}
	}
}
