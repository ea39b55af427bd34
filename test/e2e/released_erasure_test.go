package e2e

import (
	"os/exec"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/processes"
)

// TestUpgradeFromReleaseWithErasures checks that 0.3.0 ignores the counts in an erasure, as the leader and as a verifier.
// It must not ignore the filter others in silence.
func TestUpgradeFromReleaseWithErasures(t *testing.T) {
	long(t)
	released := processes.Released(t, "64c7dd96")
	c := startCluster(t, lab.Config{NodeBinary: func(n lab.Node) string {
		if n.Name == "n1" {
			return released
		}
		return exonode
	}})
	c.lead("n1")
	c.cli(0, "n2", "submit", "--kind=app.view", "--actor=staff/7", "--data={}")
	c.cli(0, "n2", "submit", "--kind=app.view", "--actor=staff/7", "--subject=patient/1", "--data={}")
	c.contains(c.cli(1, "n1", "list", "--person=staff/7", "--others=omit"), "others", "old")

	result := c.cli(0, "n2", "redact", "--person=staff/7", "--others=omit", "--reason=ticket", "--yes")
	c.contains(result, "Done, with something left", "leaves out 1 entry")
	c.contains(c.cli(0, "n1", "list", "--kind=chain.erase", "-o=json"), `"search":{"omitted":1}`)
	if out, err := exec.CommandContext(c.ctx, released, "verify", "--addr", c.addr("n1")).CombinedOutput(); err != nil {
		t.Errorf("the release's verify: %v\n%s", err, out)
	}
}
