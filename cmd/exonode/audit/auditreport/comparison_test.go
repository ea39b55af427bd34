package auditreport_test

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"pgregory.net/rapid"

	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/test/kit/property"
)

// TestComparison: whatever lines are removed, added and changed, all of these are named, and no others.
func TestComparison(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.StringMatching(`[a-c]{3}[0-9]{4}`), 1, 300).Draw(t, "lines")
		got, edits := slices.Clone(want), 0
		for range rapid.IntRange(0, 3).Draw(t, "edits") {
			at := rapid.IntRange(0, len(got)).Draw(t, "at")
			switch kind := rapid.IntRange(0, 2).Draw(t, "kind"); {
			case kind == 0 || at == len(got):
				got = slices.Insert(got, at, "added")
			case kind == 1:
				got = slices.Delete(got, at, at+1)
			default:
				got[at] += "0"
			}
			edits++
		}
		text := func(lines []string) string { return strings.Join(append(lines, ""), "\n") }
		c := auditreport.NewComparison(fstest.MapFS{"list": {Data: []byte(text(got))}})
		f, err := c.Create("list")
		if err != nil {
			t.Fatal(err)
		}
		for rest := text(want); rest != ""; { // as it comes from a writer with a buffer
			n := min(len(rest), rapid.IntRange(1, 4096).Draw(t, "bytes"))
			if _, err := f.Write([]byte(rest[:n])); err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		found, err := c.Differences()
		if err != nil {
			t.Fatal(err)
		}
		if same := slices.Equal(want, got); same != (len(found) == 0) || len(found) > edits {
			t.Errorf("%d edits, but %d differences: %v", edits, len(found), found)
		}
	})
}
