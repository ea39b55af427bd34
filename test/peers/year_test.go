package main

import (
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
)

// TestEarlyQuestions checks that the first tenth of the year has every event that an early question could read.
func TestEarlyQuestions(t *testing.T) {
	const y = year(minEvents)
	var questions []question
	for round := range 8 {
		questions = append(questions, y.questions(round, true)...)
	}
	found := make(map[string]int)
	for i := range int(y) {
		e, _ := y.event(i)
		h := chain.Header{Workspace: e.Workspace, Kind: e.Kind, Subject: e.Subject, ClientTime: e.ClientTime, Extensions: e.Extensions}
		for _, q := range questions {
			if !q.Match(&h) {
				continue
			}
			found[q.name]++
			if i >= int(y)/10 && !q.newest {
				t.Fatalf("%s (%+v) matches event %d", q.name, q.Filter, i)
			}
		}
	}
	if len(found) != 6 {
		t.Errorf("only these questions have answers: %v", found)
	}
}

func TestAnswersDiffer(t *testing.T) {
	entries := func(payloads ...string) (a answer) {
		for _, p := range payloads {
			a.entries = append(a.entries, entry{payload: []byte(p)})
		}
		return a
	}
	counts := func(perHour ...int) (a answer) {
		for i, n := range perHour {
			a.count(newYear.Add(time.Duration(23+i)*time.Hour), n)
		}
		return a
	}
	for name, c := range map[string]struct {
		a, b answer
		same bool
	}{
		"reordered fields": {entries(`{"a":1,"b":2}`), entries(`{"b": 2, "a": 1}`), true},
		"another payload":  {entries(`{"a":1}`), entries(`{"a":2}`), false},
		"a missing entry":  {entries(`1`, `2`), entries(`1`), false},
		"another order":    {entries(`1`, `2`), entries(`2`, `1`), false},
		"shorter buckets":  {counts(1, 2, 3), counts(1, 5), true},
		"another day":      {counts(1, 2), counts(2, 1), false},
	} {
		if err := c.a.differs(c.b); (err == nil) != c.same {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
