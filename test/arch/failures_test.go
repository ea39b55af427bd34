package arch

import (
	"regexp"
	"strings"
	"testing"
)

var namedTest = regexp.MustCompile(`\| \[(Test\w+)\]\(\.\./(\S+_test\.go)\) \|$`)

// TestFailuresHaveTests checks that each row of the manual's table of failures names a test that exists.
func TestFailuresHaveTests(t *testing.T) {
	t.Chdir("../..")
	_, table, _ := strings.Cut(read(t, "docs/OPERATIONS.md"), "| what you see |")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")
	if len(rows) < 10 {
		t.Fatalf("the table has %d lines", len(rows))
	}
	for _, row := range rows[2:] {
		if m := namedTest.FindStringSubmatch(row); m == nil {
			t.Errorf("this row names no test: %.60s", row)
		} else if !strings.Contains(read(t, m[2]), "\nfunc "+m[1]+"(") {
			t.Errorf("%s has no %s", m[2], m[1])
		}
	}
}
