package gocode

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// exemption is one of the code or of audit.yaml.
type exemption struct {
	Exemption
	covers  func(*change) bool
	excuses []token.Pos // the functions that an exempt call may run
}

const exemptComment = "//exonode:exempt"

// exemptions reads the comments of the module's files, and audit.yaml.
func (p *program) exemptions() []*exemption {
	var all []*exemption
	for _, f := range p.sources {
		for _, group := range f.syntax.Comments {
			for _, c := range group.List {
				if rest, ok := strings.CutPrefix(c.Text, exemptComment); ok && (rest == "" || rest[0] == ' ' || rest[0] == '\t') {
					e := &exemption{Exemption: Exemption{Position: p.position(c.Pos(), c.End()), Reason: strings.TrimSpace(rest)}}
					// At the end of the line, or above it.
					from := e.Line
					to := p.fset.Position(group.End()).Line + 1
					if end := documented(f.syntax, group); end.IsValid() {
						to = p.fset.Position(end).Line
					}
					e.covers = func(c *change) bool { return c.File == e.File && from <= c.Line && c.Line <= to }
					all = append(all, e)
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b *exemption) int { return a.Compare(b.Position) })
	for _, d := range p.exempt {
		all = append(all, &exemption{
			Exemption: Exemption{Position: Position{File: configFile, Line: d.line, Column: 1, EndLine: d.line, EndColumn: 1}, Reason: d.reason},
			covers: func(c *change) bool {
				return (d.effect == "" || d.effect == c.Effect) && slices.ContainsFunc(d.in, func(name string) bool { return p.covers(name, c) })
			},
		})
	}
	return all
}

// documented returns the end of the function, variable or file that a comment stands above, or NoPos.
func documented(f *ast.File, comment *ast.CommentGroup) token.Pos {
	if comment.End() < f.Package {
		return f.FileEnd - 1
	}
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Doc == comment {
				return d.End()
			}
		case *ast.GenDecl:
			if d.Doc == comment {
				return d.End()
			}
			for _, spec := range d.Specs {
				if v, ok := spec.(*ast.ValueSpec); ok && v.Doc == comment {
					return v.End()
				}
			}
		}
	}
	return token.NoPos
}

// covers reports whether a name, such as "example.com/shop/..." or "example.com/shop/store.DB", includes a change.
func (p *program) covers(name string, c *change) bool {
	if p.namesFile(name, c.File) || name == c.Package+"."+p.declaration(c) {
		return true
	}
	if prefix, ok := strings.CutSuffix(name, "/..."); ok {
		return within(c.Package, prefix)
	}
	outer, _, _ := strings.Cut(c.Function, "$")
	full := c.Package + "." + plainName(outer)
	return name == c.Package || name == full || strings.HasPrefix(full, name+".")
}

// unexplained returns a finding for an exemption without a reason.
func unexplained(e Exemption, before int) Finding {
	return Finding{
		ID: hash(fmt.Sprintf("%s\n%s\n%d", e.Package, exemptComment, before)), Rule: Unexplained, Position: e.Position, What: exemptComment,
		Why: "This exemption has no reason.", Remedy: "Write the reason after " + exemptComment + ": the audit's report lists it.",
	}
}
