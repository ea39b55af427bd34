package runout

import (
	"strings"
	"testing"
	"time"
)

func TestAuthorityItems(t *testing.T) {
	now := time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)
	ending := func(days time.Duration) Period {
		until := now.Add(days * day)
		return Period{From: until.AddDate(-20, 0, 0), Until: until}
	}
	old := &Authority{Name: "old", Period: ending(20)}
	replacement := &Authority{Name: "new", Period: ending(7000), Earlier: []Period{ending(-1), ending(400)}}
	for _, c := range []struct {
		what    string
		n1, n2  *Authority
		want    string
		warning bool
	}{
		{what: "certificates from files"},
		{what: "a young authority", n1: replacement, n2: replacement},
		{what: "a node that has its own certificate", n1: replacement},
		{what: "a near end", n1: old, n2: old, want: "authority expires at 2040-01-21"},
		{what: "an imminent end", n1: &Authority{Period: ending(5)}, want: "in 5 days", warning: true},
		{what: "a forgotten host", n1: old, n2: replacement, want: "Copy the cluster file of n2 to n1."},
		{what: "clients that may not have switched", n1: &Authority{Period: ending(7000), Earlier: []Period{ending(20)}}, want: "a replaced certificate authority expires"},
	} {
		items := authorityItems(&Input{Now: now, Nodes: []Node{{Name: "n1", Authority: c.n1}, {Name: "n2", Authority: c.n2}}})
		switch {
		case c.want == "" && len(items) == 0:
		case len(items) != 1, c.want == "", items[0].Warning != c.warning, !strings.Contains(items[0].Problem+items[0].Remedy, c.want):
			t.Errorf("%s: got %+v, want %q", c.what, items, c.want)
		}
	}
}
