package gocode

import (
	"cmp"
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Reasons why a file isn't analysed.
const (
	skipExcluded = "excluded by build constraints"
	skipCgo      = "uses cgo"
	skipIgnored  = "marked //go:build ignore"
	skipExample  = "an example"
	skipErrors   = "its package has errors"
)

// findSkipped finds the module's files that the patterns cover, but that weren't loaded. The go command doesn't list a
// directory whose files are all excluded.
func (m *module) findSkipped(dir string, patterns []string) error {
	loaded := map[string]bool{}
	for _, p := range m.all {
		for _, f := range p.Syntax {
			loaded[m.fset.File(f.FileStart).Name()] = true
		}
	}
	root := m.root + string(filepath.Separator) // it may be a symbolic link
	return filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if name == root || d == nil {
			return err
		}
		hidden := d.Name()[0] == '.' || d.Name()[0] == '_'
		if d.IsDir() {
			if _, nested := os.Stat(filepath.Join(name, "go.mod")); hidden || err != nil || nested == nil || slices.Contains([]string{"testdata", "vendor", "node_modules"}, d.Name()) {
				return fs.SkipDir
			}
			return nil
		}
		pkg := path.Join(m.path, path.Dir(m.relative(name)))
		if hidden || loaded[name] || filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || !m.selected[pkg] && !m.inTree(pkg, dir, patterns) {
			return nil
		}
		syntax, err := parser.ParseFile(m.fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		f := &file{syntax: syntax, pkg: pkg, name: m.relative(name), skipped: skipExcluded}
		switch {
		case syntax != nil && isIgnored(syntax):
			f.skipped = skipIgnored
		case !m.selected[pkg] && m.isExample(pkg):
			f.skipped = skipExample
		case err != nil:
			f.skipped = skipErrors
			m.problems = append(m.problems, Problem{Package: pkg, Message: strings.TrimPrefix(err.Error(), root)})
		case slices.Contains(imports(syntax), "C"):
			f.skipped = skipCgo
		}
		m.skipped = append(m.skipped, f)
		return nil
	})
}

// inTree reports whether a pattern such as ./... includes a package.
func (m *module) inTree(pkg, dir string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		tree, ok := strings.CutSuffix(pattern, "/...")
		if strings.HasPrefix(tree, ".") {
			tree = path.Join(m.path, m.relative(filepath.Join(dir, tree)))
		}
		return ok && within(pkg, tree)
	})
}

// isIgnored reports whether a file is never part of a package, as generators aren't.
func isIgnored(f *ast.File) bool {
	for _, group := range f.Comments {
		for _, c := range group.List {
			if expr, err := constraint.Parse(c.Text); err == nil && c.Pos() < f.Package && expr.String() == "ignore" {
				return true
			}
		}
	}
	return false
}

func imports(f *ast.File) (paths []string) {
	for _, spec := range f.Imports {
		name, _ := strconv.Unquote(spec.Path.Value)
		paths = append(paths, name)
	}
	return paths
}

// scanSkipped notes the calls in skipped files that may change something. Without types, it judges them by their names.
// Leaky are the module's functions that leave the record of a change to their callers.
func (p *program) scanSkipped(leaky map[*types.Func]Effect) {
	s := &skippedScanner{program: p, named: map[string]Effect{}, used: map[string][]string{}}
	note := func(name string, effect Effect) { s.named[name] = min(cmp.Or(s.named[name], effect), effect) }
	for f, effect := range leaky {
		if f.Signature().Recv() == nil {
			note(fullName(f), effect)
		} else {
			note(f.Pkg().Path()+anyType+f.Name(), effect)
		}
	}
	for _, n := range p.changes {
		note(n.name, Outside)
		if owner := strings.TrimSuffix(n.name, path.Ext(n.name)); path.Ext(owner) != "" {
			note(strings.TrimSuffix(owner, path.Ext(owner))+anyType+path.Ext(n.name)[1:], Outside)
		}
	}
	for _, f := range p.sources {
		s.used[f.pkg] = append(s.used[f.pkg], imports(f.syntax)...)
	}
	for _, paths := range s.used {
		s.all = append(s.all, paths...)
	}
	slices.Sort(s.all)
	s.all = slices.Compact(s.all)
	for _, f := range p.skipped {
		if f.skipped == skipExcluded || f.skipped == skipCgo {
			s.file(f)
		}
	}
}

