package cli

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/membership"
)

// TestCodesHaveMeanings finds undocumented codes.
func TestCodesHaveMeanings(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "codes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			if typ, ok := spec.Type.(*ast.Ident); ok && typ.Name == "Code" {
				t.Errorf("%s has no meaning: declare it with NewCode", spec.Names[0])
			}
		}
		return true
	})
	for c, meaning := range Meanings {
		if meaning == "" {
			t.Errorf("%s has no meaning", c)
		}
	}
}

func TestFullTemporaryDirectory(t *testing.T) {
	err := fmt.Errorf("%w: %w", verifier.ErrTemporary, syscall.ENOSPC)
	if v := new(Printer).NewErrorView(err); v.Code != string(CodeDiskFull) || !strings.Contains(v.Hint, "TMPDIR") {
		t.Errorf("got %+v", v)
	}
}

// A removed node's peers refuse it, so it can't find out that it has the only copy of another history.
func TestRemovedNodeKeepsItsData(t *testing.T) {
	hint := new(Printer).NewErrorView(membership.ErrRemoved).Hint
	if strings.Contains(hint, "empty") || !strings.Contains(hint, "only copy") {
		t.Errorf("got the hint %q", hint)
	}
}
