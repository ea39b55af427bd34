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

// userFolders returns the folders whose packages are meant for users. The table in CONTRIBUTING.md is the only list.
func userFolders(t *testing.T) []string {
	_, table, _ := strings.Cut(read(t, "../../CONTRIBUTING.md"), "are meant for use in other programs:\n\n")
	table, _, _ = strings.Cut(table, "\n\n")
	folders := firstColumn(table)
	if !slices.Contains(folders, "client") {
		t.Fatalf("CONTRIBUTING.md lists the packages %v for users", folders)
	}
	return folders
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

// importableDocs returns the doc comment of each package that the promise of the Go API covers, on one line.
func importableDocs(t *testing.T) map[string]string {
	mainModule := readImports(t)
	docs := map[string]string{}
	eachFile(t, []string{"."}, func(name string, _ []byte, file *ast.File) {
		pkg := path.Dir(name)
		_, ours := mainModule[pkg]
		private := slices.Contains(strings.Split(pkg, "/"), "internal") || within(pkg, "test") || within(pkg, "scripts")
		if ours && !private && file.Name.Name != "main" {
			docs[pkg] += strings.Join(strings.Fields(file.Doc.Text()), " ")
		}
	})
	return docs
}

// TestPackagesSayWhoTheyAreFor checks that each importable package is meant for users, or names one that is.
func TestPackagesSayWhoTheyAreFor(t *testing.T) {
	folders := userFolders(t)
	docs := importableDocs(t)
	forUsers := func(pkg string) bool {
		_, exists := docs[pkg]
		return exists && slices.ContainsFunc(folders, func(folder string) bool { return within(pkg, folder) })
	}
	for _, folder := range folders {
		if !hasPackageWithin(docs, folder) {
			t.Errorf("CONTRIBUTING.md lists %s, which has no importable package", folder)
		}
	}
	for pkg, doc := range docs {
		advice := useInstead.FindStringSubmatch(doc)
		switch {
		case forUsers(pkg):
			if strings.Contains(doc, notForUsers) {
				t.Errorf("CONTRIBUTING.md lists %s for users, but its doc comment says otherwise", pkg)
			}
		case advice == nil:
			t.Errorf("move %s below internal, or add to its doc comment:\n%s\nTo PURPOSE, use [%sPACKAGE].", pkg, notForUsers, module)
		case !forUsers(advice[1]):
			t.Errorf("%s names %s, which doesn't exist or isn't meant for users", pkg, advice[1])
		}
	}
}

func hasPackageWithin(docs map[string]string, folder string) bool {
	for pkg := range docs {
		if within(pkg, folder) {
			return true
		}
	}
	return false
}
