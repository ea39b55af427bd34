package effects

import (
	"fmt"
	"math"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/faults/probe"
)

// This file judges the faults of links between nodes by the probes that cross them.

// probes is what has become of the probes on a fault's links, within its window.
type probes struct {
	// waiting has the gossip packets that haven't arrived yet.
	waiting map[packet]struct{}
	// arrived and lost count gossip packets. late are those arrived ones that were delayed enough to be overtaken.
	arrived, lost, late int
	// crossed counts the probes of all kinds that arrived, and quickest is the shortest time that one took.
	crossed  int
	quickest time.Duration
	// outlasted counts the probes that were still on their way when the fault ended, although they had had time.
	outlasted int
}

type packet struct {
	Pair
	sent int64 // Unix nanoseconds
}

func packetOf(p *probe.Probe) packet { return packet{Pair{p.From, p.To}, p.Sent.UnixNano()} }

const (
	// lossAfter is how long a packet may take, besides its link's delay, before it counts as lost.
	lossAfter = 500 * time.Millisecond
	// clockError allows for the nodes' timers, which don't run on the clock that stamps the probes.
	clockError = 2 * time.Millisecond
)

func (t *Tracker) observeProbes(r *Round) {
	for _, reading := range r.Readings {
		t.noteSent(reading.Sent, r)
	}
	for _, reading := range r.Readings {
		for i := range reading.Arrived {
			t.noteArrived(&reading.Arrived[i])
		}
	}
	for _, f := range t.open {
		t.noteLost(f, r)
	}
	t.checkHealed()
}

// noteSent notes a node's packets. Silence shows nothing if the receiver is down, so those packets don't count.
func (t *Tracker) noteSent(sent []probe.Probe, r *Round) {
	probed := make(map[Pair]bool)
	for i := range sent {
		p := packetOf(&sent[i])
		receiver, answers := r.Readings[p.To]
		if !answers {
			continue
		}
		probed[p.Pair] = len(receiver.Sent) > 0 // otherwise its gossip isn't running
		for _, f := range t.open {
			if f.affects(p.Pair) && f.covers(sent[i].Sent, sent[i].Sent) {
				if f.waiting == nil {
					f.waiting = make(map[packet]struct{})
				}
				f.waiting[p] = struct{}{}
			}
		}
	}
	for pair, counts := range probed {
		if counts {
			t.link(pair).unheard++
		}
	}
}

func (t *Tracker) noteArrived(p *probe.Probe) {
	id := packetOf(p)
	took := p.Arrived.Sub(p.Sent)
	t.link(id.Pair).hear(took)
	least := time.Duration(t.planned(id.Pair, p.Sent, p.Arrived).Delay)
	for _, f := range t.open {
		if !f.affects(id.Pair) {
			continue
		}
		_, awaited := f.waiting[id]
		delete(f.waiting, id)
		if !f.covers(p.Sent, p.Arrived) {
			if awaited && f.until.Sub(p.Sent) > faults.ReorderDelay {
				f.outlasted++
			}
			continue
		}
		if f.crossed == 0 || took < f.quickest {
			f.quickest = took
		}
		f.crossed++
		if awaited {
			f.arrived++
			if took >= least+faults.ReorderDelay-clockError {
				f.late++
			}
		}
		switch {
		case f.Link.Cut:
			t.refute(f, id.Pair, "a probe from %s reached %s", p.From, p.To)
		case f.Link.Delay > 0 && took < least-clockError:
			t.refute(f, id.Pair, "a probe from %s reached %s in %v, instead of at least %v", p.From, p.To, round(took), least)
		}
	}
}

// planned returns the sum of the faults that a direction had throughout a span of time.
func (t *Tracker) planned(p Pair, from, until time.Time) (sum faults.Link) {
	for _, f := range t.open {
		if f.affects(p) && f.covers(from, until) {
			sum = sum.Plus(f.Link)
		}
	}
	return sum
}

// noteLost counts the packets that are overdue, and checks the shares of lost and late ones.
func (t *Tracker) noteLost(f *fault, r *Round) {
	for p := range f.waiting {
		sent := time.Unix(0, p.sent)
		l := t.planned(p.Pair, sent, sent)
		receiver, answers := r.Readings[p.To]
		if answers && receiver.Began.Sub(sent) > lossAfter+time.Duration(l.Delay+l.Jitter) {
			delete(f.waiting, p)
			if f.Link.Cut || !l.Cut { // a cut would have stopped it anyway
				f.lost++
			}
		}
	}
	// A packet that is still on its way may turn out either way.
	open := len(f.waiting)
	if tooFew(f.lost+open, f.arrived+f.lost+open, f.Link.Drop) {
		t.refuteAll(f, "%d of %d probes arrived", f.arrived, f.arrived+f.lost+open)
	}
	if tooFew(f.late+open, f.arrived+open, f.Link.Reorder) {
		t.refuteAll(f, "only %d of %d probes were late enough to be overtaken", f.late, f.arrived)
	}
}

// tooFew reports whether chance can't explain that so few of some trials met a fault with a given share. By
// Chernoff's bound, it is wrong less than once in a billion times.
func tooFew(met, trials int, share float64) bool {
	expected := float64(trials) * share
	return float64(met) < expected-math.Sqrt(2*expected*math.Log(1e9))
}

// betweenNodes describes what a fault did to the links between nodes, and reports whether that is an effect.
func (f *fault) betweenNodes() (text string, worked bool) {
	l := f.Link
	settled := f.arrived + f.lost
	switch {
	case l.Rate > 0:
		return f.throughput()
	case l.Cut && f.lost > 0:
		return fmt.Sprintf("none of %d probes arrived", f.lost), true
	case l.Drop > 0 && settled > 0:
		return fmt.Sprintf("%d of %d probes were lost", f.lost, settled), f.lost > 0
	case l.Reorder > 0 && f.arrived > 0:
		return fmt.Sprintf("%d of %d probes were late enough to be overtaken", f.late, f.arrived), f.late > 0
	case l.Delay+l.Jitter > 0 && f.crossed > 0:
		return fmt.Sprintf("the quickest of %d probes took %v", f.crossed, round(f.quickest)), true
	case l.Delay+l.Jitter > 0 && f.outlasted > 0:
		return fmt.Sprintf("%d probes were held until the repair", f.outlasted), true
	}
	return "no probe between two running nodes has met it", false
}

func round(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }
