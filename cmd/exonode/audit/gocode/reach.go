package gocode

import (
	"cmp"
	"context"
	"go/token"
	"maps"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// execution is a function that a walk ran at a site. Without a function, it is the site's own change.
type execution struct {
	at *site
	fn *ssa.Function
}

// coverage is what the walks from the entry points have examined.
type coverage struct {
	visited  map[*ssa.Function]bool
	executed map[execution]bool
}

// summariseAll computes the summaries of all entry points, and so of what they run. A function that may run in a way
// that no walk followed becomes an entry point too, so no caller's record counts for it.
func (p *program) summariseAll(ctx context.Context) error {
	p.findEntries()
	p.ctx = ctx
	p.handed = p.handovers()
	p.exempted = p.exemptions()
	for more := true; more && ctx.Err() == nil; more = p.adoptCalled() || p.adoptUnvisited() {
		p.recursive = false
		p.settled = p.pass
		p.pass++
		p.summariseEntries()
		for i := 0; p.recursive && i < 2; i++ { // again, since the recursive functions have summaries
			p.pass++
			p.summariseEntries()
		}
	}
	return ctx.Err()
}

// summariseEntries also notes the coverage.
func (p *program) summariseEntries() {
	p.coverage = coverage{map[*ssa.Function]bool{}, map[execution]bool{}}
	seen := map[*summary]bool{}
	var gather func(s *summary)
	gather = func(s *summary) {
		if seen[s] {
			return
		}
		seen[s] = true
		p.visited[s.fn] = true
		maps.Copy(p.executed, s.ran)
		for next := range s.calls {
			gather(next)
		}
		for next := range s.starts {
			gather(next)
		}
	}
	for _, fn := range p.fns {
		if p.entries[fn] && p.matters[fn] {
			gather(p.summarise(fn, nil, nil))
		}
	}
}

// adoptCalled adopts the functions that a call may run, although no walk ran them there. It reports whether there
// were any.
func (p *program) adoptCalled() (more bool) {
	for _, h := range p.handed {
		if p.missed(h) && p.conditionOf(h.fn) == "" && p.adopt(h.fn, !h.kept) {
			more = true
			p.handedAt[h.fn] = h.from
		}
	}
	for _, fn := range p.fns {
		if !p.visited[fn] {
			continue
		}
		for in := range instructions(fn) {
			e := p.sites[in]
			if e == nil || e.call == nil || e.target != nil { // handovers cover the functions that are values
				continue
			}
			for _, callee := range e.runs {
				if !p.executed[execution{e, callee}] {
					more = p.adopt(callee, true) || more
				}
			}
		}
	}
	return more
}

// missed reports whether the walks left a handover out.
func (p *program) missed(h handover) bool {
	to := h.at.Parent()
	e := p.sites[h.at]
	if !p.live[h.from.Parent()] || !p.live[to] || p.matters[to] && !p.visited[to] { // a later round may visit it
		return false
	}
	if _, returned := h.at.(*ssa.Return); returned {
		return p.entries[to]
	}
	if e != nil && !h.kept && (e.record != nil || e.change != nil && (len(h.fn.Blocks) == 0 || e.cond == condStated)) {
		return false // the call itself is the record or the change
	}
	return !p.executed[execution{e, h.fn}] && !p.excused(h)
}

// excused reports whether a comment exempts the call at which a handover ends, as for the replay of a journal. The
// function's other calls still need records.
func (p *program) excused(h handover) bool {
	at := p.position(h.at.Pos(), h.at.Pos())
	for _, e := range p.exempted {
		if e.File == at.File && (e.Line == at.Line || e.Line == at.Line-1) {
			if !slices.Contains(e.excuses, h.fn.Pos()) {
				e.excuses = append(e.excuses, h.fn.Pos())
				e.Changes++
			}
			runs := map[*ssa.Function]bool{}
			spread(h.fn, p.mayRun, runs)
			for fn := range runs {
				p.excuse[fn] = cmp.Or(p.excuse[fn], e)
			}
			return true
		}
	}
	return false
}

// adoptUnvisited adopts a function that can run, but that no walk visited. It reports whether there was one.
func (p *program) adoptUnvisited() bool {
	called := map[*ssa.Function]bool{}
	for _, fn := range p.fns {
		if p.live[fn] && p.matters[fn] && !p.visited[fn] {
			for _, callee := range p.mayRun[fn] {
				called[callee] = true
			}
		}
	}
	for _, inner := range []bool{false, true} { // callers first, since their records count
		more := false
		for _, fn := range p.fns {
			if p.live[fn] && !p.visited[fn] && p.excuse[fn] == nil && called[fn] == inner {
				more = p.adopt(fn, true) || more
			}
		}
		if more {
			return true
		}
	}
	return false
}

// adopt makes a function an entry point, and reports whether that is new. Unsure means that the module itself may
// call it.
func (p *program) adopt(fn *ssa.Function, unsure bool) bool {
	if p.entries[fn] || !p.matters[fn] || p.isRecorder(fn) || isTest(fn) {
		return false
	}
	p.entries[fn] = true
	p.adopted[fn] = unsure
	spread(fn, p.mayRun, p.live)
	return true
}

// conditionOf returns when another module's function is a change, also if it is used as a method value.
func (p *program) conditionOf(fn *ssa.Function) condition {
	if f := object(fn); f != nil && p.fileOf(f.Pos()) == nil {
		if cond := p.known.condition(f); cond != condWrite {
			return cond
		}
	}
	return ""
}

// markUnreached notes the changes that can run, but that no walk has examined.
func (p *program) markUnreached() {
	for in, e := range p.sites {
		if e.change != nil && p.live[in.Parent()] && !p.executed[execution{at: e}] {
			e.change.unanalysed = "The analysis found no path to this change, so it knows of no record."
			if by := p.excuse[in.Parent()]; by != nil && !p.visited[in.Parent()] {
				e.change.Exempt = by.Reason
			}
		}
	}
	for _, h := range p.handed {
		if cond := p.conditionOf(h.fn); cond != "" && p.missed(h) {
			at := cmp.Or(nearest(h.from), h.from.Parent().Pos(), h.at.Pos())
			c := p.addChange(h.from.Parent(), at, at, shortName(object(h.fn)), cond.effect())
			c.unanalysed = "The analysis can't follow where this function is called, so it knows of no record."
		}
	}
}

// nearest returns the position of an instruction, or of the next one that has any. Implicit conversions have none.
func nearest(in ssa.Instruction) token.Pos {
	block := in.Block().Instrs
	for _, next := range block[slices.Index(block, in):] {
		if next.Pos().IsValid() {
			return next.Pos()
		}
	}
	return token.NoPos
}
