package gocode

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/tools/go/callgraph/vta"
	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
)

// program is the module in SSA form. Functions of other modules have no bodies.
type program struct {
	*module
	*settings
	known   *known
	fns     []*ssa.Function // with bodies
	dynamic map[ssa.CallInstruction][]*ssa.Function
	sources map[*token.File]*file

	variables
	bridged bool // log messages can be records

	sites    map[ssa.Instruction]*site
	places   []*change // by their IDs
	changeAt map[token.Pos]*change
	inCalls  map[callKey]*change // the changes of what calls run

	recorders map[*types.Func]*recording
	entries   map[*ssa.Function]bool // functions that nothing in the module calls
	matters   map[*ssa.Function]bool // they, or what they run, change or record something, or answer requests
	live      map[*ssa.Function]bool // entries, and what they may run
	mayRun    map[*ssa.Function][]*ssa.Function
	adopted   map[*ssa.Function]bool            // further entries; true if the module itself may call them
	excuse    map[*ssa.Function]*exemption      // for what exempt calls may run
	handedAt  map[*ssa.Function]ssa.Instruction // where an adopted function is used as a value
	handed    []handover
	coverage

	summaries map[summaryKey]*summary
	frames    map[frame]*frame
	asks      map[*ssa.Function]bool // what they do depends on their arguments
	contexts  map[*ssa.Function]int  // how many summaries they have
	ctx       context.Context
	now       *walk
	pass      int
	settled   int // summaries of this and earlier passes are final
	exempted  []*exemption
	recursive bool // some function's summary was needed to compute it
	numbers   map[ssa.Value]int32
	values    []ssa.Value
	following map[*ssa.BasicBlock][]bool
}

// file is one of the module's own files.
type file struct {
	syntax    *ast.File
	pkg       string
	generated bool   // its changes belong to the functions that call it
	name      string // in the module
	skipped   string // why it isn't analysed
}

func build(m *module, s *settings) *program {
	p := &program{
		module: m, settings: s, known: builtin(), dynamic: map[ssa.CallInstruction][]*ssa.Function{},
		sources: map[*token.File]*file{}, sites: map[ssa.Instruction]*site{},
		changeAt: map[token.Pos]*change{}, inCalls: map[callKey]*change{}, recorders: map[*types.Func]*recording{}, entries: map[*ssa.Function]bool{}, live: map[*ssa.Function]bool{}, matters: map[*ssa.Function]bool{},
		summaries: map[summaryKey]*summary{}, frames: map[frame]*frame{}, asks: map[*ssa.Function]bool{}, contexts: map[*ssa.Function]int{},
		mayRun: map[*ssa.Function][]*ssa.Function{}, adopted: map[*ssa.Function]bool{},
		handedAt: map[*ssa.Function]ssa.Instruction{}, excuse: map[*ssa.Function]*exemption{},
		numbers: map[ssa.Value]int32{}, values: make([]ssa.Value, 1), following: map[*ssa.BasicBlock][]bool{},
	}
	prog := ssa.NewProgram(m.fset, ssa.InstantiateGenerics)
	own := map[*packages.Package]bool{}
	for _, pkg := range m.all {
		own[pkg] = !broken(pkg)
	}
	prog.SetNoReturn(p.known.Exits.include)
	var built []*ssa.Package
	packages.Visit(m.all, nil, func(pkg *packages.Package) {
		switch {
		case pkg.Types == nil:
		case own[pkg]:
			built = append(built, prog.CreatePackage(pkg.Types, pkg.Syntax, pkg.TypesInfo, true))
			for _, f := range pkg.Syntax {
				p.sources[p.fset.File(f.FileStart)] = &file{syntax: f, pkg: pkg.PkgPath, generated: ast.IsGenerated(f)}
			}
		default:
			prog.CreatePackage(pkg.Types, nil, nil, true)
		}
	})
	for _, f := range m.skipped {
		if f.skipped == skipExcluded || f.skipped == skipCgo {
			p.sources[p.fset.File(f.syntax.FileStart)] = f
		}
	}
	p.bridged = prog.ImportedPackage(slogBridge) != nil
	p.buildAll(built)
	all := ssautil.AllFunctions(prog)
	for _, pkg := range m.all {
		for _, obj := range pkg.TypesInfo.Defs {
			if f, ok := obj.(*types.Func); ok && own[pkg] && f.Signature().RecvTypeParams() != nil { // there may be no instance
				if fn := prog.FuncValue(f); fn != nil {
					all[fn] = true
				}
			}
		}
	}
	p.order(all)
	p.findVariables()
	return p
}

