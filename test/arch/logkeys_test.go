package arch

import (
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"testing"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

// TestLogKeysHaveOneType checks that no key of a node's log is a number in one line and text in another:
// log stores refuse such lines. The simulation checks only the lines that its seeds reach.
func TestLogKeysHaveOneType(t *testing.T) {
	if testing.Short() { // loading the types runs the compiler
		t.Skip("make test-full runs it; TestSeeds in test/sim covers the keys of the lines that nodes write there")
	}
	readImports(t) // so that a change invalidates go test's cache
	loaded, err := packages.Load(&packages.Config{Dir: "../..", Mode: packages.LoadSyntax},
		"./node/...", "./fsm", "./transport", "./membership", "./discovery")
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("load the packages: %v", err)
	}
	// uses has a place for each key and JSON type. Libraries write to the same log.
	uses := map[string]map[string]string{"from": {"text": "raft"}, "to": {"number": "raft"}}
	for _, p := range loaded {
		for _, file := range p.Syntax {
			for node := range ast.Preorder(file) {
				pairs := logPairs(p.TypesInfo, node)
				for ; len(pairs) >= 2; pairs = pairs[2:] {
					key, kind := p.TypesInfo.Types[pairs[0]].Value, jsonType(p.TypesInfo.TypeOf(pairs[1]))
					if key == nil || kind == "" {
						continue
					}
					name := constant.StringVal(key)
					if uses[name] == nil {
						uses[name] = map[string]string{}
					}
					uses[name][kind] = p.Fset.Position(pairs[0].Pos()).String()
				}
			}
		}
	}
	if len(uses) < 50 {
		t.Errorf("found only %d keys", len(uses))
	}
	for _, key := range slices.Sorted(maps.Keys(uses)) {
		if len(uses[key]) > 1 {
			t.Errorf("the log's key %q has several types: %v", key, uses[key])
		}
	}
}

// logPairs returns the keys and values of a call to a logger, or nil for any other node.
func logPairs(info *types.Info, node ast.Node) []ast.Expr {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return nil
	}
	f := typeutil.StaticCallee(info, call)
	if f == nil || f.Pkg() == nil || f.Pkg().Path() != "log/slog" || !f.Signature().Variadic() {
		return nil
	}
	return call.Args[f.Signature().Params().Len()-1:]
}

// jsonType returns how a value appears in a JSON log, or "" if its type doesn't tell.
func jsonType(typ types.Type) string {
	for _, method := range []string{"LogValue", "MarshalJSON", "MarshalText"} {
		if found, _, _ := types.LookupFieldOrMethod(typ, false, nil, method); found != nil {
			return ""
		}
	}
	switch under := typ.Underlying().(type) {
	case *types.Basic:
		switch {
		case under.Info()&types.IsNumeric != 0:
			return "number"
		case under.Info()&types.IsBoolean != 0:
			return "boolean"
		}
		return "text"
	case *types.Slice:
		return "list"
	}
	return ""
}
