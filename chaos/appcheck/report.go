package appcheck

import (
	"cmp"
	"slices"
	"time"
)

// Report is what the ledger saw of an application. Events are counted by ID, however often they were sent.
type Report struct {
	Submitted    int `json:"submitted"`
	Acknowledged int `json:"acknowledged"`
	Stored       int `json:"stored"`
	// LostAnswers counts the responses that the fault lose-answers has lost.
	LostAnswers int `json:"lost_answers"`
	// Missing events were acknowledged, but the chain doesn't have them as acknowledged.
	Missing List[Event] `json:"missing"`
	// Duplicates are groups of equal events under different IDs, of which at least one had no answer.
	Duplicates List[[]Event] `json:"duplicates"`
	// Repeats are such groups in which every event had an answer.
	Repeats List[[]Event] `json:"repeats"`
	// Overlaps has a pair from each group of Repeats in which an event was sent while the answer to its equal was
	// held up. The application may have timed out, and retried under a new ID without closing its connection.
	Overlaps List[[]Event] `json:"overlaps"`
	// Unconfirmed events are in the chain and have no equal, but the application never got an answer for them.
	Unconfirmed List[Event] `json:"unconfirmed"`
	// Changed events are in the chain, and were refused when the application sent their IDs with other content.
	Changed List[Event] `json:"changed"`
	// NotStored events are not in the chain, and were never acknowledged.
	NotStored List[Event] `json:"not_stored"`
	// Dropped are the events of NotStored that the application should have sent again: they got no answer, or only
	// refusals that ask for a retry.
	Dropped List[Event] `json:"dropped"`
	// Expected counts the IDs that were passed to Expect. Absent are those that the chain lacks.
	Expected int          `json:"expected"`
	Absent   List[string] `json:"absent"`
}

// List is a number of findings, with the first few.
type List[T any] struct {
	Count    int `json:"count"`
	Examples []T `json:"examples"`
}

// maxExamples limits the examples of a List, and the events of a group.
const maxExamples = 10

func (l *List[T]) add(example func() T) {
	l.Count++
	if l.Count <= maxExamples {
		l.Examples = append(l.Examples, example())
	}
}

// Event is an event in a Report.
type Event struct {
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	// Sequence is the event's entry. For a missing event, it is the one that was acknowledged.
	Sequence uint64 `json:"sequence,omitempty"`
	// Answered reports whether the application learnt the outcome.
	Answered bool `json:"answered"`
	// Refusal is an error that a node answered with.
	Refusal string `json:"refusal,omitempty"`
}

func (e *event) answered() bool { return e.acknowledged || e.decided }

func (e *event) view() Event {
	o := e.origin.Value()
	v := Event{Workspace: o.workspace, Source: o.source, ID: e.id, Kind: e.kind.Value(), Sequence: cmp.Or(e.sequence, e.entry), Answered: e.answered()}
	if e.refused && !e.acknowledged {
		v.Refusal = e.refusal.Value()
	}
	return v
}

// Report returns the findings. If the lab stopped the application, stopping is when it began to. The application
// had no time to retry an event that was under way then or later. Otherwise, stopping is zero.
func (c *Checker) Report(stopping time.Time) Report {
	all := c.submitted()
	r := emptyReport()
	r.Submitted = len(all)
	r.LostAnswers = c.lost
	abandoned := func(e *event) bool { return !e.answered() && (stopping.IsZero() || e.noted < stopping.UnixNano()) }
	equal := make(map[uint64][]*event, len(all))
	for _, e := range all {
		r.addEvent(e, abandoned(e))
		if e.stored {
			equal[e.content] = append(equal[e.content], e)
		}
	}
	for _, e := range all {
		if group := equal[e.content]; len(group) > 0 && group[0] == e {
			r.addEquals(group, slices.IndexFunc(group, abandoned))
		}
	}
	r.Expected = len(c.expected)
	for _, id := range c.expected {
		if c.awaited[id] {
			r.Absent.add(func() string { return id })
		}
	}
	return r
}

// emptyReport returns a Report whose lists are empty in JSON, and not null.
func emptyReport() Report {
	var r Report
	r.Missing.Examples = []Event{}
	r.Unconfirmed.Examples = []Event{}
	r.Changed.Examples = []Event{}
	r.NotStored.Examples = []Event{}
	r.Dropped.Examples = []Event{}
	r.Duplicates.Examples = [][]Event{}
	r.Repeats.Examples = [][]Event{}
	r.Overlaps.Examples = [][]Event{}
	r.Absent.Examples = []string{}
	return r
}

// submitted returns the events that a node received, in the order of the chain.
func (c *Checker) submitted() []*event {
	all := make([]*event, 0, len(c.events))
	for _, e := range c.events {
		if e.received { // the others were only looked up
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *event) int {
		return cmp.Or(cmp.Compare(cmp.Or(a.sequence, a.entry), cmp.Or(b.sequence, b.entry)), cmp.Compare(a.noted, b.noted))
	})
	return all
}

// addEvent adds the findings about one event. abandoned means that the application never learnt its outcome,
// although it had the time to ask again.
func (r *Report) addEvent(e *event, abandoned bool) {
	if e.acknowledged {
		r.Acknowledged++
	}
	if e.stored {
		r.Stored++
	}
	if e.stored && e.changed && e.decided {
		r.Changed.add(e.view)
	}
	switch {
	case e.acknowledged && (!e.stored || e.contradicted):
		r.Missing.add(e.view)
	case !e.stored:
		r.NotStored.add(e.view)
		// An application may do without a permit, and a call that got no answer can't be found in the chain.
		if abandoned && !e.rejected && !e.origin.Value().call {
			r.Dropped.add(e.view)
		}
	}
}

// addEquals adds the findings about all stored events with the same content. abandoned is the index of the first
// one that the application abandoned, or -1.
func (r *Report) addEquals(group []*event, abandoned int) {
	switch {
	case len(group) > 1 && abandoned >= 0:
		// The examples start at the event without an answer, or at its equal if it is the last one.
		from := min(abandoned, len(group)-2)
		r.Duplicates.add(func() []Event { return views(group[from:]) })
	case len(group) > 1:
		r.Repeats.add(func() []Event { return views(group) })
		if pair := overlap(group); pair != nil {
			r.Overlaps.add(func() []Event { return views(pair) })
		}
	case abandoned >= 0:
		r.Unconfirmed.add(group[0].view)
	}
}

// overlap returns an event whose answer was held up, and another that was first sent in the meantime, or nil.
// The events of one request don't overlap, since neither can be a retry of the other.
func overlap(group []*event) []*event {
	bySending := slices.SortedStableFunc(slices.Values(group), func(a, b *event) int { return cmp.Compare(a.sent, b.sent) })
	next := 0 // the first event that was sent after e
	for _, e := range bySending {
		for next < len(bySending) && bySending[next].sent <= e.sent {
			next++
		}
		if next < len(bySending) && e.delayed && bySending[next].sent < e.told {
			return []*event{e, bySending[next]}
		}
	}
	return nil
}

func views(group []*event) (list []Event) {
	for _, e := range group[:min(len(group), maxExamples)] {
		list = append(list, e.view())
	}
	return list
}
