package source

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// Advice is the remedy for changes that nothing records.
const Advice = "Record it, and return an error if that fails; or run it in (*client.Client).Do."

// finding explains a change that can succeed without a record.
func (r *report) finding(c *change, gaps []gap) Finding {
	f := Finding{ID: c.ID, Position: c.Position, Function: c.Function, What: c.What, Routes: r.routes(c, gaps)}
	for _, route := range f.Routes {
		if route.entry {
			f.Entries = append(f.Entries, route.name)
		}
	}
	slices.Sort(f.Entries)
	f.Entries = slices.Compact(f.Entries)
	f.explain(r.shortest(c, gaps, c.Function))
	return f
}

// shortest returns the shortest route from one of several functions to a change. Subject is the function to blame
// if nothing records the change.
func (r *report) shortest(c *change, from []gap, subject string) Route {
	var best Route
	for _, g := range from {
		if path := r.path(g); best.path == nil || comparePaths(path, best.path) < 0 {
			best.path = path
			best.rule, best.why, best.remedy = r.explain(c, g, subject)
		}
	}
	return best
}

func comparePaths(a, b []Step) int {
	return cmp.Or(len(a)-len(b), slices.CompareFunc(a, b, func(a, b Step) int {
		return cmp.Or(strings.Compare(a.Function, b.Function), a.Compare(b.Position))
	}))
}

// routes returns a route from each function that leaves a change without a record, if no caller makes one.
func (r *report) routes(c *change, gaps []gap) []Route {
	open := map[*ssa.Function]bool{}
	var follow func(fn *ssa.Function)
	follow = func(fn *ssa.Function) {
		if open[fn] || r.leaking[c][fn] == nil {
			return
		}
		open[fn] = true
		for _, call := range r.leaves[fn] {
			if call.Permit == c.Permit {
				follow(call.callee)
			}
		}
	}
	for _, g := range gaps {
		follow(g.fn)
	}
	var all []Route
	closures := map[string][]token.Pos{}
	for _, fn := range slices.SortedFunc(maps.Keys(open), r.byPosition) {
		last := slices.ContainsFunc(gaps, func(g gap) bool { return g.fn == fn })
		if !r.isSource(fn) || fn.Parent() != nil && !last {
			continue
		}
		var from []gap
		for _, s := range r.leaking[c][fn] {
			from = append(from, gap{s, c.id})
		}
		route, file := r.shortest(c, from, functionName(fn)), r.fileOf(fn.Pos())
		route.Function = file.pkg + "." + functionName(outermost(fn))
		if fn.Parent() != nil { // the compiler's numbers also count closures without changes
			at := closures[route.Function]
			if !slices.Contains(at, fn.Pos()) { // as it is in another instance of a generic function
				at = append(at, fn.Pos())
				closures[route.Function] = at
			}
			route.Function += fmt.Sprintf("$%d", len(at))
		}
		route.name, route.entry = file.syntax.Name.Name+"."+functionName(fn), last || ast.IsExported(fn.Name())
		all = append(all, route)
	}
	slices.SortFunc(all, func(a, b Route) int {
		return cmp.Or(strings.Compare(a.Function, b.Function), comparePaths(a.path, b.path))
	})
	return slices.CompactFunc(all, func(a, b Route) bool { return a.Function == b.Function })
}

// path returns the calls from the gap's function to the change, in code that people wrote.
func (r *report) path(g gap) []Step {
	var steps []Step
	s, c := g.summary, r.places[g.id]
	for range followed { // a recursion has no end
		from := s.made[g.id]
		if from.by == nil {
			break
		}
		if r.isSource(s.fn) {
			steps = append(steps, Step{Position: r.position(r.extent(from.at.call)), Function: functionName(s.fn), Call: callName(from.at.call)})
		}
		s = from.by
	}
	return append(steps, Step{Position: c.Position, Function: c.Function, Call: c.What})
}

// explain says why a gap is one, and what to do.
func (r *report) explain(c *change, g gap, subject string) (rule Rule, why, remedy string) {
	name := functionName(g.fn)
	called := func(e *site) string {
		at := r.position(r.extent(e.call))
		if at.File != c.File {
			return fmt.Sprintf("%s (%s:%d)", callName(e.call), at.File, at.Line)
		}
		return fmt.Sprintf("%s (line %d)", callName(e.call), at.Line)
	}
	if c.Permit {
		return Unpermitted, subject + " changes this without asking for permission first.", "Run it in (*client.Client).Do, or call Authorize or AwaitPermit before it."
	}
	switch by := g.refused[g.id]; {
	case by == nil:
	case by.silent:
		return Unchecked, called(by.at) + " can succeed without making a record.", "Make it return an error if there is no record."
	case ignored(by.at.call):
		return Unchecked, fmt.Sprintf("%s ignores the error of %s.", name, called(by.at)), "Return that error."
	default:
		return Unchecked, fmt.Sprintf("If %s fails, %s succeeds all the same.", called(by.at), name), "Return that error."
	}
	if len(g.tried) == 0 || g.dispatch && g.made[g.id].by != nil {
		return Unrecorded, subject + " can succeed, and nothing records this.", Advice
	}
	e := g.tried[len(g.tried)-1]
	if _, ok := e.at.(*ssa.Go); ok {
		return Unchecked, fmt.Sprintf("%s runs in a goroutine, so %s can succeed without it.", called(e), name), "Wait for the record, and return its error."
	}
	if e.record != nil && e.record.around {
		return Unrecorded, fmt.Sprintf("It is outside the function passed to %s.", called(e)), "Move it into that function."
	}
	return Unrecorded, fmt.Sprintf("%s can succeed on a path without %s.", name, called(e)), "Record it on every path."
}

// ignored reports whether nothing reads the error of a call.
func ignored(call ssa.CallInstruction) bool {
	v, results := call.Value(), call.Common().Signature().Results()
	if v == nil || results.Len() == 1 {
		return v == nil || len(referrers(v)) == 0
	}
	return !slices.ContainsFunc(referrers(v), func(r ssa.Instruction) bool {
		x, ok := r.(*ssa.Extract)
		return ok && x.Index == failure(results) && len(referrers(x)) > 0
	})
}

// exemption is one of the code or of audit.yaml.
type exemption struct {
	Exemption
	covers func(*change) bool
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
					from, to := e.Line, p.fset.Position(group.End()).Line+1 // at the end of the line, or above it
					for _, d := range f.syntax.Decls {
						if fn, ok := d.(*ast.FuncDecl); ok && fn.Doc == group {
							to = p.fset.Position(fn.End()).Line
						}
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
			Exemption{Position: Position{File: configFile, Line: d.line, Column: 1, EndLine: d.line, EndColumn: 1}, Reason: d.reason},
			func(c *change) bool {
				return (d.effect == "" || d.effect == c.Effect) && slices.ContainsFunc(d.in, func(name string) bool { return covers(name, c) })
			},
		})
	}
	return all
}

// covers reports whether a name, such as "example.com/shop/..." or "example.com/shop/store.DB", includes a change.
func covers(name string, c *change) bool {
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