// anyType stands between a package and a method, since the receiver's type isn't known.
const anyType = ".*."

type skippedScanner struct {
	*program
	named map[string]Effect   // functions and methods, by their full names
	used  map[string][]string // the imports of each package
	all   []string            // and of the module
}

func (s *skippedScanner) file(f *file) {
	for _, d := range f.syntax.Decls {
		ast.Inspect(d, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if what, effect := s.judge(f, call); effect != "" {
				c := &change{pos: call.Pos(), unanalysed: "This file wasn't analysed (" + f.skipped + "). By its name, this call may be a change."}
				c.Position = s.position(call.Pos(), call.End())
				c.Function = declaredName(d, call.Pos())
				c.What = what
				c.Effect = effect
				s.places = append(s.places, c)
			}
			return true
		})
	}
}

// judge returns the name of a call, and what it may change.
func (s *skippedScanner) judge(f *file, call *ast.CallExpr) (string, Effect) {
	if name, ok := call.Fun.(*ast.Ident); ok {
		return name.Name, s.named[f.pkg+"."+name.Name]
	}
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return "", ""
	}
	what := types.ExprString(selector)
	name := selector.Sel.Name
	for i, pkg := range imports(f.syntax) {
		local := path.Base(versions.ReplaceAllString(pkg, "$1$2"))
		if as := f.syntax.Imports[i].Name; as != nil {
			local = as.Name
		}
		if what == local+"."+name {
			if effect := s.named[pkg+"."+name]; effect != "" {
				return what, effect
			}
			return what, guess(s.known.find(pkg, func(pattern string) bool { return matches(pattern, name) }), call)
		}
	}
	isMethod := func(pattern string) bool {
		_, method, ok := strings.Cut(pattern, ".")
		return ok && method != "*" && matches(method, name)
	}
	for _, pkg := range s.all { // a database's handle can come from any package
		if effect := guess(s.known.find(pkg, isMethod), call); effect == Database || effect != "" && slices.Contains(s.used[f.pkg], pkg) {
			return what, effect
		}
	}
	for _, pkg := range append([]string{f.pkg}, s.used[f.pkg]...) {
		if effect := s.named[pkg+anyType+name]; effect != "" {
			return what, effect
		}
	}
	return what, ""
}

// guess returns what a call may change under a condition, or "".
func guess(cond condition, call *ast.CallExpr) Effect {
	if cond == condWrite || cond == condQuery && len(call.Args) == 0 {
		return ""
	}
	for _, a := range call.Args[:min(2, len(call.Args))] {
		if literal, ok := a.(*ast.BasicLit); ok && literal.Kind == token.STRING && (cond == condSQL || cond == condQuery) {
			if text, _ := strconv.Unquote(literal.Value); strings.HasPrefix(plainSQL(text), "select ") && !writesSQL(text) {
				return ""
			}
			break
		}
	}
	return cond.effect()
}

// declaredName returns the name of the function or variable that a declaration has at a position.
func declaredName(d ast.Decl, pos token.Pos) string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Recv == nil || len(d.Recv.List) == 0 {
			return d.Name.Name
		}
		return methodName(types.ExprString(d.Recv.List[0].Type), d.Name.Name)
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			if v, ok := spec.(*ast.ValueSpec); ok && v.Pos() <= pos && pos < v.End() {
				return v.Names[0].Name
			}
		}
	}
	return ""
}

// skippedFiles lists the files that weren't analysed, or only in part.
func (p *program) skippedFiles() (all []Skipped) {
	for _, f := range p.skipped {
		all = append(all, Skipped{File: f.name, Reason: f.skipped})
	}
	for _, pkg := range p.all {
		if slices.ContainsFunc(p.problems, func(problem Problem) bool { return problem.Package == pkg.PkgPath }) {
			for _, f := range pkg.Syntax {
				if name := p.fset.File(f.FileStart).Name(); p.owns(name) {
					all = append(all, Skipped{File: p.relative(name), Reason: skipErrors})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b Skipped) int { return strings.Compare(a.File, b.File) })
	return all
}
