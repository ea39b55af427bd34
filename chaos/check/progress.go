package check

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// Calm is the kind of the time before the first fault.
const Calm = "calm"

// phase is a part of the run to which a bound applies.
type phase struct {
	kind, text string
	from, to   time.Duration
	// own is the end of the phase's own fault. A silence that began before that counts in full,
	// even if other faults come or go before it ends. Any other silence only counts as far as it is
	// within the phase.
	own time.Duration
}

// phases returns the faults, each until it is healed. The time before the first fault, repairs and
// instantaneous faults last until the next fault or repair.
func (r *run) phases() []phase {
	spans := r.h.Spans()
	next := func(i int) time.Duration {
		if i < len(spans) {
			return spans[i].At
		}
		return r.h.Length
	}
	var all []phase
	if next(0) > 0 {
		all = append(all, phase{kind: Calm, text: "before the first fault", to: next(0)})
	}
	for i, s := range spans {
		p := phase{kind: s.Kind, text: s.Text, from: s.At, to: s.Until, own: s.Until}
		if s.Mending {
			p.own = 0
		}
		if s.Mending || s.Moment {
			p.to = next(i + 1)
		}
		all = append(all, p)
	}
	return all
}

// pace describes the writes during a time.
type pace struct {
	rate    float64 // acknowledged appends per second
	silence time.Duration
	since   time.Duration // the start of the silence
}

func (p *phase) pace(w *history.Writes) pace {
	is := pace{rate: float64(w.Count(p.from, p.to)) / (p.to - p.from).Seconds()}
	for from, to := range w.Silences(p.from, p.to) {
		if from >= p.own {
			from = max(from, p.from)
			to = min(to, p.to)
		}
		if to-from > is.silence {
			is.silence = to - from
			is.since = from
		}
	}
	return is
}

// shortest is the shortest fault for which a rate is meaningful.
const shortest = time.Second

// progress checks that the cluster accepted writes, overall and during each fault. Otherwise a
// cluster that does nothing would pass.
func (r *run) progress(l Limits) history.Verdict {
	f := find(Progress, "Writes continue. Their rate and the longest silence are within the limits, over the whole run and during each fault.")
	writes := r.h.Writes()
	f.Checked = writes.Count(0, math.MaxInt64)
	if r.h.Length <= 0 {
		f.wrong("the run has no duration")
		return f.verdict()
	}
	whole := phase{to: r.h.Length}
	over := whole.pace(writes)
	f.hold("the whole run", whole, over, l.Overall)
	f.note("overall: %s appends/s, at most %v without one (from %s)", trim(over.rate), over.silence.Round(time.Millisecond), at(over.since))

	type worst struct {
		times   int
		rate    float64 // for faults that lasted long enough
		held    int
		silence time.Duration
	}
	kinds := make(map[string]*worst)
	var order []string
	for _, ph := range r.phases() {
		p := ph.pace(writes)
		f.hold(strings.TrimSpace(ph.kind+" ("+ph.text+")"), ph, p, l.ByKind[ph.kind].or(l.Fault))
		w := kinds[ph.kind]
		if w == nil {
			w = new(worst)
			kinds[ph.kind] = w
			order = append(order, ph.kind)
		}
		if ph.to-ph.from >= shortest {
			if w.held == 0 || p.rate < w.rate {
				w.rate = p.rate
			}
			w.held++
		}
		w.times++
		w.silence = max(w.silence, p.silence)
	}
	for _, kind := range order {
		w := kinds[kind]
		rate := "too short for a rate"
		if w.held > 0 {
			rate = trim(w.rate) + " appends/s or more"
		}
		f.note("%s, %s: %s, at most %v without one", kind, plural.Of(w.times, "time"), rate, w.silence.Round(time.Millisecond))
	}
	return f.verdict()
}

// hold compares a pace with its bound.
func (f *collector) hold(what string, ph phase, p pace, b Bound) {
	if p.silence > *b.Silence {
		f.wrong("%s, from %s to %s: no append was acknowledged for %v from %s on; the limit is %v", what, at(ph.from), at(ph.to), p.silence, at(p.since), *b.Silence)
	}
	if ph.to-ph.from >= shortest && p.rate < *b.Rate {
		f.wrong("%s, from %s to %s: %s appends/s were acknowledged; the minimum is %s", what, at(ph.from), at(ph.to), trim(p.rate), trim(*b.Rate))
	}
}

// recovery checks that the cluster recovered after everything was healed.
func (r *run) recovery() history.Verdict {
	f := find(Recovery, "No node panics. After everything is healed, all nodes serve again and accept a last event.")
	f.Checked = len(r.f.Replicas) + len(r.f.Troubles)
	for _, trouble := range r.f.Troubles {
		f.wrong("%s", trouble)
	}
	f.note("%s", plural.Of(len(r.f.Replicas), "node"))
	return f.verdict()
}

// trim formats a rate with one decimal.
func trim(rate float64) string { return strconv.FormatFloat(rate, 'f', 1, 64) }

// workload checks that the run produced enough data for the other checkers.
func (r *run) workload(l Limits) history.Verdict {
	f := find(Workload, "Enough operations of each kind succeeded, and at least half of the planned faults were carried out.")
	f.suffered(r.h)
	type count struct{ ok, failed, unknown int }
	counts := make(map[history.Kind]count)
	reads := make(map[history.Consistency]int)
	for i := range r.h.Ops {
		op := &r.h.Ops[i]
		c := counts[op.Kind]

		switch op.Outcome {
		case history.OK:
			f.Checked++
			c.ok++
			if op.Consistency != "" {
				reads[op.Consistency]++
			}
		case history.Failed:
			c.failed++
		default:
			c.unknown++
		}
		counts[op.Kind] = c
	}
	for _, kind := range history.Kinds() {
		c, tried := counts[kind]
		if !tried && l.Least[kind] == 0 && kind.Governs() {
			continue // nobody operated the cluster
		}
		if c.ok < l.Least[kind] {
			f.wrong("%s: %d succeeded, %d failed, %d have an unknown outcome; at least %d should succeed", kind, c.ok, c.failed, c.unknown, l.Least[kind])
		}
		f.note("%s: %d succeeded, %d failed, %d with an unknown outcome", kind, c.ok, c.failed, c.unknown)
	}
	f.note("reads: %d linearizable, %d session, %d stale", reads[history.Linearizable], reads[history.Session], reads[history.Stale])
	return f.verdict()
}

// suffered compares a run with its plan. It fails if fewer than half of the planned faults
// were carried out. A crash point that no node reached was carried out, but didn't happen. A
// fault that another one prevented isn't part of the plan.
func (f *collector) suffered(h *history.History) {
	missed := make(map[history.Reason]int)
	first := ""
	for _, m := range h.Missed {
		missed[m.Reason]++
		if first == "" && m.Reason != history.Busy {
			first = m.Text + ": " + m.Why
		}
	}
	planned := h.Planned - missed[history.Busy]
	notDone := missed[history.NotDone]
	never := missed[history.NeverReached]
	switch {
	case planned <= 0:
		return
	case 2*notDone > planned:
		f.wrong("%d of the %d planned faults, more than half, were not carried out; the first: %s", notDone, planned, first)
	}
	f.note("faults: %d planned, %d not carried out, %s that no node reached, %s skipped because of another one",
		h.Planned, notDone, plural.Of(never, "crash point"), plural.Of(missed[history.Busy], "fault"))
}
