package gocode

import (
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// reaches reports whether a path leads from one block to another one, or back to itself.
func (p *program) reaches(from, to *ssa.BasicBlock) bool {
	after := p.following[from]
	if after == nil {
		after = make([]bool, len(from.Parent().Blocks))
		for queue := slices.Clone(from.Succs); len(queue) > 0; {
			b := queue[len(queue)-1]
			queue = queue[:len(queue)-1]
			if !after[b.Index] {
				after[b.Index] = true
				queue = append(queue, b.Succs...)
			}
		}
		p.following[from] = after
	}
	return after[to.Index]
}

// used reports whether a value may be used in or after a block. Variables are kept as long as their
// function runs.
func (p *program) used(v ssa.Value, b *ssa.BasicBlock) bool {
	if _, ok := v.(*ssa.Alloc); ok || v.Parent() != b.Parent() {
		return true
	}
	for _, r := range referrers(v) {
		_, isPhi := r.(*ssa.Phi)
		if r.Block() == b && !isPhi || p.reaches(b, r.Block()) {
			return true
		}
	}
	return false
}

// joined reports whether a function waits for a goroutine that it starts, so that what the goroutine
// does is part of the function.
func (p *program) joined(in ssa.Instruction) bool {
	waits := []string{"(*sync.WaitGroup).Wait", "(*errgroup.Group).Wait"}
	for other := range instructions(in.Parent()) {
		if call, ok := other.(*ssa.Call); ok && slices.Contains(waits, callName(call)) && (call.Block() == in.Block() || p.reaches(in.Block(), call.Block())) {
			return true
		}
	}
	return false
}

// number returns the number of a value in states.
func (p *program) number(v ssa.Value) int32 {
	n, ok := p.numbers[v]
	if !ok {
		n = int32(len(p.values))
		p.numbers[v] = n
		p.values = append(p.values, v)
	}
	return n
}

// findEntries finds the functions that don't run as part of another one of the module: those that nothing calls, and one
// of each group that only call each other.
func (p *program) findEntries() {
	callers := map[*ssa.Function][]*ssa.Function{}
	next := map[*ssa.Function][]*ssa.Function{}
	for _, fn := range p.fns {
		if of := fn.Origin(); of != nil && of != fn { // its instances are examined
			callers[of] = append(callers[of], fn)
			next[fn] = append(next[fn], of)
		}
		for in := range instructions(fn) {
			s := p.sites[in]
			if s == nil || s.call == nil {
				continue
			}
			runs := slices.Clone(p.callees(s.call))
			named := len(runs)
			p.mayRun[fn] = append(p.mayRun[fn], s.runs...) // without records, and the changes that audit.yaml names
			for _, v := range functions(s.call) {
				for _, o := range p.origins(v, nil) {
					if f := functionOf(o.value); f != nil {
						runs = append(runs, f)
					}
				}
			}
			p.mayRun[fn] = append(p.mayRun[fn], slices.DeleteFunc(slices.Clone(runs[named:]), p.isRecorder)...)
			for _, f := range runs {
				if f != fn {
					callers[f] = append(callers[f], fn)
					next[fn] = append(next[fn], f)
				}
			}
		}
	}
	for _, fn := range p.fns {
		if slices.ContainsFunc(fn.Params, func(param *ssa.Parameter) bool { return isResponse(param.Type()) }) {
			spread(fn, callers, p.matters)
		}
		for in := range instructions(fn) {
			if s := p.sites[in]; s != nil && (s.change != nil || s.record != nil || s.either != nil || p.exits(s.call, nil)) {
				spread(fn, callers, p.matters)
			}
		}
	}
	called := map[*ssa.Function]bool{}
	for _, fn := range p.fns {
		if !isWrapper(fn) { // what a wrapper calls counts only if something calls the wrapper
			for _, f := range next[fn] {
				spread(f, next, called)
			}
		}
	}
	reached := map[*ssa.Function]bool{}
	for _, grouped := range []bool{false, true} {
		for _, fn := range p.fns {
			if !isWrapper(fn) && !reached[fn] && (grouped || !called[fn]) {
				spread(fn, next, reached)
				if !isTest(fn) && !p.isRecorder(fn) {
					p.entries[fn] = true
					spread(fn, p.mayRun, p.live)
				}
			}
		}
	}
}

// spread adds a function to a set, and all that edges lead to.
func spread(fn *ssa.Function, edges map[*ssa.Function][]*ssa.Function, set map[*ssa.Function]bool) {
	if !set[fn] {
		set[fn] = true
		for _, next := range edges[fn] {
			spread(next, edges, set)
		}
	}
}

// isTest reports whether only tests can call a function, since it takes a value such as *testing.T.
func isTest(fn *ssa.Function) bool {
	return slices.ContainsFunc(fn.Params, func(param *ssa.Parameter) bool {
		return strings.HasPrefix(strings.TrimPrefix(param.Type().String(), "*"), "testing.")
	})
}
