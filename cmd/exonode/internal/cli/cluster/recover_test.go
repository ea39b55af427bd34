package cluster

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node"
)

// TestLostNodes checks that the report names each lost node once, even if its name is the start of
// its ID.
func TestLostNodes(t *testing.T) {
	v := recoveryView{RecoveryPlan: node.RecoveryPlan{Lost: []node.LostNode{
		{NodeID: "nb74fbxgzx7g", Name: "nb74fbxgz"}, {NodeID: "npgypmbj"}, {NodeID: "nzzz", Name: "n3"},
	}}}
	out := cli.Render(v.print)
	if want := "given up  nb74fbxgzx7g, npgypmbj, n3 nzzz\n"; !strings.Contains(out, want) {
		t.Errorf("want %q in:\n%s", want, out)
	}
}
