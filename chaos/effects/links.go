package effects

import (
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/faults"
)

// This file keeps the measured state of each link, and checks that a repair brings a link back.

// link is what is known about one direction since its faults last changed.
type link struct {
	// unheard counts the rounds since a probe arrived, in which both ends were running.
	unheard int
	// refuted means that a measurement has contradicted its faults.
	refuted bool
	// healed is the fault whose repair hasn't been shown yet, or nil.
	healed *fault
}

const (
	// silentRounds is how many rounds without a probe make a link count as cut, although it has no fault.
	silentRounds = 6
	// healRounds is how many of them contradict a repair. Rounds only count if both ends answered the lab in time, so
	// a busy machine makes them longer.
	healRounds = 40
)

func (t *Tracker) link(p Pair) *link {
	if t.links == nil {
		t.links = make(map[Pair]*link)
	}
	if t.links[p] == nil {
		t.links[p] = new(link)
	}
	return t.links[p]
}

// changed notes that the faults of some directions have changed. healed is nil unless a fault has ended.
func (t *Tracker) changed(pairs []Pair, healed *fault) {
	for _, p := range pairs {
		*t.link(p) = link{healed: healed}
	}
}

// hear notes a probe that has arrived. After a long delay is healed, only a quicker probe counts.
func (l *link) hear(took time.Duration) {
	if l.healed == nil || l.healed.Link.Delay < faults.Duration(faults.ReorderDelay) || took < time.Duration(l.healed.Link.Delay) {
		l.unheard = 0
		l.healed = nil
	}
}

// current returns the sum of the faults that a direction has now.
func (t *Tracker) current(p Pair) (sum faults.Link) {
	for _, f := range t.open {
		if f.until.IsZero() && f.affects(p) {
			sum = sum.Plus(f.Link)
		}
	}
	return sum
}

// silent reports whether a direction has had no fault, and no probe either, for some rounds.
func (t *Tracker) silent(p Pair, rounds int) bool {
	return t.link(p).unheard >= rounds && t.current(p) == faults.Link{}
}

func (t *Tracker) checkHealed() {
	for p, l := range t.links {
		if l.healed != nil && t.silent(p, healRounds) {
			l.healed.contradict("the link from %s to %s still had the fault long after its repair", p.From, p.To)
		}
	}
}

// refute notes that a measurement of one direction contradicts a fault.
func (t *Tracker) refute(f *fault, p Pair, format string, args ...any) {
	f.contradict(format, args...)
	if f.until.IsZero() {
		t.link(p).refuted = true
	}
}

func (t *Tracker) refuteAll(f *fault, format string, args ...any) {
	for _, p := range f.Pairs {
		t.refute(f, p, format, args...)
	}
}

// Draw sets a sample's Cut and Bad. A link keeps its planned faults only while no measurement contradicts them,
// and counts as cut if nothing crosses it, whatever was planned.
func (t *Tracker) Draw(s *history.Sample, ends []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.Cut = make(map[string][]string)
	s.Bad = make(map[string][]string)
	for _, from := range ends {
		for _, to := range ends {
			p := Pair{from, to}
			switch l := t.current(p); {
			case t.link(p).refuted:
			case l.Cut, l.Reset, t.silent(p, silentRounds):
				s.Cut[from] = append(s.Cut[from], to)
			case l != faults.Link{}:
				s.Bad[from] = append(s.Bad[from], to)
			}
		}
	}
}

// Settled reports whether the next few rounds are unlikely to change what Draw and Effect say.
func (t *Tracker) Settled(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.links {
		if t.silent(p, 2) && !t.silent(p, silentRounds) {
			return false
		}
	}
	return !slices.ContainsFunc(t.open, func(f *fault) bool {
		young := now.Sub(f.began) < 3*lossAfter
		return young && f.needsProof() && f.effect().State == history.NoEffect
	})
}

// Healing reports whether a link is silent after a repair, but not for long enough to contradict that.
func (t *Tracker) Healing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, l := range t.links {
		if l.healed != nil && t.silent(p, silentRounds) && !t.silent(p, healRounds) {
			return true
		}
	}
	return false
}
