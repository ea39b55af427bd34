package extracts

import (
	"testing"

	"github.com/exonode/exonode/chain"
)

func TestSweepNamesOthers(t *testing.T) {
	for _, c := range []struct {
		rule, held string
		want       bool
	}{{"app.*", "acme", false}, {"acme/*", "acme", false}, {"acme2/*", "acme", true}, {"*", "rival", true}, {"*", "", true}} {
		sweep := &chain.Sweep{Rules: []chain.Cutoff{{What: c.rule}}, Holds: []chain.SweepHold{{Workspace: c.held}}}
		if got := namesOthers(sweep, "acme"); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}
