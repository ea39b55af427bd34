package arch

import (
	"errors"
	"os/exec"
	"testing"
)

// TestRandomnessHasSeeds checks that tests use fixed seeds, so that a failure always points to a
// change. make properties and make sim use random seeds.
func TestRandomnessHasSeeds(t *testing.T) {
	t.Chdir("../..")
	for why, pattern := range map[string]string{
		"use property.Check, which fixes the seed, in place of":     `rapid\.(Make)?Check\(`,
		"use rand.New with a seed in place of the global source in": `(^|[^[:alnum:]_])rand\.(N|IntN|Int64N|Uint64N|Uint64|Uint32|Float64|Perm|Shuffle)\(`,
	} {
		out, err := exec.Command("git", "grep", "--untracked", "-nE", pattern, "--", "*_test.go", ":!test/kit/property").CombinedOutput()
		var exit *exec.ExitError
		switch {
		case err == nil:
			t.Errorf("%s:\n%s", why, out)
		case !errors.As(err, &exit) || exit.ExitCode() != 1: // 1: no match
			t.Errorf("git grep: %v\n%s", err, out)
		}
	}
}
