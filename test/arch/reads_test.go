package arch

import (
	"go/ast"
	"go/importer"
	"go/types"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// unboundedReads returns the names of the ledger's reads that have no deadline.
func unboundedReads(t *testing.T) []string {
	names := []string{"Source", "StagedHeader", "FindAll"}
	eachFile(t, []string{"."}, func(name string, _ []byte, file *ast.File) {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && name == "node/ledger/unbounded.go" && f.Name.IsExported() {
				names = append(names, f.Name.Name)
			}
		}
	})
	return names
}

// TestNodeReadsWithContext checks that the packages of a node use the ledger's Reader, whose context limits the wait for an
// archive or a peer, and which hides expired payloads. They must neither call another read, nor pass the store to an
// interface that has one. Only the state machine may have them, since it can't skip a read.
func TestNodeReadsWithContext(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestRoutesWithHangingArchive in node covers the reads of the routes")
	}
	forbidden, exports := unboundedReads(t), map[string]string{}
	words := goList(t, nil, "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}} {{.Export}}{{end}}", module+"node/...")
	for pair := range slices.Chunk(words, 2) {
		exports[pair[0]] = pair[1]
	}
	check := func(pkg, planted string) []string {
		return findUnboundedReads(t, pkg, planted, forbidden, func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	}
	// These need payloads that a later sweep has expired: the replay, and peers that catch up.
	var stored []string
	eachFile(t, []string{"node"}, func(name string, source []byte, _ *ast.File) {
		if !within(name, "node/ledger") && containsAny(source, ".Stored()") {
			stored = append(stored, name)
		}
	})
	if !slices.Equal(stored, []string{"node/network_calls.go", "node/notary.go"}) {
		t.Errorf("these files read expired payloads: %v", stored)
	}
	checked, imports := 0, readImports(t)
	for _, pkg := range slices.Sorted(maps.Keys(imports)) {
		ofNode := within(pkg, "node") && !within(pkg, "node/ledger") && !within(pkg, "node/server")
		if ofNode && slices.Contains(imports[pkg], module+"node/ledger") {
			checked++
			for _, found := range check(pkg, "") {
				t.Errorf("%s: use ledger.Store.Reader", found)
			}
		}
	}
	found := check("node", `package node
		import "github.com/exonode/exonode/node/ledger"
		type headers interface{ Header(uint64) ([]byte, error) }
		type embeds struct{ *ledger.Store }
		func takes(headers) {}
		func planted(s *ledger.Store) (h headers) {
			s.Record(0)
			_ = embeds{s}.Scan
			s.Patient().Record(0)
			takes(s)
			_ = struct{ h headers }{h: s}
			h = s
			return s
		}`)
	if found = slices.DeleteFunc(found, func(s string) bool { return !strings.HasPrefix(s, "planted.go") }); checked == 0 || len(found) != 7 {
		t.Errorf("checked %d packages; of seven planted reads, found only %q", checked, found)
	}
}

// findUnboundedReads type-checks a package, with one more file unless planted is "".
func findUnboundedReads(t *testing.T, pkg, planted string, forbidden []string, exports importer.Lookup) (found []string) {
	p := typeCheck(t, pkg, planted, exports)
	fset, files, info := p.fset, p.files, p.info
	isUnbounded := func(o types.Object) bool {
		f, ok := o.(*types.Func)
		return ok && slices.Contains(forbidden, f.Name()) &&
			slices.Contains([]string{"(*" + module + "node/ledger.Store)", "(" + module + "node/ledger.Patient)"}, strings.TrimSuffix(f.FullName(), "."+f.Name()))
	}
	// assigned reports a value that gives an interface such a read.
	assigned := func(to types.Type, value ast.Expr) {
		if to == nil || !types.IsInterface(to) || strings.HasPrefix(to.String(), module+"fsm.") {
			return
		}
		for method := range to.Underlying().(*types.Interface).Methods() {
			if o, _, _ := types.LookupFieldOrMethod(info.TypeOf(value), true, nil, method.Name()); isUnbounded(o) {
				found = append(found, fset.Position(value.Pos()).String()+": "+to.String()+" gets "+o.Name())
				return
			}
		}
	}
	for _, file := range files {
		ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
			if id, ok := node.(*ast.Ident); ok && isUnbounded(info.Uses[id]) {
				found = append(found, fset.Position(id.Pos()).String()+": "+id.Name)
			}
			if value, ok := node.(ast.Expr); ok && info.Types[value].IsValue() {
				assigned(destination(info, value, stack), value)
			}
			return true
		})
	}
	return found
}

// destination returns the type of the parameter, field, variable or result that receives a value, or nil. stack has the
// nodes around the value.
func destination(info *types.Info, value ast.Expr, stack []ast.Node) types.Type {
	at := func(list *types.Tuple, i int) types.Type {
		if i < 0 || i >= list.Len() {
			return nil
		}
		return list.At(i).Type()
	}
	switch parent := stack[len(stack)-1].(type) {
	case *ast.CallExpr:
		if f, ok := info.TypeOf(parent.Fun).Underlying().(*types.Signature); ok {
			return at(f.Params(), slices.Index(parent.Args, value))
		}
		return info.TypeOf(parent) // a conversion
	case *ast.KeyValueExpr:
		return info.TypeOf(parent.Key)
	case *ast.CompositeLit:
		if s, ok := info.TypeOf(parent).Underlying().(*types.Struct); ok {
			return s.Field(slices.Index(parent.Elts, value)).Type()
		}
	case *ast.AssignStmt:
		if i := slices.Index(parent.Rhs, value); i >= 0 {
			return info.TypeOf(parent.Lhs[i])
		}
	case *ast.ValueSpec:
		return info.TypeOf(parent.Names[0])
	case *ast.ReturnStmt:
		for _, node := range slices.Backward(stack) {
			switch f := node.(type) {
			case *ast.FuncDecl:
				return at(info.TypeOf(f.Name).(*types.Signature).Results(), slices.Index(parent.Results, value))
			case *ast.FuncLit:
				return at(info.TypeOf(f).(*types.Signature).Results(), slices.Index(parent.Results, value))
			}
		}
	}
	return nil
}
