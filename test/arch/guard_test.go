package arch

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// The compiler keeps a part of the server from the guarded reader's node. This file closes the other ways to an entry.

const (
	guardedPackage = module + serverPart + "guarded"
	// rightsType holds the folded state, and not the node.
	rightsType = module + serverPart + "visibility.Rights"
)

// givesEntries lists the exports of package guarded that give their callers entries. That package's tests, such as
// TestHiddenEntryStaysHidden, try them. EntryOf only converts its argument.
var givesEntries = []string{
	"CallHistory.Verdict", "EndedRequest.Entry", "Reader.CallHistory", "Reader.Calls", "Reader.EndedRequest", "Reader.EntryOf",
	"Reader.PublicRoot", "Reader.Record", "Reader.RecordUnless", "Reader.RequestEntry", "Reader.Scan", "Reader.Search",
	"RequestEntry.Call", "RequestEntry.Record",
}

// notForParts lists what tells about hidden entries, or makes a reader with other rights.
var notForParts = []string{"ItemOf", "RequestAt", "NewReader"}

const plantedPart = `package search
	import (
		"context"
		"unsafe"
		"github.com/exonode/exonode/chain"
		"github.com/exonode/exonode/node/nodeapi"
		"github.com/exonode/exonode/node/erasure/forecast"
		"github.com/exonode/exonode/node/server/internal/guarded"
		"github.com/exonode/exonode/node/server/internal/unguarded"
	)
	type Planted struct {
		Node     nodeapi.Reader
		Callback nodeapi.ErasureHistory
		Nested   *forecast.Chain
		Function func(uint64) (chain.Header, error)
	}
	func (s *Service) Plant(ctx context.Context, argument unguarded.Node) {
		_ = s.names.(guarded.Node)
		switch s.names.(type) {
		}
		_ = any(s.names).(nodeapi.Reader)
		switch any(s.names).(type) {
		case guarded.Node:
		}
		s.reader.RequestAt(ctx, 1)
		_ = unsafe.Pointer(s.reader)
	}`

// TestPartsReadThroughTheGuard checks that the packages below node/server/internal get entries only from guarded.Reader.
func TestPartsReadThroughTheGuard(t *testing.T) {
	if testing.Short() { // loading the types runs the compiler
		t.Skip("make test-full runs it; TestAccessMatrix in server covers what the routes show")
	}
	lookup := serverExports(t)

	holdsNode := []string{serverPart + "guarded", serverPart + "unguarded", serverPart + "guardedtest"}
	checked := 0
	for pkg := range readImports(t) {
		if !strings.HasPrefix(pkg, serverPart) || slices.Contains(holdsNode, pkg) {
			continue
		}
		checked++
		for _, found := range waysAroundGuard(typeCheck(t, pkg, "", lookup)) {
			t.Errorf("%s: add a method to guarded.Reader instead", found)
		}
	}
	found := waysAroundGuard(typeCheck(t, serverPart+"search", plantedPart, lookup))
	found = slices.DeleteFunc(found, func(s string) bool { return !strings.HasPrefix(s, "planted.go") })
	if checked < 4 || len(found) != 12 {
		t.Errorf("checked %d packages; of twelve planted ways around the guard, found:\n%s", checked, strings.Join(found, "\n"))
	}

	got := entrySources(typeCheck(t, serverPart+"guarded", "", lookup).types)
	if !slices.Equal(got, givesEntries) {
		t.Errorf("package guarded gives entries through %v, want %v; test a new way in TestHiddenEntryStaysHidden", got, givesEntries)
	}
}

// serverExports compiles the server, and returns the export data of its packages and their dependencies.
func serverExports(t *testing.T) importer.Lookup {
	exports := map[string]string{}
	words := goList(t, nil, "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}} {{.Export}}{{end}}", module+"node/server")
	for pair := range slices.Chunk(words, 2) {
		exports[pair[0]] = pair[1]
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
}

// waysAroundGuard returns the places at which a part could get entries without the guarded reader.
func waysAroundGuard(p checkedPackage) (found []string) {
	report := func(at token.Pos, what string) { found = append(found, fmt.Sprint(p.fset.Position(at), ": ", what)) }
	for _, file := range p.files {
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.ImportSpec:
				if slices.Contains([]string{"unsafe", "unguarded"}, path.Base(strings.Trim(n.Path.Value, `"`))) {
					report(n.Pos(), "it imports "+n.Path.Value)
				}
			case *ast.TypeAssertExpr: // the value behind one of the part's interfaces is the whole node
				if from := p.info.TypeOf(n.X); isOurs(from) && from.String() != rightsType {
					report(n.Pos(), "it asserts the type of "+types.ExprString(n.X))
				} else if n.Type != nil && p.namesSource(n.Type) {
					report(n.Pos(), "it asserts the type "+types.ExprString(n.Type))
				}
			case *ast.CaseClause:
				if slices.ContainsFunc(n.List, p.namesSource) {
					report(n.Pos(), "it switches to a type that gives entries")
				}
			case *ast.Ident:
				used := p.info.Uses[n]
				if used != nil && used.Pkg() != nil && used.Pkg().Path() == guardedPackage && slices.Contains(notForParts, n.Name) {
					report(n.Pos(), "it uses "+n.Name)
				}
			}
		}
	}
	for _, input := range inputsOf(p.types) {
		if (entrySearch{}).reaches(input.Type(), false) {
			report(input.Pos(), input.Name()+" returns entries")
		}
	}
	return found
}

