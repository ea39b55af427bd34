package auditreport

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
)

// TestCaveatsAreFrozen guards the problems that package operations finds in a policy. Reports state them, so an
// existing report stops verifying if its policy gets another text. Each paragraph of the file has a policy's line, and
// then its problems. Only add to the file: to change a problem, keep the old text for the existing formats.
func TestCaveatsAreFrozen(t *testing.T) {
	file, err := os.ReadFile("testdata/gaps.txt")
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(file)), "\n\n") {
		line, _, _ := strings.Cut(paragraph, "\n")
		if got := withGaps(t, line); got != paragraph {
			t.Errorf("got:\n%s\nwant:\n%s", got, paragraph)
		}
	}
	for _, o := range operations.All() {
		if line := fmt.Sprintf("protect: [{what: %s}]", o.Name); o.Name != "" && !strings.Contains(string(file), line) {
			t.Errorf("add this to testdata/gaps.txt:\n%s", withGaps(t, line))
		}
	}
}

// withGaps returns a policy's line, followed by the problems that a report would state. The policy lacks the mark that
// gives effect to items for guarded operations.
func withGaps(t *testing.T, line string) string {
	t.Helper()
	policy, _, err := policyfile.Check([]byte("environment: production\n"+line), nil)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	policy.Kinds = nil
	x := newCaveats()
	x.addGaps(&policy)
	return strings.Join(append([]string{line}, x.gaps...), "\n")
}
