package arch

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// sourceFile is a Go file. Its path is relative to the module's root.
type sourceFile struct {
	path   string
	source []byte
	syntax *ast.File
}

// sourceFiles parses all Go files once, except tests and generated code.
var sourceFiles = sync.OnceValues(func() (files []sourceFile, err error) {
	root := os.DirFS("../..")
	err = fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || d.Name() == ".git"):
			return fs.SkipDir
		case filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(root, path)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.ParseComments|parser.SkipObjectResolution)
		if err == nil && !ast.IsGenerated(file) {
			files = append(files, sourceFile{path, source, file})
		}
		return err
	})
	return files, err
})

// eachFile calls visit for those of sourceFiles that are below the folders. Tests share the files, so visit
// must not change them.
func eachFile(t *testing.T, folders []string, visit func(path string, source []byte, file *ast.File)) {
	t.Helper()
	all, err := sourceFiles()
	if err != nil {
		t.Fatal(err)
	}
	files := 0
	for _, folder := range folders {
		before := files
		for _, f := range all {
			if folder == "." || within(f.path, folder) {
				files++
				visit(f.path, f.source, f.syntax)
			}
		}
		if files == before {
			t.Fatalf("found no files in %s", folder)
		}
	}
	if files < 50 {
		t.Fatalf("found only %d files in %v", files, folders)
	}
}

func containsAny(source []byte, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(source, []byte(text)) })
}

// TestOneVerifier lists the code that verifies entries without fsm/verifier. A command
// whose job is to say whether a chain is valid must not join this list.
func TestOneVerifier(t *testing.T) {
	want := []string{
		"chain/export/export.go",                        // the part of the verifier that reads exports
		"cmd/exonode/internal/cli/audit/exportrange.go", // copies even a forged chain, as evidence
		"cmd/exonode/internal/cli/cluster/backup.go",    // likewise
		"cmd/exonode/internal/cli/govern/policytry.go",  // evaluates another policy
		"fsm/verifier/lost.go",
		"fsm/verifier/verifier.go",
		"node/checkpoints/history.go", // follows the signers of a chain
		"test/sim/verdicts.go",
	}
	calls := regexp.MustCompile(`\b(chain\.Verify|export\.Verify|fsm\.NewAudit)\(`)
	var got []string
	eachFile(t, []string{"."}, func(path string, source []byte, _ *ast.File) {
		if containsAny(source, ".Verify(", ".NewAudit(") && calls.Match(source) { // the expression alone is slow
			got = append(got, path)
		}
	})
	if !slices.Equal(got, want) {
		t.Errorf("these files verify chains:\n%s\nuse fsm/verifier, so that all commands reject the same chains", strings.Join(got, "\n"))
	}
}

// TestActsStayInTheirRows checks that few files name vetoes, redactions and suspensions. Code should ask the table of acts what
// those do, as with Act.Ends and Act.Redacts. Verifiers and checkers that must not depend on package gates are the exception.
func TestActsStayInTheirRows(t *testing.T) {
	const limit = 4
	names := [][]string{
		{"KindGovernanceVeto", "governance.veto"},
		{"KindChainRedact", "chain.redact"},
		{"KindAuthSuspend", "auth.suspend"},
	}
	files := make([][]string, len(names))
	eachFile(t, []string{"."}, func(path string, source []byte, _ *ast.File) {
		for i, name := range names {
			if containsAny(source, name...) && path != "gates/operations/table.go" { // that table names every act of a caller
				files[i] = append(files[i], path)
			}
		}
	})
	for i, list := range files {
		if len(list) > limit || !slices.ContainsFunc(list, func(path string) bool { return strings.HasPrefix(path, "gates/act_") }) {
			t.Errorf("%v occurs in %v, want the act's own file and at most %d others: use gates.ActOf", names[i], list, limit-1)
		}
	}
}

// TestOneOwnerOfWrappedEvents lists the code that parses the subject of a permit or a call, or decodes the payload of a request
// or a denial. Code that only wants to know an entry's event must not join this list.
func TestOneOwnerOfWrappedEvents(t *testing.T) {
	want := []string{
		"chain/filter.go",           // verifiers import nothing else
		"chaos/check/approvals.go",  // a checker must not share the product's mistakes
		"chaos/check/redactions.go", // likewise
		"gates/about/about.go",
		"node/acts/call_earlier.go", // needs the rest of a request, such as its ID and its deadline
		"node/acts/requests.go",     // likewise
		"node/notify.go",            // likewise
	}
	decoders := []string{"QuotedPrefix(", "catalog.GovernanceEscalate", "catalog.GovernanceDeny"}
	var got []string
	eachFile(t, []string{"."}, func(path string, source []byte, _ *ast.File) {
		if containsAny(source, decoders...) {
			got = append(got, path)
		}
	})
	if !slices.Equal(got, want) {
		t.Errorf("these files decode the entries that wrap an event:\n%s\nuse package gates/about", strings.Join(got, "\n"))
	}
}

// TestHooksAreForTests checks that the product doesn't use the hooks that the search index exports for the ledger's tests.
func TestHooksAreForTests(t *testing.T) {
	var got []string
	eachFile(t, []string{"node"}, func(name string, source []byte, _ *ast.File) {
		if containsAny(source, "TestHooks") {
			got = append(got, name)
		}
	})
	if !slices.Equal(got, []string{"node/ledger/index/testhooks.go"}) {
		t.Errorf("these files use index.TestHooks: %v", got)
	}
}