// namesSource reports whether an expression is an interface whose methods read entries. A node's reads take a context,
// unlike the getters of a response.
func (p checkedPackage) namesSource(e ast.Expr) bool {
	named := p.info.Types[e]
	if !named.IsType() || !types.IsInterface(named.Type) {
		return false
	}
	waits := strings.Contains(named.Type.Underlying().String(), "context.Context")
	return waits && (entrySearch{}).reaches(named.Type, false)
}

// isOurs reports whether this module declares a type.
func isOurs(t types.Type) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.Obj().Pkg() != nil && strings.HasPrefix(named.Obj().Pkg().Path(), module)
}

// exportsOf returns a package's exported functions, methods, variables and fields. Members have names like Type.Member.
func exportsOf(pkg *types.Package) map[string]types.Object {
	all := map[string]types.Object{}
	for _, name := range pkg.Scope().Names() {
		o := pkg.Scope().Lookup(name)
		if _, isType := o.(*types.TypeName); !isType {
			all[name] = o
			continue
		}
		if !o.Exported() {
			continue
		}
		for method := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
			all[name+"."+method.Obj().Name()] = method.Obj()
		}
		if s, ok := o.Type().Underlying().(*types.Struct); ok {
			for field := range s.Fields() {
				all[name+"."+field.Name()] = field
			}
		}
	}
	maps.DeleteFunc(all, func(_ string, o types.Object) bool { return !o.Exported() })
	return all
}

// inputsOf returns the variables, fields and parameters through which a package gets values from its importers.
func inputsOf(pkg *types.Package) (inputs []*types.Var) {
	for _, o := range exportsOf(pkg) {
		switch o := o.(type) {
		case *types.Var:
			inputs = append(inputs, o)
		case *types.Func:
			inputs = slices.AppendSeq(inputs, o.Signature().Params().Variables())
		}
	}
	return inputs
}

// entrySources returns the sorted names of a package's exports that give entries, or something that has them.
func entrySources(pkg *types.Package) (names []string) {
	for name, o := range exportsOf(pkg) {
		if (entrySearch{}).reaches(o.Type(), true) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// entryTypes are the forms of an entry.
var entryTypes = []string{"chain.Record", "chain.Entry", "chain.Header", "chain.Envelope", "api/exonode/v1.Entry"}

// entrySearch follows what the holder of a value can get from it. It has the types that it has visited.
type entrySearch map[string]bool

// reaches reports whether a value of a type leads to an entry. An entry that the holder was handed counts only if
// counts is set. One that a call returns always does.
func (s entrySearch) reaches(t types.Type, counts bool) bool {
	key := fmt.Sprint(t, counts)
	if s[key] {
		return false
	}
	s[key] = true
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return s.reachesNamed(t, counts)
	case interface{ Elem() types.Type }:
		return s.reaches(t.Elem(), counts)
	case *types.Struct:
		reachesField := func(f *types.Var) bool { return f.Exported() && s.reaches(f.Type(), counts) }
		return slices.ContainsFunc(slices.Collect(t.Fields()), reachesField)
	case *types.Interface:
		return slices.ContainsFunc(slices.Collect(t.Methods()), func(m *types.Func) bool { return s.reaches(m.Type(), true) })
	case *types.Signature:
		inResult := func(v *types.Var) bool { return s.reaches(v.Type(), true) }
		return slices.ContainsFunc(slices.Collect(t.Results().Variables()), inResult) ||
			slices.ContainsFunc(slices.Collect(t.Params().Variables()), s.inCallback)
	}
	return false
}

func (s entrySearch) reachesNamed(t *types.Named, counts bool) bool {
	name := strings.TrimPrefix(t.String(), module)
	switch {
	case slices.Contains(entryTypes, name):
		return counts
	case name == serverPart+"guarded.Reader" || name == serverPart+"guarded.Forecast": // entrySources lists their methods
		return false
	case !isOurs(t) && t.TypeArgs() == nil:
		return false
	}
	if s.reaches(t.Underlying(), counts) {
		return true
	}
	// A method without a context only converts what the holder has, or reads the folded state.
	return slices.ContainsFunc(slices.Collect(t.Methods()), func(m *types.Func) bool {
		waits := strings.Contains(m.Signature().Params().String(), "context.Context")
		return m.Exported() && waits && s.reaches(m.Type(), true)
	})
}

// inCallback reports whether a parameter is a function that gets entries, or a struct that has one.
func (s entrySearch) inCallback(parameter *types.Var) bool {
	switch t := parameter.Type().Underlying().(type) {
	case *types.Signature:
		return slices.ContainsFunc(slices.Collect(t.Params().Variables()), func(v *types.Var) bool { return s.reaches(v.Type(), true) })
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f *types.Var) bool { return f.Exported() && s.inCallback(f) })
	}
	return false
}

// checkedPackage is a package with its syntax and types.
type checkedPackage struct {
	fset  *token.FileSet
	files []*ast.File
	types *types.Package
	info  *types.Info
}

// typeCheck type-checks a package, with one more file unless planted is "".
func typeCheck(t *testing.T, pkg, planted string, exports importer.Lookup) checkedPackage {
	fset, sources := token.NewFileSet(), map[string]string{}
	for _, name := range goList(t, nil, "-f", `{{join .GoFiles " "}}`, module+pkg) {
		sources[path.Join(pkg, name)] = read(t, path.Join("../..", pkg, name))
	}
	if planted != "" {
		sources["planted.go"] = planted
	}
	var files []*ast.File
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		file, err := parser.ParseFile(fset, name, sources[name], parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}
	checked, err := (&types.Config{Importer: importer.ForCompiler(fset, "gc", exports)}).Check(module+pkg, fset, files, info)
	if err != nil {
		t.Fatal(err)
	}
	return checkedPackage{fset: fset, files: files, types: checked, info: info}
}
