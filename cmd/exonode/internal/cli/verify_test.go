package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/fsm/verifier"
)

// TestBadEntries checks that the text names the first bad entries and the last one, which ended
// verification, and counts them all.
func TestBadEntries(t *testing.T) {
	for more, want := range map[int]string{0: "101 are bad: -o json names 101\n", 9900: "10001 are bad: -o json names 101\n"} {
		r := &verifier.Result{MoreProblems: more}
		for seq := range uint64(101) {
			r.Problems = append(r.Problems, verifier.Problem{Sequence: &seq, Part: "check", Err: errors.New("no")})
		}
		r.Problems[7].Part = "envelope"
		v := new(Verification)
		v.SetResult(r)
		text := Render(v.Print)
		if strings.Count(text, "problem") != MaxBad+1 || !strings.Contains(text, "entry 7 (envelope)") || !strings.Contains(text, "entry 100 (check)") || !strings.Contains(text, want) {
			t.Error(text)
		}
	}
}
