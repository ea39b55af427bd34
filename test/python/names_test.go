package python

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/test/kit/forgednames"
)

// TestErasableNames runs the table of genuine and forged names that all verifiers share.
func TestErasableNames(t *testing.T) {
	v := start(t)
	trust := file(t, []byte(forgednames.Trust()))
	flags := map[string][]any{forgednames.Extract: {"--trust", trust, "--no-memory"}, forgednames.Receipt: {"--trust", trust, "--receipt"}}
	for _, c := range forgednames.Cases() {
		a := v.ask("command", append(flags[c.Sort], file(t, c.File))...)
		want := map[bool]string{true: "0", false: "1"}[c.Valid]
		if c.Valid && c.Sort == forgednames.Extract {
			want = "5" // each is only a selection
		}
		if string(a.Value) != want || strings.Contains(a.Said, "no subject or actor") != c.NamesUnknown {
			t.Errorf("%s of %s: status %s, want %s: %s", c.Sort, c.Name, a.Value, want, a.Said)
		}
	}
}
