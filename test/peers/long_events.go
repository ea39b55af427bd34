package main

import (
	"fmt"
	"iter"
	"time"

	"github.com/exonode/exonode/chain"
)

const (
	// smallWorkspace and each of the people have perPerson events, which are spread evenly over the first tenth.
	smallWorkspace = "small"
	people         = 100
	perPerson      = 20
)

func person(n int) string { return fmt.Sprint("people/", n) }

func (y year) tenth() int { return int(y) / 10 }

// longEvent is like event, but gives a few events to smallWorkspace, and to the people to erase. No question lists those.
func (y year) longEvent(i int) (_ chain.Event, ip string) {
	e, ip := y.event(i)
	gap := y.tenth() / perPerson
	n := i % gap
	if i >= gap*perPerson || n > people {
		return e, ip
	}
	e.Workspace = "leavers"
	if n == people {
		e.Workspace = smallWorkspace
	}
	e.Kind = kinds[0]
	e.Subject = person(n)
	e.SetActor(person(n))
	return e, ip
}

// extraEvents returns as many new events as a small part has. They match no question.
func (l *longRun) extraEvents() iter.Seq2[chain.Event, error] {
	return func(yield func(chain.Event, error) bool) {
		for i := range smallPart {
			e := chain.Event{Workspace: "extra", Source: "shop", Kind: kinds[0], Payload: l.year.plainEvent(i).Payload}
			if !yield(e, nil) {
				return
			}
		}
	}
}

// expect computes the answers to early questions from the events themselves, for a chain of some length.
func (y year) expect(questions []question, length int) []answer {
	answers := make([]answer, len(questions))
	for i := range y.tenth() {
		c := y.candidate(i)
		for n := range questions {
			if !questions[n].newest {
				c.addTo(&answers[n], &questions[n])
			}
		}
	}
	for n, q := range questions {
		if !q.newest {
			continue
		}
		for i := length - 1; i >= 0 && len(answers[n].entries) < pageSize; i-- {
			y.candidate(i).addTo(&answers[n], &q)
		}
	}
	return answers
}

// candidate is an event that may belong to an answer.
type candidate struct {
	entry
	ip string
}

func (y year) candidate(i int) *candidate {
	e, ip := y.longEvent(i)
	h := chain.Header{Extensions: e.Extensions}
	return &candidate{ip: ip, entry: entry{
		time:      time.Unix(0, e.ClientTime),
		id:        e.ID,
		workspace: e.Workspace,
		source:    e.Source,
		kind:      e.Kind,
		subject:   e.Subject,
		actor:     h.Actor(),
		payload:   e.Payload,
	}}
}

// addTo adds the event to a question's answer if it matches. It doesn't use Filter.Match, whose mistakes the node would share.
func (c *candidate) addTo(a *answer, q *question) {
	is := func(want, got string) bool { return want == "" || want == got }
	at := c.time.UnixNano()
	inPeriod := q.EventTimeTo == 0 || q.EventTimeFrom <= at && at < q.EventTimeTo
	hasFields := is(q.Workspace, c.workspace) && is(q.Kind, c.kind) && is(q.Subject, c.subject) && is(q.Actor, c.actor) && is(q.ip, c.ip)
	if !inPeriod || !hasFields {
		return
	}
	if q.perDay {
		a.count(c.time, 1)
		return
	}
	a.entries = append(a.entries, c.entry)
}
