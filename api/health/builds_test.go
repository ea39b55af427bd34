package health

import (
	"fmt"
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

func TestBuilds(t *testing.T) {
	blames := func(ids ...string) func(*exonodev1.StatusResponse) {
		return func(s *exonodev1.StatusResponse) {
			s.IncompatibleBuilds = make(map[string]string)
			for _, id := range ids {
				s.IncompatibleBuilds[id] = "it is old"
			}
		}
	}
	const member = "nC runs an incompatible build: it is old"
	a, b := said("A", "A", "AB", "ABC", blames("C")), said("B", "A", "AB", "ABC")
	for _, test := range []struct {
		name     string
		answers  []Answer
		state    State
		problems int
		want     string
	}{
		{"it has stopped", []Answer{a, b, silent("C")}, Degraded, 1, member},
		{"it runs, and blames the others", []Answer{a, b, said("C", "", "C", "ABC", blames("A", "B"))}, Degraded, 1, member},
		{"no quorum", []Answer{said("A", "", "A", "ABC", blames("B", "C")), said("B", "", "B", "ABC"), silent("C")}, Down, 2, "too few of its voters run a compatible build"},
		{"a joiner", []Answer{said("A", "A", "ABC", "ABC", blames("x"))}, Healthy, 1, "node x can't join, because it runs an incompatible build"},
	} {
		r := Judge(test.answers)
		if text := fmt.Sprint(r); r.State != test.state || len(r.Problems) != test.problems || !strings.Contains(text, test.want) {
			t.Errorf("%s: got %s", test.name, text)
		}
	}
	if got := Nodes([]Answer{a, b})[2].State; got != "incompatible" {
		t.Errorf("the member's state is %q", got)
	}
}

// TestBuildsWithoutSentences checks that the parts of a warning count, whatever its whole text is.
func TestBuildsWithoutSentences(t *testing.T) {
	a := said("A", "A", "AB", "ABC", func(s *exonodev1.StatusResponse) {
		s.Warning, s.IncompatibleBuilds, s.OtherWarning = "reworded", map[string]string{"C": "it is old"}, "two chains"
	})
	text := fmt.Sprint(Judge([]Answer{a, said("B", "A", "AB", "ABC")}))
	if !strings.Contains(text, "nC runs an incompatible build: it is old") || !strings.Contains(text, "two chains") || strings.Contains(text, "reworded") {
		t.Errorf("got %s", text)
	}
}
