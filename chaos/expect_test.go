package chaos

import (
	"fmt"
	"strings"
	"testing"
)

func TestExpectSyntax(t *testing.T) {
	for step, want := range map[string]string{
		`do: isolate leader, expect: new leader`:                             "[{new leader [] 0}]",
		`do: isolate leader, expect: [writes, no  writes on leader]`:         "[{writes [] 0} {no writes [leader] 1}]",
		`do: "partition n1 n2,n3", expect: "no writes on n1, n2"`:            "[{no writes [n1 n2] 0}]",
		`do: isolate leader, for: 9s, expect: [new leader, no writes on n1]`: "[{no writes [n1] 0}]", // the run ends first
		`do: isolate leader, expect: no write`:                               "use writes, no writes,",
		`do: isolate leader, expect: writes on n1`:                           "use writes, no writes,",
		`do: isolate leader, expect: no writes on minority`:                  "repeat a group",
		`do: isolate leader, expect: no writes on n4`:                        "name nodes of the cluster",
		`do: transfer, expect: new leader`:                                   "needs a fault of the cluster that lasts",
		`do: isolate leader, leader: n4`:                                     "want a node from n1 to n3",
		`do: "partition n1 n2,n3", expect: no writes on n2,n3`:               "quote a value that contains a comma",
		`do: "partition n1 n2,n3", expect: [writes, no writes on n2,n3]`:     `"n3" is invalid`,
	} {
		s, err := ParseScenario([]byte("nodes: 3\nlength: 5s\nsteps:\n- {at: 1s, " + step + "}\n"))
		got := fmt.Sprint(err)
		if err == nil {
			plan, _ := s.Schedule(1)
			got = fmt.Sprint(plan[0].expected)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", step, got, want)
		}
	}
}
