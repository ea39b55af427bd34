package python

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
)

// TestTallies has the script recompute a tree of five leaves, which needs fillers on two levels.
func TestTallies(t *testing.T) {
	v := start(t)
	for name, c := range map[string]struct {
		count, series uint64
		early         int64
	}{"honest": {2, 3, 0}, "false count": {1, 3, 0}, "false series": {2, 1, 0}, "false time": {2, 3, 1}} {
		m := &made{t: t}
		m.system("chain.genesis", "{}")
		m.add("{}", nil)
		m.add("{}", nil)
		const listed = "a b c default"
		begin := m.add("{}", func(h *chain.Header) { h.Workspace, h.Kind, h.Subject = "system", tally.BeginKind, listed })
		s := tally.Statement{
			Moment: tally.Moment{Size: 3, Time: m.head.Time - c.early, Series: c.series},
			Root:   tally.NewTree(begin.Header, listed, tally.Counts{"system": 1, "default": c.count}).Root(),
		}
		m.add("{}", nil)
		m.add("{}", func(h *chain.Header) {
			h.Workspace, h.Kind, h.Source, h.ID, h.Subject = "system", tally.Kind, tally.Source, s.ID(), s.Subject()
		})
		bad := v.ask("chain", m.lines()).Bad
		if name == "honest" && bad != "" || name != "honest" && !strings.Contains(bad, "the tally is false") {
			t.Errorf("%s: %q", name, bad)
		}
	}
}
