package arch

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestIndex checks that docs/README.md links to every page of the manual. The decisions have an index of their own.
func TestIndex(t *testing.T) {
	listed := map[string]bool{"README.md": true}
	for _, m := range markdownLink.FindAllStringSubmatch(read(t, "../../docs/README.md"), -1) {
		page, _, _ := strings.Cut(m[1], "#")
		listed[page] = true
	}
	err := fs.WalkDir(os.DirFS("../../docs"), ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "decisions" {
			return fs.SkipDir
		}
		if path.Ext(name) == ".md" && !listed[name] {
			t.Errorf("add %s to docs/README.md", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestDecisionsIndex checks that docs/decisions/README.md links to every decision, under its title.
func TestDecisionsIndex(t *testing.T) {
	const folder = "../../docs/decisions/"
	index := read(t, folder+"README.md")
	pages, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		if page.Name() == "README.md" || path.Ext(page.Name()) != ".md" {
			continue
		}
		title, _, _ := strings.Cut(read(t, folder+page.Name()), "\n")
		link := "[" + strings.TrimPrefix(title, "# ") + "](" + page.Name() + ")"
		if !strings.Contains(index, link) {
			t.Errorf("add %s to docs/decisions/README.md", link)
		}
	}
}

// TestTestsIndex checks that test/README.md has a row for each folder of test, and for no other.
func TestTestsIndex(t *testing.T) {
	page := read(t, "../README.md")
	_, tables, _ := strings.Cut(page, "\n## Folders\n")
	listed := firstColumn(tables)
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains(listed, entry.Name()) {
			t.Errorf("add %s to test/README.md", entry.Name())
		}
	}
	for _, folder := range listed {
		if _, err := os.Stat("../" + folder); err != nil {
			t.Errorf("test/README.md lists %s: %v", folder, err)
		}
	}
}
