//level:nightly

package gocode

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
)

// mark matches what a test module's line expects: a gap, an exemption, or a record with its kind. A number
// says how many lines further up the change is.
var mark = regexp.MustCompile(`// (gap|exempt|recorded)(?::(-\d+))?(?: ([a-z.]+))?$`)

// shop copies the test module, and completes its stand-in for Exonode with a go.mod. That file isn't
// in testdata, since a second module with our path misleads tools that resolve imports.
func shop(t *testing.T) string {
	t.Helper()
	dir := write(t, map[string]string{"exonode/go.mod": "module github.com/exonode/exonode\n\ngo 1.25\n"})
	if err := os.CopyFS(dir, os.DirFS("testdata/shop")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// expected reads the marks of a module.
func expected(t *testing.T, root string) []string {
	t.Helper()
	var all []string
	err := filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		rel, _ := filepath.Rel(root, path)
		lines := bufio.NewScanner(f)
		for n := 1; lines.Scan(); n++ {
			if m := mark.FindStringSubmatch(lines.Text()); m != nil {
				up, _ := strconv.Atoi(cmp.Or(m[2], "0"))
				all = append(all, strings.TrimSpace(fmt.Sprintf("%s:%d %s %s", filepath.ToSlash(rel), n+up, m[1], m[3])))
			}
		}
		return lines.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return all
}

// found describes a result in the same way.
func found(res *Result) []string {
	var all []string
	for _, c := range res.Changes {
		state := "recorded " + c.Kind
		if c.Exempt != "" || c.Gap && !slices.ContainsFunc(res.Findings, func(f Finding) bool { return f.ID == c.ID }) {
			state = "exempt"
		} else if c.Gap {
			state = "gap"
		}
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s:%d %s", c.File, c.Line, state)))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func TestShop(t *testing.T) {
	dir := shop(t)
	res, err := Analyse(t.Context(), Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(expected(t, dir), found(res)); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
	for _, p := range res.Problems {
		t.Errorf("%s: %s", p.Package, p.Message)
	}
	for _, f := range res.Findings {
		if f.Rule != Unexplained && (len(f.Entries) == 0 || len(f.Path) == 0 || f.Path[len(f.Path)-1].Line != f.Line) {
			t.Errorf("%s:%d has no path from an entry point: %v, %v", f.File, f.Line, f.Entries, f.Path)
		}
	}
}
