package check

import (
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// effects checks that the faults did what they say. Otherwise every other checker would pass on a cluster
// that nothing has disturbed.
func (r *run) effects() history.Verdict {
	f := find(Effects, "No measurement contradicts a fault, and at least one fault had an effect.")
	effective := 0
	for _, s := range r.h.Spans() {
		if s.Mending || s.Kind == "restart" || s.Kind == "snapshot" { // those disturb nothing
			continue
		}
		f.Checked++
		switch {
		case s.Counts():
			effective++
		case s.Effect.State == history.Contradicted:
			f.wrong("the fault %q from %s was contradicted: %s", s.Text, at(s.At), s.Effect.Text)
		default:
			f.note("no effect, so not counted: %s (%s)", s.Text, s.Effect.Text)
		}
	}
	if effective > 0 || len(f.Evidence) > 0 {
		return f.verdict()
	}
	f.wrong("no fault had an effect, so the run proves nothing")
	f.Inconclusive = true
	return f.Verdict
}

// expectations checks what the scenario demands of its faults.
func (r *run) expectations() history.Verdict {
	f := find(Expectations, "During each fault, what the scenario expects of it happens.")
	for _, e := range r.h.Expectations {
		f.Checked++
		want := string(e.Want)
		if len(e.On) > 0 {
			want += " on " + strings.Join(e.On, ", ")
		}
		if e.Until == 0 {
			f.wrong("%s: expected %s, but the fault didn't happen", e.Fault, want)
		} else if instead := r.unmet(&e); instead != "" {
			f.wrong("%s, from %s to %s: expected %s, but %s", e.Fault, at(e.From), at(e.Until), want, instead)
		}
	}
	return f.verdict()
}

// unmet returns what happened in place of an expectation, or "".
func (r *run) unmet(e *history.Expectation) string {
	first, tried := r.firstWrite(e.From, e.Until)
	elected := r.elected(e)
	aboutLeader := e.Want == history.WantNewLeader || e.Want == history.WantSameLeader
	switch {
	case aboutLeader && e.Leader == "":
		return "no node led before the fault"
	case e.Want == history.WantNewLeader && elected == "":
		return "no other node was elected"
	case e.Want == history.WantSameLeader && elected != "":
		return elected + " was elected"
	case e.Want == history.WantSameLeader && r.inSamples(e, func(n history.NodeSample) bool { return n.Leads }) == "":
		return "no node led"
	case e.Want == history.WantWrites && first == nil:
		return "no new event was acknowledged"
	case e.Want != history.WantNoWrites:
		return ""
	case !tried:
		return "no client tried to write, so nothing shows that"
	case first == nil:
		return ""
	case len(e.On) == 0:
		return "the cluster acknowledged " + tell(first)
	}
	has := func(n history.NodeSample) bool { return slices.Contains(e.On, n.Name) && n.Size > first.Sequence }
	if name := r.inSamples(e, has); name != "" {
		return name + " committed " + tell(first)
	}
	for _, name := range e.On {
		if r.inSamples(e, func(n history.NodeSample) bool { return n.Name == name && (n.Answered || !n.Up) }) == "" {
			return name + " never told the lab its size, so nothing shows that"
		}
	}
	return ""
}

// firstWrite returns the append with the lowest sequence among those of events that were first sent and acknowledged
// within a time. Earlier events don't count, since a quorum may have had them. tried reports whether any append was under way.
func (r *run) firstWrite(from, until time.Duration) (first *history.Op, tried bool) {
	for i := range r.h.Ops {
		op := &r.h.Ops[i]
		if op.Kind != history.Append || op.Return < from || op.Call > until {
			continue
		}
		tried = true
		if op.Outcome != history.OK || op.Return > until {
			continue
		}
		isNew := r.h.Ops[r.events[r.eventOf[i]].tried].Call >= from
		if isNew && (first == nil || op.Sequence < first.Sequence) {
			first = op
		}
	}
	return first, tried
}

// elected returns a node other than the previous leader that led in a later term during a fault, or "".
func (r *run) elected(e *history.Expectation) string {
	return r.inSamples(e, func(n history.NodeSample) bool { return n.Leads && n.Name != e.Leader && n.Term > e.Term })
}

// inSamples returns the first node that had a property during a fault, or "".
func (r *run) inSamples(e *history.Expectation, is func(history.NodeSample) bool) string {
	for _, s := range r.h.Samples {
		if i := slices.IndexFunc(s.Nodes, is); i >= 0 && s.At > e.From && s.At <= e.Until {
			return s.Nodes[i].Name
		}
	}
	return ""
}