// buildAll builds the packages. If one has errors that the type checker didn't report, it is left out.
func (p *program) buildAll(all []*ssa.Package) {
	var wait sync.WaitGroup
	var mu sync.Mutex
	for _, pkg := range all {
		wait.Go(func() {
			defer func() {
				if r := recover(); r != nil {
					mu.Lock()
					defer mu.Unlock()
					p.problems = append(p.problems, Problem{Package: pkg.Pkg.Path(), Message: fmt.Sprintf("left out, since it can't be compiled: %v", r)})
				}
			}()
			pkg.Build()
		})
	}
	wait.Wait()
}

// order selects the functions with bodies, and finds out what dynamic calls may call.
func (p *program) order(all map[*ssa.Function]bool) {
	graph := vta.CallGraph(all, nil)
	for _, fn := range slices.SortedFunc(maps.Keys(all), p.byPosition) {
		if len(fn.Blocks) > 0 {
			p.fns = append(p.fns, fn)
		}
		if node := graph.Nodes[fn]; node != nil {
			for _, e := range node.Out {
				if e.Site != nil && e.Site.Common().StaticCallee() == nil {
					p.dynamic[e.Site] = append(p.dynamic[e.Site], e.Callee.Func)
				}
			}
		}
	}
	for _, callees := range p.dynamic {
		slices.SortFunc(callees, p.byPosition)
	}
}

// byPosition orders functions by file and position. Files are read in parallel, so positions alone differ between
// runs.
func (p *program) byPosition(a, b *ssa.Function) int {
	order := 0
	x := p.fset.File(a.Pos())
	y := p.fset.File(b.Pos())
	if x != nil && y != nil {
		order = strings.Compare(x.Name(), y.Name())
	}
	return cmp.Or(order, int(a.Pos()-b.Pos()), strings.Compare(a.String(), b.String()))
}

// callees returns the functions that a call may run. Calls through interfaces of the standard library
// are left out: an io.Writer may be anything.
func (p *program) callees(call ssa.CallInstruction) []*ssa.Function {
	common := call.Common()
	if fn := common.StaticCallee(); fn != nil {
		return []*ssa.Function{fn}
	}
	if common.IsInvoke() {
		pkg := common.Method.Pkg()
		if n, ok := types.Unalias(common.Value.Type()).(*types.Named); ok {
			pkg = n.Obj().Pkg() // the interface may embed one of another package
		}
		if p.standard(pkg) {
			return nil
		}
	}
	return p.dynamic[call]
}

// fileOf returns the module's file at a position, or nil.
func (p *program) fileOf(pos token.Pos) *file {
	return p.sources[p.fset.File(pos)]
}

// isSource reports whether people wrote a function, so that changes can be reported there.
func (p *program) isSource(fn *ssa.Function) bool {
	f := p.fileOf(fn.Pos())
	return f != nil && !f.generated && !isWrapper(fn)
}

// isWrapper reports whether the compiler made a function to call another one.
func isWrapper(fn *ssa.Function) bool {
	return fn.Synthetic != "" && fn.Syntax() == nil && fn.Synthetic != "package initializer"
}

// enclosing returns the range of the innermost matching node that contains a position. If there is none, the range
// is the position itself.
func (p *program) enclosing(pos token.Pos, match func(ast.Node) bool) (from, to token.Pos) {
	from = pos
	to = pos
	if f := p.fileOf(pos); f != nil {
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			inside := n != nil && n.Pos() <= pos && pos < n.End()
			if inside && match(n) {
				from = n.Pos()
				to = n.End()
			}
			return inside
		})
	}
	return from, to
}

// position returns the range from one position to another.
func (p *program) position(from, to token.Pos) Position {
	a := p.fset.Position(from)
	b := p.fset.Position(to)
	f := p.fileOf(from)
	if f == nil {
		return Position{}
	}
	return Position{Package: f.pkg, File: p.relative(a.Filename), Line: a.Line, Column: a.Column, EndLine: b.Line, EndColumn: b.Column}
}
