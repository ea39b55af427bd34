package arch

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const notForUsers = "This package is not meant for use in other programs."

// useInstead matches that sentence, and the advice that must follow it.
var useInstead = regexp.MustCompile(regexp.QuoteMeta(notForUsers) + ` To [^.]+, use \[` + regexp.QuoteMeta(module) + `([\w/]+)\]\.`)

// offeredPackages returns the packages that are meant for users. The table in CONTRIBUTING.md is the only list, and
// scripts/api-check.sh reads it too.
func offeredPackages(t *testing.T) []string {
	_, text, _ := strings.Cut(read(t, "../../CONTRIBUTING.md"), "\n## The Go API\n")
	text, _, _ = strings.Cut(text, "\n## ")
	offered := firstColumn(text)
	if !slices.Contains(offered, "client") {
		t.Fatalf("CONTRIBUTING.md lists the packages %v for users", offered)
	}
	for _, pkg := range offered {
		if _, exists := readImports(t)[pkg]; !exists {
			t.Fatalf("CONTRIBUTING.md offers %s, which doesn't exist", pkg)
		}
	}
	return offered
}

// firstColumn returns the names in backquotes that the first column of a text's tables has.
func firstColumn(text string) []string {
	var names []string
	quoted := regexp.MustCompile("`([^`]+)`")
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(text, -1) {
		for _, m := range quoted.FindAllStringSubmatch(cell, -1) {
			names = append(names, m[1])
		}
	}
	return names
}

// TestManualImportsOfferedPackages checks that the API check covers each package that the manual or an example imports.
func TestManualImportsOfferedPackages(t *testing.T) {
	offered := offeredPackages(t)
	found := gitGrep(t, "-oE", module+"[a-z0-9/]+", "--", "README.md", "docs", "examples", ":!docs/ARCHITECTURE.md", ":!docs/decisions")
	for _, line := range found {
		file, pkg, _ := strings.Cut(line, ":"+module)
		if !slices.Contains(offered, pkg) && !within(pkg, "examples") {
			t.Errorf("%s imports %s: add it to the table of the Go API in CONTRIBUTING.md", file, pkg)
		}
	}
}

// TestPackagesSayWhoTheyAreFor checks that each top-level package is meant for users, or names one that is.
func TestPackagesSayWhoTheyAreFor(t *testing.T) {
	offered := offeredPackages(t)
	docs := map[string]string{}
	eachFile(t, []string{"."}, func(name string, _ []byte, file *ast.File) {
		if pkg := path.Dir(name); !strings.Contains(pkg, "/") {
			docs[pkg] += strings.Join(strings.Fields(file.Doc.Text()), " ")
		}
	})
	for pkg, doc := range docs {
		advice := useInstead.FindStringSubmatch(doc)
		switch {
		case slices.Contains(offered, pkg):
			if strings.Contains(doc, notForUsers) {
				t.Errorf("CONTRIBUTING.md lists %s for users, but its doc comment says otherwise", pkg)
			}
		case advice == nil:
			t.Errorf("add to the doc comment of %s:\n%s\nTo PURPOSE, use [%sPACKAGE].", pkg, notForUsers, module)
		case !slices.Contains(offered, advice[1]):
			t.Errorf("%s names %s, which doesn't exist or isn't meant for users", pkg, advice[1])
		}
	}
}
