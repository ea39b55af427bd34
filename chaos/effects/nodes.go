package effects

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/faults"
)

// This file judges the faults of single nodes: disks, clocks, the archive and the application's links.

func (f *fault) observeNodes(r *Round) {
	for _, h := range r.Hits {
		during := !h.At.Before(f.began) && (f.until.IsZero() || !h.At.After(f.until))
		if h.Kind == f.Hit && during && slices.Contains(f.Nodes, h.Node) {
			f.met[h.Node] = true
		}
	}
	for _, name := range f.Nodes {
		reading, answers := r.Readings[name]
		if !answers || !f.covers(reading.Began, reading.Ended) {
			continue
		}
		shifted := reading.Clock.Add(-f.Clock)
		isOff := !shifted.Before(reading.Began.Add(-clockError)) && !shifted.After(reading.Ended.Add(clockError))
		switch {
		case f.NoFiles && reading.NoFiles, f.Clock != 0 && isOff:
			f.met[name] = true
		case f.Clock != 0:
			f.contradict("the clock of %s was off by %v", name, reading.Clock.Sub(reading.Began).Round(time.Millisecond))
		}
	}
}

// openAfter is how long a connection on loopback must take to open, before it counts as hanging.
const openAfter = 300 * time.Millisecond

// observeRequest judges the application's links by one of the lab's own requests. It can contradict a
// fault. But only the application's traffic gives a fault an effect, unless no node can see that traffic.
func (t *Tracker) observeRequest(q Request) {
	in := Pair{faults.App, q.Node}
	out := Pair{q.Node, faults.App}
	opened := q.Connected
	if opened.IsZero() {
		opened = q.Ended
	}
	took := q.Answered.Sub(q.Sent)
	least := time.Duration(t.planned(in, q.Sent, q.Answered).Delay + t.planned(out, q.Sent, q.Answered).Delay)
	for _, f := range t.open {
		hangs := f.HangsConnects && slices.Contains(f.Nodes, q.Node)
		if hangs && f.covers(q.Sent, q.Sent) && opened.Sub(q.Sent) >= openAfter {
			f.met[q.Node] = true
		}
		pair := in
		if !f.affects(in) {
			pair = out
		}
		if !f.covers(q.Sent, q.Ended) || !hangs && !f.affects(pair) {
			continue
		}
		if q.Answered.IsZero() {
			f.asked = "got no answer"
			continue
		}
		f.asked = fmt.Sprint("took ", round(took))
		switch l := f.Link; {
		case l.Cut, l.Reset, hangs:
			t.refute(f, pair, "%s answered a request of the application", q.Node)
		case l.Delay > 0 && took < least-clockError:
			t.refute(f, pair, "%s answered the application in %v, instead of at least %v", q.Node, round(took), least)
		case l.Rate > 0 && float64(q.Size) > float64(l.Rate)*(took+faults.Burst+clockError).Seconds():
			t.refute(f, pair, "%s received %d bytes from the application within %v", q.Node, q.Size, round(took))
		}
	}
}

// onNodes describes the effect on the nodes that have shown one.
func (f *fault) onNodes() string {
	nodes := strings.Join(slices.Sorted(maps.Keys(f.met)), ", ")
	switch {
	case f.Clock != 0:
		return fmt.Sprintf("the clock of %s was read, and is off by %v", nodes, f.Clock)
	case f.NoFiles:
		return nodes + " failed to open a file"
	case f.HangsConnects:
		return "a connection to " + nodes + " didn't open"
	case f.Hit == faults.HitDisk:
		return "a write met it on " + nodes
	case slices.Contains([]faults.Hit{faults.HitArchiveDown, faults.HitArchiveSlow, faults.HitArchiveFull}, f.Hit):
		return "a request to the archive met it on " + nodes
	}
	return "the application met it on " + nodes
}
