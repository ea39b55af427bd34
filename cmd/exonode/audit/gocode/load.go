package gocode

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// Errors that end an analysis.
var (
	// ErrNoGo means that the go command is not installed. It lists and selects the files.
	ErrNoGo = errors.New("the go command is not installed")
	// ErrNoModule means that the directory is not in a Go module.
	ErrNoModule = errors.New("no go.mod in this directory or above it")
	// ErrNothing means that no package matches the patterns, or none could be read.
	ErrNothing = errors.New("no packages to analyse")
)

// NewerGoError reports that the module requires a newer Go than the one that built this program.
type NewerGoError struct {
	// Want is the version that the module requires, and Have that of this program.
	Want, Have string
}

func (e *NewerGoError) Error() string {
	return fmt.Sprintf("the module requires Go %s, but this program was built with %s", e.Want, e.Have)
}

// module is the code to analyse.
type module struct {
	path, root string
	fset       *token.FileSet
	all        []*packages.Package       // the module's own packages, also those that others import
	selected   map[string]bool           // by the patterns
	types      map[string]*types.Package // all that were loaded, by path
	whole      bool                      // all packages of the module were loaded
	problems   []Problem
	skipped    []*file
}

// load reads the module's own packages completely, and the declarations of all others. It doesn't
// need compiled packages, so it takes as long with an empty build cache.
func load(ctx context.Context, cfg *Config) (*module, error) {
	root, err := findRoot(ctx, cfg)
	if err != nil {
		return nil, err
	}
	m := &module{root: root, fset: token.NewFileSet(), selected: map[string]bool{}, types: map[string]*types.Package{}}
	patterns := cfg.Patterns
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, err
	}
	m.whole = dir == root && slices.Equal(patterns, []string{"./..."})
	loaded, err := packages.Load(&packages.Config{
		Context: ctx, Dir: cfg.Dir, Fset: m.fset, ParseFile: m.parse, Mode: packages.LoadAllSyntax | packages.NeedModule,
	}, patterns...)
	if err != nil {
		return nil, explainGo(strings.TrimPrefix(err.Error(), "err: exit status 1: stderr: "), err)
	}
	for _, p := range loaded {
		if p.Module != nil && p.Module.Main {
			m.path = p.Module.Path
		}
	}
	var chosen []*packages.Package
	for _, p := range loaded {
		if !m.isExample(p.PkgPath) || !slices.ContainsFunc(patterns, func(s string) bool { return strings.Contains(s, "...") }) {
			m.selected[p.PkgPath] = true
			chosen = append(chosen, p)
		}
	}
	packages.Visit(chosen, nil, func(p *packages.Package) { // a package that the program imports is no example
		if p.Module != nil && p.Module.Path == m.path && m.isExample(p.PkgPath) {
			m.selected[p.PkgPath] = true
		}
	})
	packages.Visit(loaded, nil, func(p *packages.Package) {
		if p.Types != nil {
			m.types[p.PkgPath] = p.Types
		}
		if own := p.Module != nil && p.Module.Path == m.path && !m.isExample(p.PkgPath); (own || m.selected[p.PkgPath]) && err == nil {
			err = m.add(p)
		} else if !own {
			// The types are enough.
			p.Syntax = nil
			p.TypesInfo = nil
		}
	})
	if err != nil {
		return nil, err
	}
	if len(m.all) == 0 && len(m.problems) > 0 {
		return nil, fmt.Errorf("%w: %s", ErrNothing, m.problems[0].Message)
	} else if len(m.all) == 0 {
		return nil, fmt.Errorf("%w: %s matches none", ErrNothing, strings.Join(patterns, " "))
	}
	return m, m.findSkipped(dir, patterns)
}

// findRoot returns the module's directory.
func findRoot(ctx context.Context, cfg *Config) (string, error) {
	cmd := exec.CommandContext(ctx, "go", "env", "GOMOD")
	cmd.Dir = cfg.Dir
	out, err := cmd.Output()
	file := strings.TrimSpace(string(out))
	failed := (*exec.ExitError)(nil)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "", ErrNoGo
	case errors.As(err, &failed):
		return "", explainGo(string(failed.Stderr), err)
	case err != nil:
		return "", fmt.Errorf("run the go command: %w", err)
	case file == "" || filepath.Base(file) != "go.mod":
		return "", ErrNoModule
	}
	return filepath.Dir(file), nil
}

