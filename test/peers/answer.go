package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// answer has either entries or counts.
type answer struct {
	entries []entry
	counts  map[string]int // by date
}

type entry struct {
	// sequence isn't compared, since Exonode numbers its own entries too.
	sequence                                    int64
	time                                        time.Time
	id, workspace, source, kind, subject, actor string
	payload                                     []byte
}

func (a *answer) count(at time.Time, n int) {
	if a.counts == nil {
		a.counts = make(map[string]int)
	}
	a.counts[at.UTC().Format(time.DateOnly)] += n
}

// size returns the number of entries that the answer has or counts.
func (a answer) size() int {
	n := len(a.entries)
	for _, count := range a.counts {
		n += count
	}
	return n
}

// lines returns a form of the answer that is the same for both systems. PostgreSQL reorders a payload's fields.
func (a answer) lines() (lines []string) {
	for _, e := range a.entries {
		var payload any
		if json.Unmarshal(e.payload, &payload) != nil {
			payload = e.payload
		}
		lines = append(lines, fmt.Sprint([]any{e.time.UTC(), e.id, e.workspace, e.source, e.kind, e.subject, e.actor, payload}))
	}
	if a.counts != nil {
		lines = append(lines, fmt.Sprint(a.counts))
	}
	return lines
}

// differs returns an error unless two answers are the same.
func (a answer) differs(b answer) error {
	x := append(a.lines(), "the end")
	y := append(b.lines(), "the end")
	if slices.Equal(x, y) {
		return nil
	}
	i := 0
	for x[i] == y[i] {
		i++
	}
	return fmt.Errorf("the answers, of %d and %d entries, differ in line %d:\n%s\n%s", a.size(), b.size(), i+1, x[i], y[i])
}
