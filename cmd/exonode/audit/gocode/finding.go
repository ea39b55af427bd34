package gocode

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

// followAdvice is the remedy for changes that the analysis can't follow.
const followAdvice = "Record it in the function that makes it, or exempt it."

// declaration returns the name of the top-level function or variable that contains a change.
func (p *program) declaration(c *change) string {
	if f := p.fileOf(c.pos); f != nil {
		for _, d := range f.syntax.Decls {
			if d.Pos() <= c.pos && c.pos < d.End() {
				return declaredName(d, c.pos)
			}
		}
	}
	return ""
}

// finding explains a change that can succeed without a record.
func (r *report) finding(c *change, gaps []gap) Finding {
	f := Finding{ID: c.ID, Position: c.Position, Function: c.Function, Declaration: r.declaration(c), What: c.What, Routes: r.routes(c, gaps)}
	if len(gaps) == 0 {
		remedy := followAdvice
		if r.fileOf(c.pos).skipped != "" {
			remedy = "Run the audit with the file's GOOS, GOARCH or GOFLAGS=-tags=... as well, or exempt the file."
		}
		f.explain(Route{rule: Unanalysed, why: c.unanalysed, remedy: remedy, path: []Step{{Position: c.Position, Function: c.Function, Call: c.What}}})
		return f
	}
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
			if g.isUnsure() && best.rule == Unrecorded {
				best.rule = Unanalysed
				best.why = "The analysis can't read this statement, so it may write. " + best.why
				best.remedy = "If it only reads, begin it with a constant, or exempt it. Otherwise, record it."
			}
		}
	}
	return best
}

// isUnsure reports whether a gap's change is a query whose statement isn't known.
func (g gap) isUnsure() bool {
	s := g.summary
	for i := 0; i < followed && s.made[g.id].by != nil; i++ {
		s = s.made[g.id].by
	}
	return s.unsure[s.made[g.id].at]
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
		route := r.shortest(c, from, functionName(fn))
		file := r.fileOf(fn.Pos())
		route.Function = file.pkg + "." + functionName(outermost(fn))
		if fn.Parent() != nil { // the compiler's numbers also count closures without changes
			at := closures[route.Function]
			if !slices.Contains(at, fn.Pos()) { // as it is in another instance of a generic function
				at = append(at, fn.Pos())
				closures[route.Function] = at
			}
			route.Function += fmt.Sprintf("$%d", len(at))
		}
		route.name = file.syntax.Name.Name + "." + functionName(fn)
		route.entry = last || ast.IsExported(fn.Name())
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
	s := g.summary
	c := r.places[g.id]
	if in := r.handedAt[s.fn]; in != nil && r.fileOf(nearest(in)) != nil {
		steps = append(steps, Step{Position: r.position(nearest(in), nearest(in)), Function: functionName(in.Parent()), Call: functionName(s.fn)})
	}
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
	if r.adopted[g.fn] && len(g.tried) == 0 {
		return Unanalysed, fmt.Sprintf("The analysis can't follow every call of %s, so it knows of no record.", name), followAdvice
	}
	if !slices.Contains(g.final, g.id) && !slices.ContainsFunc(g.outcomes, func(o state) bool { return slices.Contains(o.pending, g.id) }) {
		return Unrecorded, fmt.Sprintf("After this change, %s fails, exits or never returns, and nothing records it.", name), Advice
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
	v := call.Value()
	results := call.Common().Signature().Results()
	if v == nil || results.Len() == 1 {
		return v == nil || len(referrers(v)) == 0
	}
	return !slices.ContainsFunc(referrers(v), func(r ssa.Instruction) bool {
		x, ok := r.(*ssa.Extract)
		return ok && x.Index == failure(results) && len(referrers(x)) > 0
	})
}
