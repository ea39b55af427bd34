package arch

import (
	"regexp"
	"strings"
	"testing"
)

// message matches a code span up to its first placeholder.
var message = regexp.MustCompile("`([^`]+?)(?: N\\b[^`]*)?`")

// failureTests has the test of each symptom, by the first message in its heading.
var failureTests = map[string]struct{ file, name string }{
	"the node must stop": {"test/e2e/failures_test.go", "TestFailingDisk"},
	"newer_data":         {"test/e2e/upgrade_test.go", "TestRollingUpgrade"},
	"retired_key":        {"test/e2e/nodekey_test.go", "TestNodeKeyRotation"},
	"archive_ahead":      {"test/e2e/disagreement_test.go", "TestSoleVoterGoesBack"},
	"copied_node":        {"test/e2e/copies_test.go", "TestClonedNode"},
	"older_epoch":        {"test/e2e/recover_test.go", "TestRecover"},
	"corrupt":            {"test/e2e/failures_test.go", "TestDamagedLedger"},
	"fork":               {"test/e2e/equivocate_test.go", "TestEquivocation"},
	"too few voters":     {"node/checkpoints/service_test.go", "TestOldKeysFirst"},

	"Receipts have stopped":                 {"test/sim/removal_test.go", "TestVoterDiesDuringRemoval"},
	"signing history is missing or stale":   {"test/e2e/failures_test.go", "TestDamagedHistory"},
	"could not be written and is unchanged": {"node/checkpoints/service_test.go", "TestFullDisk"},
	"contradicts a final checkpoint":        {"test/stories/forks_test.go", "TestForkedWhileAway"},
	"refused to sign a checkpoint":          {"test/stories/forks_test.go", "TestForkedStore"},
	"starting a new, empty ledger":          {"test/e2e/failures_test.go", "TestAllDisksLost"},

	"this node's disk seems to have gone back to an earlier state":         {"test/stories/copies_test.go", "TestRevertedNode"},
	"a member runs, but gossip does not reach it":                          {"test/e2e/rotation_test.go", "TestUnusedSecret"},
	"is damaged, so this node's signing history is lost":                   {"test/e2e/failures_test.go", "TestDamagedHistory"},
	"the chain has other cosigning keys for this node than its own":        {"node/checkpoints/voters_test.go", "TestNamed"},
	"an entry failed verification, so this node does not cosign it: entry": {"node/checkpoints/service_test.go", "TestPatchedLeader"},
}

// symptoms returns the headings in docs/repair/TROUBLESHOOTING.md that say what an operator sees.
func symptoms(t *testing.T) []string {
	return regexp.MustCompile(`(?m)^### .*`).FindAllString(read(t, "docs/repair/TROUBLESHOOTING.md"), -1)
}

// TestFailuresHaveTests checks that each symptom in the manual quotes a message, and has a test that looks for it.
func TestFailuresHaveTests(t *testing.T) {
	t.Chdir("../..")
	headings := symptoms(t)
	if len(headings) != len(failureTests) {
		t.Errorf("the page has %d symptoms, and failureTests has %d", len(headings), len(failureTests))
	}
	for _, heading := range headings {
		messages := message.FindAllStringSubmatch(heading, -1)
		if messages == nil {
			t.Errorf("this heading lacks a message: %s", heading)
			continue
		}
		test, ok := failureTests[messages[0][1]]
		if !ok {
			t.Errorf("failureTests lacks %q", messages[0][1])
			continue
		}
		_, body, _ := strings.Cut(read(t, test.file), "\nfunc "+test.name+"(")
		body, _, _ = strings.Cut(body, "\n}\n")
		for _, m := range messages {
			if !strings.Contains(body, m[1]) {
				t.Errorf("%s has no %s that looks for %q", test.file, test.name, m[1])
			}
		}
	}
}
