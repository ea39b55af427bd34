package gocode

import (
	"go/ast"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates"
)

// fullName returns a function's name as in audit.yaml, such as "example.com/shop/audit.Log.Record".
func fullName(f *types.Func) string {
	if f.Pkg() == nil {
		return localName(f)
	}
	return f.Pkg().Path() + "." + localName(f)
}

// checkNames returns an error for the first name in audit.yaml that nothing in the loaded packages has.
func (m *module) checkNames(s *settings) error {
	for _, n := range slices.Concat(s.records, s.changes, s.state) {
		if err := m.checkName(n.line, n.name); err != nil {
			return err
		}
	}
	for _, e := range s.exempt {
		for i, name := range e.in {
			if rest, ok := strings.CutPrefix(name, "./"); ok {
				e.in[i] = strings.TrimSuffix(m.path+"/"+rest, "/")
			}
			if err := m.checkName(e.line, e.in[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// namesFile reports whether a name, such as "example.com/shop/store/migrations.go", is that of a file.
func (m *module) namesFile(name, file string) bool { return name == m.path+"/"+file }

func (m *module) checkName(line int, name string) error {
	if file, ok := strings.CutPrefix(name, m.path+"/"); ok && strings.HasSuffix(name, ".go") {
		if _, err := os.Stat(filepath.Join(m.root, file)); err == nil {
			return nil
		}
	}
	for _, f := range m.skipped {
		if tree, ok := strings.CutSuffix(name, "/..."); name == f.pkg || ok && within(f.pkg, tree) || f.syntax != nil &&
			slices.ContainsFunc(f.syntax.Decls, func(d ast.Decl) bool { return name == f.pkg+"."+plainName(declaredName(d, d.End()-1)) }) {
			return nil
		}
	}
	known := slices.Sorted(maps.Keys(m.types))
	prefix, tree := strings.CutSuffix(name, "/...")
	for _, path := range known {
		if name == path || tree && within(path, prefix) {
			return nil
		}
		if rest, ok := strings.CutPrefix(name, path+"."); ok && !strings.Contains(rest, "/") {
			names := m.declared(m.types[path])
			if slices.Contains(names, rest) {
				return nil
			}
			return unknownName(line, name, path+".", rest, "", names)
		}
	}
	if !m.whole {
		return nil // it may be in a package that wasn't loaded
	}
	rest := ""
	if i := strings.LastIndexByte(name, '/') + 1; !tree && strings.Contains(name[i:], ".") {
		i += strings.IndexByte(name[i:], '.')
		prefix = name[:i]
		rest = name[i:]
	}
	return unknownName(line, name, "", prefix, rest, known)
}

// unknownName returns the error for a name with an unknown part. It suggests a similar part, between before and after.
func unknownName(line int, name, before, part, after string, known []string) error {
	e := &ConfigError{Line: line, Problem: "nothing is called " + name}
	if near := gates.Similar(part, []string{gates.Nearest(part, known)}); near != "" {
		e.Problem += ": did you mean " + before + near + after + "?"
	}
	return e
}

// declared returns the names of a package's functions, types and methods; only exported ones if it is another
// module's.
func (m *module) declared(pkg *types.Package) []string {
	var names []string
	own := within(pkg.Path(), m.path)
	for _, name := range pkg.Scope().Names() {
		obj := pkg.Scope().Lookup(name)
		if !own && !obj.Exported() {
			continue
		}
		names = append(names, name)
		named, ok := obj.Type().(*types.Named)
		if _, isType := obj.(*types.TypeName); !ok || !isType {
			continue
		}
		for method := range named.Methods() {
			if own || method.Exported() {
				names = append(names, name+"."+method.Name())
			}
		}
		if methods, ok := named.Underlying().(*types.Interface); ok {
			for method := range methods.ExplicitMethods() {
				names = append(names, name+"."+method.Name())
			}
		}
	}
	return names
}
