package reconcile

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
)

// syntax is the module's covered code. It relates calls and functions by their names alone, which is
// enough to explain missing entries, but can explain too many.
type syntax struct {
	profile *Profile
	fset    *token.FileSet
	files   map[string]*ast.File // by their names in the profile
	// bodies are the functions and methods with a name.
	bodies map[string][]function
	client bool // some file imports Exonode's client
}

type function struct {
	file string
	decl *ast.FuncDecl
}

const clientPath = "github.com/exonode/exonode/client"

// parse reads the profile's files. Those that can't be read explain nothing.
func parse(root, module string, p *Profile) *syntax {
	s := &syntax{profile: p, fset: token.NewFileSet(), files: map[string]*ast.File{}, bodies: map[string][]function{}}
	for name := range p.files {
		rel, ok := strings.CutPrefix(name, module+"/")
		if !ok {
			continue
		}
		f, err := parser.ParseFile(s.fset, filepath.Join(root, filepath.FromSlash(rel)), nil, parser.SkipObjectResolution)
		if err != nil {
			continue
		}
		s.files[name] = f
		for _, i := range f.Imports {
			s.client = s.client || strings.HasPrefix(strings.Trim(i.Path.Value, "`\""), clientPath)
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil {
				s.bodies[fn.Name.Name] = append(s.bodies[fn.Name.Name], function{name, fn})
			}
		}
	}
	return s
}

func (s *syntax) place(pos token.Pos) place {
	at := s.fset.PositionFor(pos, false)
	return place{at.Line, at.Column}
}

// ran returns how often a statement or body ran.
func (s *syntax) ran(file string, n ast.Node) int {
	pos := n.Pos()
	if b, ok := n.(*ast.BlockStmt); ok && len(b.List) > 0 {
		pos = b.List[0].Pos()
	}
	count, _ := s.profile.at(file, s.place(pos))
	return count
}

// enclosing returns the nodes that contain a place, from the file inwards.
func (s *syntax) enclosing(pos gocode.Position) (path []ast.Node) {
	f := s.files[fileName(pos)]
	at := place{pos.Line, pos.Column}
	if f == nil {
		return nil
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if n == nil || comparePlaces(at, s.place(n.Pos())) < 0 || comparePlaces(at, s.place(n.End())) >= 0 {
			return false
		}
		path = append(path, n)
		return true
	})
	return path
}

// failures returns how often the function that makes the call at a place found an error, or may have missed one:
// each time, if it drops the error. If it passes the error on, that is never.
func (s *syntax) failures(at gocode.Position) int {
	dropped, _ := s.profile.Ran(at)
	file := fileName(at)
	path := s.enclosing(at)
	for i, n := range slices.Backward(path) {
		switch n := n.(type) {
		case *ast.IfStmt: // if err := call(); err != nil, or if call() != nil
			return s.branch(file, n)
		case *ast.AssignStmt: // err := call(), followed by if err != nil
			if id, ok := n.Lhs[len(n.Lhs)-1].(*ast.Ident); ok && id.Name == "_" {
				return dropped
			}
			if outer, ok := path[i-1].(*ast.IfStmt); ok && outer.Init == n {
				return s.branch(file, outer)
			}
			if next, ok := following(path[i-1], n).(*ast.IfStmt); ok && next.Init == nil {
				return s.branch(file, next)
			}
			return 0
		case *ast.GoStmt, *ast.DeferStmt:
			return dropped
		case *ast.ExprStmt:
			if len(path) > i+1 && ast.Unparen(n.X) == path[i+1] && i+2 >= len(path)-1 {
				return dropped
			}
			return 0
		case *ast.FuncLit, *ast.FuncDecl, *ast.ReturnStmt:
			return 0
		}
	}
	return 0
}

