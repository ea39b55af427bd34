package arch

import (
	"go/ast"
	"go/types"
	"path"
	"slices"
	"testing"
)

// TestGuardDefersSlowWork checks that no variable in our packages of exoguard compiles a pattern or makes a table of
// checksums when the program starts. Each tool call waits for two starts, and needs few of them.
func TestGuardDefersSlowWork(t *testing.T) {
	packages := goList(t, nil, "-deps", module+"cmd/exoguard")
	checked := 0
	eachFile(t, []string{"."}, func(name string, _ []byte, file *ast.File) {
		if !slices.Contains(packages, module+path.Dir(name)) {
			return
		}
		checked++
		for _, call := range callsAtStart(file) {
			if call == "regexp.MustCompile" || call == "crc32.MakeTable" {
				t.Errorf("%s calls %s whenever exoguard starts: use sync.OnceValue", name, call)
			}
		}
	})
	if checked < 50 {
		t.Errorf("found only %d files of exoguard", checked)
	}
}

// callsAtStart names the functions that a file calls outside the bodies of functions.
func callsAtStart(file *ast.File) (calls []string) {
	ast.Inspect(file, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			calls = append(calls, types.ExprString(call.Fun))
		}
		_, isBody := node.(*ast.BlockStmt)
		return !isBody
	})
	return calls
}
