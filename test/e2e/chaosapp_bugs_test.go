package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/test/kit/level"
)

// TestChaosTestFindsBugs runs a program with each usual bug, and without any, against the default scenario.
func TestChaosTestFindsBugs(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	program, err := filepath.Abs("testdata/pay.py")
	must(t, err)
	const (
		duplicated = "again under a new ID after getting no answer"
		dropped    = "that the program dropped"
	)
	for bug, c := range map[string]struct {
		flags  string
		status int
		reason string
	}{
		"no bug":                       {"--restart --expect ids.txt --unique", 0, ""},
		"new ID for each retry":        {"", 1, duplicated},
		"new ID after no answer":       {"", 1, duplicated},
		"gives up after 503":           {"", 1, dropped},
		"gives up after 429":           {"", 1, dropped},
		"gives up after no connection": {"--expect ids.txt", 1, "of the 30 IDs in ids.txt"},
		"new IDs after a restart":      {"--restart", 1, "After a restart"},
	} {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			v := runChaosTest(t, strings.Fields(c.flags), "python3", program, bug)
			v.check(t, c.status, "exited", c.reason)
			restarts := strings.Count(c.flags, "--restart")
			if v.Program.Restarts != restarts {
				t.Errorf("the program was restarted %d times, want %d\n%s", v.Program.Restarts, restarts, v.output)
			}
		})
	}
}
