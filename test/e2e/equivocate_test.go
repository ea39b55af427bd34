package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestEquivocation: a cluster all of whose voters lie rewrites what it had signed, with all
// hashes right, and signs on. Its quorum makes that final; a monitor from before has both
// checkpoints, and writes what convinces others without it.
func TestEquivocation(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	c.pump("honest", 20, 10)
	head, err := c.client.Head(c.ctx)
	must(t, err)
	c.final("n1", head.Size)
	dir := t.TempDir()
	policy, state := filepath.Join(dir, "policy.txt"), filepath.Join(dir, "monitor")
	must(t, os.WriteFile(policy, []byte(c.policy("n1").String()), 0o600))
	watch := func(status int) string {
		t.Helper()
		return c.says(status, "monitor", "http://"+c.Nodes()[0].API, "--trust", policy, "--state", state, "--once")
	}
	watch(0)
	tiles := filepath.Join(dir, "tiles")
	c.cli(0, "n1", "export", "--tiles", tiles)

	c.forge("n1", head.Size-5, false)
	c.start("n1")
	c.final("n1", c.appendOne("after").Sequence+1)
	if said := watch(1); !strings.Contains(said, "(equivocation)") {
		t.Errorf("the monitor says\n%s", said)
	}
	c.contains(c.cli(1, "n1", "export", "--tiles", tiles), "(fork)")
	c.contains(c.says(0, "evidence", "verify", tiles+".fork", "--trust", policy), "is genuine")
	files, err := filepath.Glob(filepath.Join(state, "evidence-fork-*.txt"))
	if err != nil || len(files) != 1 {
		t.Fatalf("evidence: %v, %v", files, err)
	}
	if said := c.says(0, "evidence", "verify", files[0], "--trust", policy); !strings.Contains(said, "is genuine") {
		t.Errorf("of the evidence is said\n%s", said)
	}
	// It is the two roots that convict, and not the file's word.
	b, err := os.ReadFile(files[0])
	must(t, err)
	forged := filepath.Join(dir, "forged.txt")
	must(t, os.WriteFile(forged, bytes.Replace(b, []byte("\nsecond "), []byte("\nfirst "), 1), 0o600))
	c.says(1, "evidence", "verify", forged, "--trust", policy)
}

// says runs the program, wants an exit status, and returns what it prints.
func (c *cluster) says(status int, args ...string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.ctx, exonode, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != status {
		c.t.Fatalf("%v: %v, want status %d\n%s", args, err, status, out)
	}
	return string(out)
}
