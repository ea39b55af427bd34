package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// gitGrep returns the lines that git grep prints in the repository's root. It fails the test if nothing matches.
func gitGrep(t *testing.T, args ...string) []string {
	t.Helper()
	out, err := exec.Command("git", append([]string{"-C", "../..", "grep", "--untracked"}, args...)...).Output()
	if err != nil {
		t.Fatalf("git grep %v: %v", args, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// nightlyParts returns the names of the parts of .ci/nightly.
func nightlyParts(t *testing.T) []string {
	t.Helper()
	var parts []string
	for _, m := range regexp.MustCompile(`(?m)^\t?part (\S+)`).FindAllStringSubmatch(read(t, "../../.ci/nightly"), -1) {
		parts = append(parts, m[1])
	}
	return parts
}

// runners returns the text of everything that starts tests.
func runners(t *testing.T) string {
	var text strings.Builder
	for _, file := range gitGrep(t, "-l", "", "--", ".ci/nightly", "Makefile", "scripts/*.sh", "test/*.sh", ":!*/testdata/*") {
		text.WriteString(read(t, "../../"+file))
	}
	return text.String()
}

// levelCalls returns the calls of package level in a file. direct has those that are statements of a test function
// itself, and all has every call.
func levelCalls(file *ast.File) (direct, all []string) {
	statesLevel := regexp.MustCompile(`^level\.(Smoke|Nightly)\(`)
	text := func(node ast.Node) string {
		statement, ok := node.(*ast.ExprStmt)
		if !ok || !statesLevel.MatchString(types.ExprString(statement.X)) {
			return ""
		}
		return types.ExprString(statement.X)
	}
	for node := range ast.Preorder(file) {
		if call := text(node); call != "" {
			all = append(all, call)
		}
		if f, ok := node.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Test") {
			for _, statement := range f.Body.List {
				if call := text(statement); call != "" {
					direct = append(direct, call)
				}
			}
		}
	}
	return direct, all
}

// TestEveryLevelRuns checks that a test can't drop out by stating a level that nothing runs, or by stating it where
// scripts/tests.sh doesn't look.
func TestEveryLevelRuns(t *testing.T) {
	parts := nightlyParts(t)
	commands := runners(t)
	nightly := regexp.MustCompile(`^level\.Nightly\(t, "([\w-]+)"\)$`)
	for _, name := range gitGrep(t, "-lE", `level\.(Smoke|Nightly)\(`, "--", "*.go", ":!test/arch", ":!test/kit/level") {
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, "../../"+name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		direct, all := levelCalls(file)
		if len(direct) != len(all) {
			t.Errorf("%s: call package level directly from the test function, and not from a helper or a branch", name)
		}
		for _, call := range direct {
			m := nightly.FindStringSubmatch(call)
			switch {
			case call == "level.Smoke(t)":
			case m == nil:
				t.Errorf("%s: %s must have t, and the part's name in quotes", name, call)
			case !slices.Contains(parts, m[1]) || !regexp.MustCompile(`\btests(\.sh"?)? `+m[1]+`[ ;'"]`).MatchString(commands):
				t.Errorf("%s: .ci/nightly has no part that runs \"tests %s\"", name, m[1])
			}
		}
	}
}

// TestEveryPackageRuns checks the packages that make test-full leaves out: those of the nightly level, and the nested modules.
func TestEveryPackageRuns(t *testing.T) {
	known := []string{"//level:full", "//level:nightly", "//race:gate", "//race:never", "//race:nightly"}
	var leftOut []string
	for _, line := range gitGrep(t, "-E", "^//(level|race):", "--", "*.go") {
		file, directive, _ := strings.Cut(line, ":")
		if !slices.Contains(known, directive) || !strings.HasSuffix(file, "_test.go") {
			t.Errorf("%s has %s: a test file may have one of %v", file, directive, known)
		}
		if directive == "//level:nightly" {
			leftOut = append(leftOut, path.Dir(file))
		}
	}
	testFiles := gitGrep(t, "-l", "^func Test", "--", "*_test.go", ":!*/testdata/*")
	for _, goMod := range gitGrep(t, "-l", "^module ", "--", "*/go.mod") {
		if slices.ContainsFunc(testFiles, func(file string) bool { return within(file, path.Dir(goMod)) }) {
			leftOut = append(leftOut, path.Dir(goMod))
		}
	}
	commands := runners(t)
	for _, folder := range leftOut {
		if !regexp.MustCompile(`(cd |test -C |\./)` + regexp.QuoteMeta(folder) + `\b`).MatchString(commands) {
			t.Errorf("no part of .ci/nightly runs the tests of %s", folder)
		}
	}
}

// TestNamedChecksExist checks the targets of make and the parts of .ci/nightly that the docs, the tests and the scripts name.
func TestNamedChecksExist(t *testing.T) {
	parts := nightlyParts(t)
	for _, line := range gitGrep(t, "-oE", "(`|run |Skip[(]\")[.]ci/nightly [a-z][a-z0-9-]*", "--", ".", ":!CHANGELOG.md") {
		if part := line[strings.LastIndex(line, " ")+1:]; !slices.Contains(parts, part) {
			t.Errorf("%s: there is no such part", line)
		}
	}
	makefile := read(t, "../../Makefile")
	for _, line := range gitGrep(t, "-oE", "`make [a-z][a-z0-9-]*", "--", "*.md", "test", "scripts", ":!CHANGELOG.md", ":!docs/guard") {
		if target := line[strings.LastIndex(line, " ")+1:]; !strings.Contains(makefile, "\n"+target+":") {
			t.Errorf("%s: there is no such target", line)
		}
	}
}