// newerGo matches the errors of the go command and of go/types for a module that requires a newer Go.
var newerGo = regexp.MustCompile(`requires (?:newer Go version |go ?>= ?|go )(?:go)?(1\.[0-9.a-z]+)`)

// explainGo turns the go command's output into an error.
func explainGo(text string, err error) error {
	if found := newerGo.FindStringSubmatch(text); found != nil {
		return &NewerGoError{Want: found[1], Have: runtime.Version()}
	}
	text = strings.TrimSpace(text)
	if text == "" {
		return fmt.Errorf("run the go command: %w", err)
	}
	return errors.New(strings.Join(strings.Fields(text), " "))
}

// parse reads a file. Only the module's own functions need their bodies.
func (m *module) parse(fset *token.FileSet, name string, src []byte) (*ast.File, error) {
	if m.owns(name) {
		return parser.ParseFile(fset, name, src, parser.ParseComments|parser.SkipObjectResolution|parser.AllErrors)
	}
	f, err := parser.ParseFile(fset, name, src, parser.SkipObjectResolution)
	if f != nil {
		for _, d := range f.Decls {
			strip(d)
		}
	}
	return f, err
}

// strip removes what doesn't matter for the types of another module's declaration.
func strip(d ast.Decl) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		d.Body = nil
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			if v, ok := spec.(*ast.ValueSpec); ok && d.Tok == token.VAR && v.Type != nil {
				v.Values = nil
			}
		}
	}
}

func (m *module) owns(file string) bool {
	rel, err := filepath.Rel(m.root, file)
	return err == nil && filepath.IsLocal(rel) && !strings.HasPrefix(rel, "vendor"+string(filepath.Separator))
}

// add adds a package, and notes its errors.
func (m *module) add(p *packages.Package) error {
	for _, e := range p.Errors {
		if found := newerGo.FindStringSubmatch(e.Msg); found != nil {
			return &NewerGoError{Want: found[1], Have: runtime.Version()}
		}
	}
	if len(p.Errors) > 0 {
		m.problems = append(m.problems, Problem{Package: p.PkgPath, Message: m.describe(p.Errors)})
	}
	if p.Types != nil && len(p.Syntax) > 0 {
		m.all = append(m.all, p)
	}
	return nil
}

// isExample reports whether a package is an example for the users of a library.
func (m *module) isExample(pkg string) bool {
	rel := strings.Split(strings.TrimPrefix(pkg, m.path), "/")
	return slices.ContainsFunc(rel, func(dir string) bool { return dir == "example" || dir == "examples" || dir == "_examples" })
}

// relative returns a file's path in the module.
func (m *module) relative(name string) string {
	if rel, err := filepath.Rel(m.root, name); err == nil {
		name = rel
	}
	return filepath.ToSlash(name)
}

// standard reports whether a package belongs to Go's standard library.
func (m *module) standard(pkg *types.Package) bool {
	if pkg == nil {
		return true // the type error
	}
	first, _, _ := strings.Cut(pkg.Path(), "/")
	return !strings.Contains(first, ".") && !within(pkg.Path(), m.path)
}

// within reports whether an import path is another one, or below it.
func within(path, tree string) bool { return strings.HasPrefix(path+"/", tree+"/") }

// describe returns the first error, with its position relative to the root.
func (m *module) describe(errs []packages.Error) string {
	text := errs[0].Msg
	if errs[0].Pos != "" && errs[0].Pos != "-" {
		text = strings.TrimPrefix(errs[0].Pos, m.root+string(filepath.Separator)) + ": " + text
	}
	if len(errs) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(errs)-1)
	}
	return text
}

// broken removes the bodies of functions with errors. It returns true if the rest has errors, too.
func broken(p *packages.Package) bool {
	for _, e := range p.TypeErrors {
		found := e.Soft // an unused import or variable
		for _, f := range p.Syntax {
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && !found && fn.Body != nil && fn.Body.Pos() <= e.Pos && e.Pos < fn.Body.End() {
					fn.Body = nil
					found = true
				}
			}
		}
		if !found {
			return true
		}
	}
	return slices.ContainsFunc(p.Errors, func(e packages.Error) bool { return e.Kind != packages.TypeError })
}
