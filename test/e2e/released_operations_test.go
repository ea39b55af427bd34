package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestUpgradeFromReleaseWithProtectedOperations begins with a policy that release 0.4.0 has written. A node of that
// release then leads, and folds the amendment, the requests and their outcomes. At last, all nodes go back.
func TestUpgradeFromReleaseWithProtectedOperations(t *testing.T) {
	long(t)
	b := &besideRelease{released: processes.Released(t, "e94d53ec"), upgraded: make(map[string]bool)}
	older := strings.ReplaceAll(protectsRotations, "  - {what: cluster.promote}\n", "") // the release refuses that item
	b.cluster = startCluster(t, lab.Config{Binary: b.released, Principals: true, Policy: []byte(older), Args: shortLogs, NodeBinary: b.program})
	b.load = b.startLoad("operations", 2)
	b.load.light.Store(true)
	says := func(text string, args ...string) {
		t.Helper()
		command := func() *exec.Cmd { return b.command(exonode, "n1", args...) }
		b.awaitOutput(text, command, func(output string) bool { return strings.Contains(output, text) })
	}

	b.restart(true, "n1", "n2")
	b.lead("n3")
	says("cluster.peer.keys takes effect with the next amendment", "status")
	b.run(exonode, "n1", "cluster", "rotate-node-key", "n1")

	const doubt = "not enforced while release 0.4.0 or older runs on n3"
	file := filepath.Join(t.TempDir(), "policy.yaml")
	must(t, os.WriteFile(file, []byte(protectsRotations), 0o600))
	b.contains(b.run(exonode, "n1", "policy", "amend", file, "--reason", "to take effect", "--yes"), doubt)
	says(doubt, "status")
	says(doubt, "policy", "explain", "cluster.peer.keys")
	b.contains(b.run(exonode, "n3", "policy", "explain", "cluster.peer.keys"), "not known to be enforced")
	b.lead("n3")
	refusal, _ := b.command(exonode, "n1", "cluster", "promote", "n2", "--yes").CombinedOutput()
	b.contains(string(refusal), "the leader is too old")

	for _, rotate := range [][]string{
		{"cluster", "rotate-node-key", "n2"},
		{"cluster", "rotate-secret", "--cluster", filepath.Join(b.Dir(), "cluster.json"), "--out", filepath.Join(t.TempDir(), "next.json")},
	} {
		out, _ := b.command(b.released, "n1", rotate...).CombinedOutput()
		b.contains(string(out), "requires 1 approval")
		b.approve(requestsIn(string(out))[0])
		b.run(b.released, "n1", rotate...)
	}
	b.contains(b.run(b.released, "n3", "verify"), "with the same result")
	b.checkCaveats()

	b.restart(true, "n3")
	b.awaitOutput("no doubt", func() *exec.Cmd { return b.command(exonode, "n1", "policy", "explain", "cluster.peer.keys") },
		func(output string) bool { return strings.HasPrefix(output, "cluster.peer.keys: needs 1 approval") })
	b.restart(false, "n3")
	says(doubt, "status")
	b.restart(false, "n1", "n2")
	b.contains(b.run(b.released, "n1", "verify"), "with the same result")
	b.load.stop()
	b.load.check()
	b.checkIdentical()
	b.checkDisks()
}

// checkCaveats rotates keys through the old member n3, and leaves an approval unused. Reports must name both, but
// not the approved rotations, nor the one under the dormant item.
func (b *besideRelease) checkCaveats() {
	b.run(b.released, "n3", "cluster", "rotate-node-key", "n3")
	out, _ := b.command(exonode, "n1", "cluster", "rotate-node-key", "n1").CombinedOutput()
	unused := requestsIn(string(out))[0]
	b.approve(unused)
	b.awaitOutput("the rotation's record", func() *exec.Cmd {
		return b.command(exonode, "n1", "list", "--workspace", "system", "--kind", "auth.decision", "--limit", "0", "-o", "json")
	},
		func(output string) bool { return strings.Count(output, "rotate-node-key") >= 3 })
	for _, flags := range [][]string{nil, {"--payloads", "none"}} {
		dir := filepath.Join(b.t.TempDir(), "report")
		report := append([]string{"audit", "report", "--from", "2020-01-01", "--to", "2200-01-01", "--out", dir}, flags...)
		for _, said := range []string{b.run(exonode, "n1", report...), b.run(exonode, "n1", "audit", "verify", dir)} {
			b.contains(said, "cluster.peer.keys takes effect with the next amendment", "no outcome for each: "+unused+"\n")
			if !oneWithoutPermit.MatchString(said) {
				b.t.Errorf("want one rotation without a permit:\n%s", said)
			}
		}
		b.contains(b.run(b.released, "n1", "audit", "verify", dir), "byte for byte")
	}
}

var oneWithoutPermit = regexp.MustCompile(`without a permit: cluster.peer.keys by operator \(entry \d+\)\n`)
