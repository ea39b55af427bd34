package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestJournalResumes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal.json")
	for _, r := range []result{
		{10, "restart", []figure{{"s", 1}, {"s", 9}, {"s", 2}}},
		{10, "disk", []figure{{"MB", 1234}}},
		{50, "restart", []figure{{"s", 99}}},
		{100, "restart", []figure{{"s", 3}}},
	} {
		j, err := openJournal(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := j.add(r.Length, r.Step, r.Figures); err != nil {
			t.Fatal(err)
		}
	}
	j, err := openJournal(path)
	if err != nil {
		t.Fatal(err)
	}
	if !j.has(10, "disk") || j.has(100, "disk") {
		t.Errorf("the wrong steps count as finished: %+v", j.Results)
	}
	if got, want := j.markdown(10, 100), "| s | 2 | 3 | 1.50 |\n| MB | 1,234 | - | - |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got:\n%s\nwant it to end with:\n%s", got, want)
	}
}

// TestErasuresChangeNoAnswer also checks that each question has an answer to compare.
func TestErasuresChangeNoAnswer(t *testing.T) {
	const y = year(minEvents)
	var questions []question
	for round := range 7 {
		questions = append(questions, y.questions(round, true)...)
	}
	found := make(map[string]int)
	for i, a := range y.expect(questions, y.tenth()) {
		found[questions[i].name] += a.size()
		for _, e := range a.entries {
			if strings.HasPrefix(e.subject, "people/") {
				t.Errorf("%s lists an event of %s", questions[i].name, e.subject)
			}
		}
	}
	for name, n := range found {
		if n == 0 {
			t.Errorf("%s has no answer", name)
		}
	}
}
