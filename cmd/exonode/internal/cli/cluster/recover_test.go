package cluster

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
)

// TestLostNodes checks that the report names each lost node once, even if its name is the start of
// its ID.
func TestLostNodes(t *testing.T) {
	v := recoveryView{RecoveryPlan: datadir.RecoveryPlan{Lost: []datadir.LostNode{
		{NodeID: "nb74fbxgzx7g", Name: "nb74fbxgz"}, {NodeID: "npgypmbj"}, {NodeID: "nzzz", Name: "n3"},
	}}}
	out := cli.Render(v.print)
	if want := "given up  nb74fbxgzx7g, npgypmbj, n3 nzzz\n"; !strings.Contains(out, want) {
		t.Errorf("want %q in:\n%s", want, out)
	}
}

func TestRecoveryEndsWithTheRemainingSteps(t *testing.T) {
	report := func(plan datadir.RecoveryPlan) string {
		v := recoveryView{RecoveryPlan: plan, Done: true}
		return cli.Render(v.print) + cli.Render(func(p *cli.Page) { v.advise(p, &node.RecoverConfig{DataDir: "data"}, "") })
	}
	voter := report(datadir.RecoveryPlan{})
	standby := report(datadir.RecoveryPlan{Standby: true, Archived: 1594, Lost: []datadir.LostNode{{NodeID: "nzzz"}}})
	for _, text := range []string{
		"1594 entries only in the archive", "hasn't checked the archive", "refill-archive",
		"1. Never start the nodes", "keep its seeds", "--rehearsal", "Point your applications", "lose-a-site.md has the details.\n",
	} {
		if !strings.Contains(standby, text) || strings.Contains(voter, text) {
			t.Errorf("want %q in the first report only:\n%s\n%s", text, standby, voter)
		}
	}
	if want := "4. Give your verifiers a new trust file"; !strings.Contains(voter, want) {
		t.Errorf("want %q in:\n%s", want, voter)
	}
}
