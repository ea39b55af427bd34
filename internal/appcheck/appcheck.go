// Package appcheck compares what a lab's nodes told an application with the chain. It is the verdict of
// `exonode chaos test`: feed a Checker the nodes' journals, then the chain's entries, and ask for its Report.
package appcheck

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"
	"unique"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/faults"
)

// Checker collects what is known about each of the application's events. The zero value is ready to use.
type Checker struct {
	events map[key]*event
	// calls finds guarded calls by their sequences, since the chain has them under other IDs.
	calls map[uint64][]*event
	lost  int
	// first and last are the times of the oldest and the newest note.
	first, last time.Time
}

type key struct {
	origin unique.Handle[origin]
	id     string
}

type origin struct {
	workspace, source string
	call              bool
}

// event is the state of one ID. A run may have millions, so it is small.
type event struct {
	key
	kind, refusal unique.Handle[string]
	content       uint64
	// sequence and hash are those of the acknowledgement, and entry is where the chain has the event.
	sequence, hash, entry uint64
	// noted is the time of the newest note, in Unix nanoseconds.
	noted int64

	received     bool
	acknowledged bool
	// decided means that the application was told of a denial, a request for approval or a conflict.
	decided bool
	refused bool
	stored  bool
	// changed means that the ID came with different contents.
	changed bool
	// contradicted means that two acknowledgements, or one and the chain, name different entries.
	contradicted bool
}

// Note adds a note of a node's journal. The order of notes doesn't matter.
func (c *Checker) Note(n *faults.Note) {
	if c.events == nil {
		c.events = make(map[key]*event)
		c.calls = make(map[uint64][]*event)
	}
	if c.first.IsZero() || n.At.Before(c.first) {
		c.first = n.At
	}
	if n.At.After(c.last) {
		c.last = n.At
	}
	if n.Stage == faults.Lost {
		c.lost++
	}
	for i := range n.Events {
		in := &n.Events[i]
		k := key{unique.Make(origin{in.Workspace, in.Source, in.Call}), in.ID}
		e := c.events[k]
		if e == nil {
			e = &event{key: k}
			c.events[k] = e
		}
		e.add(n, in)
		if in.Call && in.Sequence > 0 {
			c.calls[in.Sequence] = append(c.calls[in.Sequence], e)
		}
	}
}

func (e *event) add(n *faults.Note, in *faults.Event) {
	e.noted = max(e.noted, n.At.UnixNano())
	switch {
	case n.Stage == faults.Received:
		if !e.received {
			e.received = true
			e.kind = unique.Make(in.Kind)
			e.content = in.Content
		}
		e.changed = e.changed || in.Content != e.content
	case n.Stage == faults.Lost:
	case in.Error != "":
		e.refused = true
		e.refusal = unique.Make(in.Error)
		e.decided = e.decided || !in.Open
	case !e.acknowledged:
		e.acknowledged = true
		e.sequence = in.Sequence
		e.hash = in.Hash
	case !in.Call: // a call gets another permit if it gave one back
		e.contradicted = e.contradicted || e.differs(in.Sequence, in.Hash)
		e.hash = cmp.Or(e.hash, in.Hash)
	}
}

// differs reports whether the event was acknowledged as another entry. A hash of 0 is unknown.
func (e *event) differs(sequence, hash uint64) bool {
	return e.acknowledged && (sequence != e.sequence || hash != 0 && e.hash != 0 && hash != e.hash)
}

// Entry adds an entry of the chain. Call it after the last Note. It needs no payload, so redactions don't matter.
func (c *Checker) Entry(h *chain.Header, hash chain.Hash) {
	short := binary.BigEndian.Uint64(hash[:])
	if e := c.events[key{unique.Make(origin{workspace: h.Workspace, source: h.Source}), h.ID}]; e != nil {
		e.stored = true
		e.entry = h.Sequence
		e.contradicted = e.contradicted || e.differs(h.Sequence, short)
	}
	for _, e := range c.calls[h.Sequence] {
		if !e.acknowledged || !e.differs(h.Sequence, short) {
			e.stored = true
			e.entry = h.Sequence
		}
	}
}

// Active returns the times of the application's first request, and of its last request or answer.
func (c *Checker) Active() (first, last time.Time) { return c.first, c.last }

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
	// Repeats are such groups in which every event had an answer, so the application meant to repeat them.
	Repeats List[[]Event] `json:"repeats"`
	// Unconfirmed events are in the chain and have no equal, but the application never got an answer for them.
	Unconfirmed List[Event] `json:"unconfirmed"`
	// Changed events are in the chain, and were refused when the application sent their IDs with other content.
	Changed List[Event] `json:"changed"`
	// NotStored events are not in the chain, and were never acknowledged.
	NotStored List[Event] `json:"not_stored"`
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
	r := Report{LostAnswers: c.lost}
	r.Missing.Examples = []Event{}
	r.Unconfirmed.Examples = []Event{}
	r.Changed.Examples = []Event{}
	r.NotStored.Examples = []Event{}
	r.Duplicates.Examples = [][]Event{}
	r.Repeats.Examples = [][]Event{}
	all := make([]*event, 0, len(c.events))
	for _, e := range c.events {
		if e.received { // the others were only looked up
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *event) int {
		return cmp.Or(cmp.Compare(cmp.Or(a.sequence, a.entry), cmp.Or(b.sequence, b.entry)), cmp.Compare(a.noted, b.noted))
	})
	r.Submitted = len(all)
	unanswered := func(e *event) bool { return !e.answered() && (stopping.IsZero() || e.noted < stopping.UnixNano()) }
	equal := make(map[uint64][]*event, len(all))
	for _, e := range all {
		if e.acknowledged {
			r.Acknowledged++
		}
		if e.stored {
			r.Stored++
			equal[e.content] = append(equal[e.content], e)
		}
		if e.stored && e.changed && e.decided {
			r.Changed.add(e.view)
		}
		if e.acknowledged && (!e.stored || e.contradicted) {
			r.Missing.add(e.view)
		} else if !e.stored {
			r.NotStored.add(e.view)
		}
	}
	for _, e := range all {
		switch group := equal[e.content]; {
		case len(group) == 0 || group[0] != e:
		case len(group) > 1 && slices.ContainsFunc(group, unanswered):
			// The examples start at the event without an answer, or at its equal if it is the last one.
			from := min(slices.IndexFunc(group, unanswered), len(group)-2)
			r.Duplicates.add(func() []Event { return views(group[from:]) })
		case len(group) > 1:
			r.Repeats.add(func() []Event { return views(group) })
		case unanswered(e):
			r.Unconfirmed.add(e.view)
		}
	}
	return r
}

func views(group []*event) (list []Event) {
	for _, e := range group[:min(len(group), maxExamples)] {
		list = append(list, e.view())
	}
	return list
}