// following returns the statement after another in the same list.
func following(list ast.Node, stmt ast.Stmt) ast.Stmt {
	var all []ast.Stmt
	switch l := list.(type) {
	case *ast.BlockStmt:
		all = l.List
	case *ast.CaseClause:
		all = l.Body
	case *ast.CommClause:
		all = l.Body
	}
	if i := slices.Index(all, stmt); i >= 0 && i+1 < len(all) {
		return all[i+1]
	}
	return nil
}

// branch returns how often an if statement found an error.
func (s *syntax) branch(file string, n *ast.IfStmt) int {
	inside := s.ran(file, n.Body)
	switch nilTest(n) {
	case token.NEQ:
		return inside
	case token.EQL:
		return max(s.ran(file, n)-inside, 0)
	}
	return 0
}

// nilTest returns the operator with which an if statement compares something with nil, if it does.
func nilTest(n *ast.IfStmt) token.Token {
	if cond, ok := n.Cond.(*ast.BinaryExpr); ok && isNil(cond.Y) {
		return cond.Op
	}
	return token.ILLEGAL
}

func isNil(e ast.Expr) bool {
	id, ok := e.(*ast.Ident)
	return ok && id.Name == "nil"
}

// errors returns how often the functions with a name returned an error that they had found or made. It also
// reports whether they pass on errors without looking at them, as those of the client.
func (s *syntax) errors(name string, seen map[string]bool) (count int, passes bool) {
	if seen[name] {
		return 0, false
	}
	seen[name] = true
	if len(s.bodies[name]) == 0 {
		return 0, true
	}
	for _, fn := range s.bodies[name] {
		ast.PreorderStack(fn.decl.Body, nil, func(n ast.Node, in []ast.Node) bool {
			r, ok := n.(*ast.ReturnStmt)
			if !ok || len(r.Results) == 0 {
				return true
			}
			last := ast.Unparen(r.Results[len(r.Results)-1])
			call, isCall := last.(*ast.CallExpr)
			switch {
			case isNil(last):
			case afterFailure(in) || isError(last):
				count += s.ran(fn.file, r)
			case isCall:
				more, further := s.errors(calledName(call), seen)
				count += more
				passes = passes || further
			default:
				passes = true
			}
			return true
		})
	}
	return count, passes
}

// afterFailure reports whether the enclosing nodes include the body of an if statement that found an error.
func afterFailure(in []ast.Node) bool {
	for i, n := range in {
		if n, ok := n.(*ast.IfStmt); ok && i+1 < len(in) && in[i+1] == n.Body && nilTest(n) == token.NEQ {
			return true
		}
	}
	return false
}

// isError reports whether an expression makes an error or names a constant one.
func isError(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return len(e.Name) > 3 && strings.EqualFold(e.Name[:3], "err")
	case *ast.SelectorExpr:
		return strings.HasPrefix(e.Sel.Name, "Err")
	case *ast.UnaryExpr, *ast.CompositeLit:
		return true
	case *ast.CallExpr:
		name := calledName(e)
		return name == "Errorf" || name == "New"
	}
	return false
}

func calledName(c *ast.CallExpr) string {
	switch f := ast.Unparen(c.Fun).(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}

// reach adds the module's functions with a name to a set, and those that they can call.
func (s *syntax) reach(name string, set map[string]bool) {
	if set[name] {
		return
	}
	for _, fn := range s.bodies[name] {
		set[name] = true
		for n := range ast.Preorder(fn.decl.Body) {
			if c, ok := n.(*ast.CallExpr); ok {
				s.reach(calledName(c), set)
			}
		}
	}
}

// functionAt returns the name of the declared function at a place.
func (s *syntax) functionAt(at gocode.Position) string {
	for _, n := range s.enclosing(at) {
		if fn, ok := n.(*ast.FuncDecl); ok {
			return fn.Name.Name
		}
	}
	return ""
}

// baseName returns the last part of a function's name, such as "Delete" for "(*store.Store).Delete".
func baseName(call string) string {
	return strings.TrimPrefix(path.Ext(call), ".")
}
