package e2e

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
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

// TestUpgradeFromReleaseKeepsErasureTimes erases under 0.4.0, and then adds a node of this build. That node's statement must have
// the old time, and 0.4.0 must accept it, as a voter, as the leader and as a verifier.
func TestUpgradeFromReleaseKeepsErasureTimes(t *testing.T) {
	long(t)
	released := processes.Released(t, "e94d53ec")
	c := startCluster(t, lab.Config{NodeBinary: func(n lab.Node) string {
		if n.Name == "n4" {
			return exonode
		}
		return released
	}})
	verdict := func(node string) api.ErasureVerdict {
		var result struct{ Verdict api.ErasureVerdict }
		must(t, json.Unmarshal([]byte(c.cli(0, node, "redact", "--kind=app.view", "--dry-run", "-o=json")), &result))
		return result.Verdict
	}
	c.cli(0, "n1", "submit", "--kind=app.view", "--data={}")
	c.cli(0, "n1", "redact", "--kind=app.view", "--reason=ticket", "--yes")
	want := verdict("n1")
	if want.Outcome != api.OutcomeDone {
		t.Fatalf("0.4.0 says %+v", want)
	}
	todaysWords := strings.NewReplacer("The content", "The payload", "the content", "the payloads", "server", "node")
	want.Summary = todaysWords.Replace(want.Summary)
	want.Backups = todaysWords.Replace(want.Backups)

	_, err := c.Add()
	must(t, err)
	c.client = c.newClient(0)
	c.start("n4")
	c.identify()
	c.lead("n1")
	if got := verdict("n4"); got != want {
		t.Errorf("under a leader of 0.4.0, the verdict is %+v, and not %+v", got, want)
	}
	c.lead("n4")
	want.ConfirmedIn = verdict("n4").ConfirmedIn
	c.lead("n1")
	c.stop("n2")
	if got := verdict("n4"); got != want || got.ConfirmedIn == 0 {
		t.Errorf("without a node, the verdict is %+v, and not %+v", got, want)
	}
	c.start("n2")
	c.cli(0, "n2", "submit", "--kind=app.other", "--data={}", "--wait=final")
	if out, err := exec.CommandContext(c.ctx, released, "verify", "--addr", c.addr("n2")).CombinedOutput(); err != nil {
		t.Errorf("the release's verify: %v\n%s", err, out)
	}
	c.checkIdentical()
}
