package arch

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// serverContracts are the interfaces through which the server gets the parts of a node.
var serverContracts = []string{"Node", "Maintenance", "Access"}

const plantedProbes = `package server
	import (
		"context"
		"github.com/exonode/exonode/node/nodeapi"
	)
	func plantedOptional[T any](node Node) T {
		part, _ := node.(T)
		return part
	}
	func plantedProbes(ctx context.Context, cfg *Config, reader nodeapi.Reader, hidden any) {
		_ = cfg.Node.(interface{ Novel() })
		_ = cfg.Maintenance.(interface{ Novel() })
		_ = cfg.Access.(interface{ Novel() })
		_ = any(cfg.Node).(interface{ Novel() })
		_ = hidden.(nodeapi.Promoter)
		switch reader.(type) {
		}
		switch hidden.(type) {
		case nodeapi.Searcher:
		}
		_ = ctx.Value(callerKey{}).(nodeapi.Caller) // not a probe
	}`

// TestServerNeverProbesItsNode checks that the server and its parts use no type assertion to find out what a node can do.
func TestServerNeverProbesItsNode(t *testing.T) {
	if testing.Short() { // loading the types runs the compiler
		t.Skip("make test-full runs it")
	}
	exports := serverExports(t)
	server := typeCheck(t, "node/server", plantedProbes, exports)
	contract := methodNames{}
	for _, name := range serverContracts {
		for method := range types.NewMethodSet(server.types.Scope().Lookup(name).Type()).Methods() {
			contract[method.Obj().Name()] = true
		}
	}

	found := probes(server, contract)
	for pkg := range readImports(t) {
		if strings.HasPrefix(pkg, serverPart) && pkg != serverPart+"guardedtest" {
			found = append(found, probes(typeCheck(t, pkg, "", exports), contract)...)
		}
	}
	planted := 0
	for _, place := range found {
		if strings.HasPrefix(place, "planted.go") {
			planted++
			continue
		}
		t.Errorf("%s probes the node: add the method to server.Node instead", place)
	}
	if planted != 8 {
		t.Errorf("found %d of eight planted probes:\n%s", planted, strings.Join(found, "\n"))
	}
}

// methodNames is a set of the names of methods.
type methodNames map[string]bool

// cover reports whether a type is an interface with methods, all of which are in the set.
func (names methodNames) cover(t types.Type) bool {
	view, ok := t.Underlying().(*types.Interface)
	if !ok || view.NumMethods() == 0 {
		return false
	}
	for method := range view.Methods() {
		if !names[method.Name()] {
			return false
		}
	}
	return true
}

// probes returns the places of the type assertions and type switches that go from or to a part of the contract.
func probes(p checkedPackage, contract methodNames) (places []string) {
	isPart := func(e ast.Expr) bool {
		t := p.info.TypeOf(e)
		return t != nil && contract.cover(t)
	}
	namesPart := func(e ast.Expr) bool { return p.info.Types[e].IsType() && isPart(e) }
	for _, file := range p.files {
		for node := range ast.Preorder(file) {
			probing := false
			switch n := node.(type) {
			case *ast.TypeAssertExpr:
				probing = isPart(p.unconverted(n.X)) || namesPart(n.Type)
			case *ast.CaseClause:
				probing = slices.ContainsFunc(n.List, namesPart)
			}
			if probing {
				places = append(places, fmt.Sprint(p.fset.Position(node.Pos())))
			}
		}
	}
	return places
}

// unconverted returns x for a conversion such as any(x), and other expressions as they are.
func (p checkedPackage) unconverted(e ast.Expr) ast.Expr {
	call, ok := ast.Unparen(e).(*ast.CallExpr)
	if ok && p.info.Types[call.Fun].IsType() {
		return p.unconverted(call.Args[0])
	}
	return e
}
