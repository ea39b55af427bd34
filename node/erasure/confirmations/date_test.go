package confirmations

import (
	"testing"
	"time"
)

func TestDate(t *testing.T) {
	committed := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	const year = 365 * 24 * time.Hour
	after := func(server string, d time.Duration) Member { return Member{ServerID: server, Gone: committed.Add(d)} }
	vague := func(m Member) Member {
		m.Vague = true
		return m
	}
	a := after("a.1", time.Second)
	for name, c := range map[string]struct {
		members  []Member
		timeless bool
		want     time.Duration // 0 if the time is unknown
	}{
		"the slowest member":       {members: []Member{a, after("b.1", year)}, want: year},
		"one hasn't confirmed":     {members: []Member{a, {ServerID: "b.1"}}},
		"a later member":           {members: []Member{a, after("c.1", time.Minute)}, want: time.Second},
		"a later one is busy":      {members: []Member{a, {ServerID: "c.1"}}},
		"an emptied disk":          {members: []Member{a, after("b.2", year)}, want: time.Second},
		"only later members":       {members: []Member{after("c.1", year)}},
		"a lost record":            {members: []Member{a, vague(after("b.1", year))}},
		"a crash before the first": {members: []Member{a, vague(after("b.1", time.Minute))}, want: time.Minute},
		"older rules":              {members: []Member{after("a.1", year)}, timeless: true},
		"older rules, but at once": {members: []Member{a}, timeless: true, want: time.Second},
	} {
		at := moment{committed: committed, seats: []string{"a.1", "b.1"}, timeless: c.timeless}
		got := at.date(c.members).Deleted
		if got.IsZero() != (c.want == 0) || c.want != 0 && got.Sub(committed) != c.want {
			t.Errorf("%s: got %v, want %v after the redaction", name, got, c.want)
		}
	}
}

func TestClears(t *testing.T) {
	s := Statement{Entry: 10, Members: []Member{{NodeID: "a"}, {NodeID: "aside", Aside: true}}, Others: []string{"joining"}}
	for node, want := range map[string]bool{"a": true, "later": true, "aside": false, "joining": false} {
		if s.Clears(node, 11) != want || s.Clears(node, 9) {
			t.Errorf("%s: want %t after the statement, and false before it", node, want)
		}
	}
	s.Entry = 0
	if s.Clears("a", 11) {
		t.Error("answers that the chain lacks clear a disk")
	}
}
