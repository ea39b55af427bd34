package datadir

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the manual's list of files anew")

// TestDocs checks that the manual's list of files is that of layout.
func TestDocs(t *testing.T) {
	checks := "| file | how damage is found | remedy | what can't be detected |\n| --- | --- | --- | --- |\n"
	var treatments []string        // the last three cells of each row of checks
	files := map[string][]string{} // by treatment
	for _, r := range layout {
		paths := "`" + strings.Join(r.patterns(), "`, `") + "`"
		checked := r.checked
		if r.summed {
			checked = sumsFile
		}
		remedy := string(r.remedy) + r.note
		switch {
		case r.purpose != "" && checked != "" && remedy != "":
			treatment := fmt.Sprintf("%s | %s | %s", checked, remedy, cmp.Or(r.missed, "–"))
			if files[treatment] == nil {
				treatments = append(treatments, treatment)
			}
			files[treatment] = append(files[treatment], paths)
		case r.purpose == "" || !strings.HasSuffix(r.paths, "/"): // a folder's files have their own rows
			t.Errorf("the row of %s lacks a purpose, a check or a remedy", paths)
		}
	}
	for _, treatment := range treatments {
		checks += fmt.Sprintf("| %s | %s |\n", strings.Join(files[treatment], ", "), treatment)
	}
	const page = "../../docs/RELIABILITY.md"
	const begin, end = "<!-- files -->\n", "<!-- /files -->"
	b, err := os.ReadFile(page)
	must(t, err)
	before, rest, _ := strings.Cut(string(b), begin)
	old, after, found := strings.Cut(rest, end)
	switch {
	case !found:
		t.Errorf("%s has no place for the list", page)
	case *update:
		must(t, os.WriteFile(page, []byte(before+begin+checks+end+after), 0o644))
	case old != checks:
		t.Errorf("%s is stale; write it anew with -update:\n%s", page, gocmp.Diff(old, checks))
	}
}

// TestUnlisted checks that a folder's row doesn't hide a new file in it.
func TestUnlisted(t *testing.T) {
	got, err := Unlisted(tree(t, map[string]string{
		"FORMAT": "", "raft/wal/1.wal": "", "damaged/1/raft/raft.db": "", "ledger/db/new": "", "new.json": "", "raft/new": "",
	}))
	if want := []string{"ledger/db/new", "new.json", "raft/new"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
