package arch

import (
	"go/ast"
	gotypes "go/types"
	"slices"
	"testing"
)

// TestFilesComeFromOutfile checks that only internal/files/outfile creates temporary files, and that commands write
// no file without it. Otherwise, a killed command could leave something behind for ever.
func TestFilesComeFromOutfile(t *testing.T) {
	temporary := []string{"os.CreateTemp", "os.MkdirTemp", "os.TempDir"}
	writing := []string{"os.Create", "os.WriteFile", "os.OpenFile", "os.Rename", "os.Link", "os.CopyFS"}
	allowed := map[string]string{
		"chaos/chaostest/chaostest.go os.MkdirTemp":                 "for tests of other programs",
		"chaos/lab/running.go os.TempDir":                           "one directory per user",
		"client/files.go os.CreateTemp":                             "for other programs: the client doesn't depend on outfile",
		"cmd/exonode/internal/cli/audit/auditreport.go os.OpenFile": "within outfile.WriteDir",
		"cmd/exonode/internal/cli/audit/testbinary.go os.CopyFS":    "within the directory of audit run",
		"cmd/exonode/internal/cli/audit/testbinary.go os.MkdirTemp": "likewise",
		"cmd/exonode/internal/cli/nodes/chaos.go os.OpenFile":       "a log in the lab's directory",
		"cmd/exonode/internal/cli/nodes/chaos.go os.TempDir":        "one directory per user, which the next lab empties",
		"cmd/exonode/internal/cli/nodes/chaosnode.go os.OpenFile":   "a log in the lab's directory",
		"cmd/exonode/internal/cli/nodes/chaosapp.go os.OpenFile":    "a journal in the lab's directory",
		"cmd/exonode/internal/cli/hangup.go os.OpenFile":            "the terminal",
	}
	eachFile(t, []string{"."}, func(path string, _ []byte, file *ast.File) {
		if slices.ContainsFunc([]string{"internal/files/outfile", "test", "scripts", "examples"}, func(dir string) bool { return within(path, dir) }) {
			return
		}
		for node := range ast.Preorder(file) {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			name := gotypes.ExprString(selector)
			forbidden := slices.Contains(temporary, name) || within(path, "cmd/exonode/internal/cli") && slices.Contains(writing, name)
			if forbidden && allowed[path+" "+name] == "" {
				t.Errorf("%s uses %s: use internal/files/outfile, which cleans up after a kill", path, name)
			}
		}
	})
}
