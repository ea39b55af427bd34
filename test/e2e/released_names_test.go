package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestUpgradeFromReleaseIsAdvisedForNames runs the commands of earlier releases against a cluster with erasable names.
// They must still submit, and be told to upgrade instead of missing a name or reporting damage.
func TestUpgradeFromReleaseIsAdvisedForNames(t *testing.T) {
	long(t)
	for _, commit := range []string{"a88cfd9c", "4c3aa112"} {
		t.Run(commit, func(t *testing.T) {
			released := processes.Released(t, commit)
			c := startCluster(t, lab.Config{Policy: []byte("environment: development\nerasable_names: true\n")})
			dir := t.TempDir()
			for _, step := range [][2]string{
				{"submit --source s --id one --kind chart.view --subject patient/7", "hash"},
				{"lookup default s one", "erasable: upgrade it"},
				{"list", "erasable: upgrade it"},
				{"backup --out backup", "erasable: upgrade it"},
				{"export --out chain.bin", "erasable: upgrade it"},
				{"verify", "too old"},
			} {
				cmd := exec.CommandContext(c.ctx, released, append(strings.Fields(step[0]), "--addr", strings.Join(c.Addrs(), ","))...)
				cmd.Env = lab.Environment()
				cmd.Dir = dir
				out, err := cmd.CombinedOutput()
				if (err == nil) != strings.HasPrefix(step[0], "submit") || !strings.Contains(string(out), step[1]) {
					t.Errorf("%s: %v, want %q:\n%s", step[0], err, step[1], out)
				}
			}
		})
	}
}
