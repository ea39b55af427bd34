package gocode

import (
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// call executes a call, and returns the possible states after it.
func (w *walk) call(in ssa.CallInstruction, s state) []state {
	e := w.sites[in]
	w.result(in, w.derive(in, &s), &s)
	if e == nil {
		return []state{s}
	}
	if e.call == nil { // such as delete(m, key)
		w.change(e.change.id, step{at: e}, &s)
		return []state{s}
	}
	if e.record != nil {
		return w.record(e, s)
	}
	if w.exits(in, w.in) {
		w.exit(s)
	}
	s.failed = s.failed || w.answersError(in, &s)
	if len(e.passed) > 0 && e.later {
		w.start(e, &s)
	}
	runs := w.runs(e)
	records, opaque := w.otherTargets(e)
	var after []state
	if records {
		after = w.record(e.either, s)
	}
	for _, f := range runs {
		if results := f.fn.Signature.Results(); w.matters[f.fn] || results.Len() == 1 && isFailure(results.At(0).Type()) || w.assigns(e, f) ||
			insists(f.fn, 4) && !recovers(s.defers) {
			after = append(after, w.run(e, f, s)...)
		} else if returns(f.fn) {
			after = append(after, s)
		}
	}
	switch {
	case e.change != nil && w.decides(e):
		after = append(after, w.fails(e, s)...)
		w.change(e.change.id, step{at: e}, &s)
		w.result(e.call, no, &s)
	case (len(runs) > 0 || records) && !opaque:
		return merge(after)
	case w.known.Serves.include(staticObject(in)):
		w.ends = append(w.ends, state{pending: s.pending})
	}
	if e.later {
		return append(after, s)
	}
	ran := w.runPassed(e, s)
	if e.perhaps || !slices.ContainsFunc(ran, func(o state) bool { return o.record != s.record || o.refused != s.refused }) {
		after = append(after, s) // a function may never be called, as that of filepath.Walk
	}
	return merge(append(after, ran...))
}

// exit notes that the program ends with success.
func (w *walk) exit(s state) {
	w.quits = true
	w.left, _ = w.left.union(s.pending)
}

// returns reports whether a function ever returns. One that ends with os.Exit doesn't.
func returns(fn *ssa.Function) bool {
	return slices.ContainsFunc(fn.Blocks, func(b *ssa.BasicBlock) bool {
		_, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Return)
		return ok
	})
}

// insists reports whether a function may panic or exit over an error that it receives, as in must(err). It
// follows the error through a number of calls.
func insists(fn *ssa.Function, calls int) bool {
	i := slices.IndexFunc(fn.Params, func(p *ssa.Parameter) bool { return isError(p.Type()) })
	if i < 0 || calls == 0 {
		return false
	}
	return slices.ContainsFunc(fn.Blocks, func(b *ssa.BasicBlock) bool {
		_, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Panic)
		return ok
	}) || slices.ContainsFunc(referrers(fn.Params[i]), func(in ssa.Instruction) bool {
		call, ok := in.(*ssa.Call)
		return ok && call.Call.StaticCallee() != nil && insists(call.Call.StaticCallee(), calls-1)
	})
}

// record executes a call that records.
func (w *walk) record(e *site, s state) []state {
	w.try(e, &s)
	rec := w.recordCalls[e.at]
	if rec == nil {
		rec = &recordCall{id: int32(len(w.recordCalls) + 1), at: e, permit: e.record.permit}
		for _, t := range w.program.kinds(e, w.in) {
			k := kind{}
			if t.whole {
				k.name = t.value
			}
			for f := w.in; f != nil && f != t.in && !t.given; f = f.up {
				k.up++
			}
			if t.given {
				k.up = 1
			}
			rec.kinds = append(rec.kinds, k)
		}
		w.recordCalls[e.at] = rec
	}
	after := w.fails(e, s)
	for i := range after {
		after[i].refused = rec
	}
	if !e.record.around {
		w.recorded(rec, &s)
		w.result(e.call, no, &s)
		return append(after, w.runPassed(e, s)...)
	}
	inside := s
	inside.pending = nil
	inside.record = nil
	inside.permit = nil
	for _, end := range w.runPassed(e, inside) {
		for _, id := range end.pending {
			w.cover(id, rec)
		}
		end.pending = s.pending
		end.record = s.record
		end.permit = s.permit
		after = append(after, end)
	}
	return merge(after)
}

// runPassed executes the functions that a call passes to another module's function.
func (w *walk) runPassed(e *site, s state) []state {
	all := []state{s}
	for _, f := range w.passed(e) {
		all = branch(all, func(s state) []state { return w.run(e, f, s) })
	}
	return all
}

// passed returns the functions that a call passes to another module's function.
func (w *walk) passed(e *site) (all []closure) {
	for _, v := range e.passed {
		fns, _ := w.functionsIn(v)
		for _, f := range fns {
			f.passed = true
			all = append(all, f)
		}
	}
	return all
}

// recorded notes that a record succeeded.
func (w *walk) recorded(rec *recordCall, s *state) {
	var left changes
	for _, id := range s.pending {
		if w.places[id].Permit || !w.counts(id) {
			left = append(left, id)
		} else {
			w.cover(id, rec)
		}
	}
	s.pending = left
	s.record = rec
	if s.loop == repeated {
		s.loop = caughtUp
	}
	if rec.permit {
		s.permit = rec
	}
}

// change notes a change.
func (w *walk) change(id int32, from step, s *state) {
	if old, known := w.made[id]; !known || old.by == w.summary { // rather not by a recursion
		w.made[id] = from
	}
	w.ran[execution{at: from.at}] = true
	if s.refused != nil && !s.refused.silent {
		w.undone = w.undone.with(id)
		w.places[id].undoes = true
		if slices.Contains(s.pending, id) {
			w.again = w.again.with(id)
			s.loop = max(s.loop, repeated)
		} else if s.loop == caughtUp && slices.Contains(w.again, id) {
			s.loop = movedOn
		}
	}
	by := s.record
	if w.places[id].Permit {
		by = s.permit
	}
	if s.record != nil || s.refused != nil {
		w.intended = w.intended.with(id)
	}
	if by != nil && w.counts(id) {
		w.cover(id, by)
	} else {
		s.pending = s.pending.with(id)
	}
}

// counts reports whether the function's own records count for a change.
func (w *walk) counts(id int32) bool { return !w.dispatch || w.made[id].by == nil }

func (w *walk) cover(id int32, by *recordCall) {
	by.used = true
	if !slices.Contains(w.covered[id], by) {
		w.covered[id] = append(w.covered[id], by)
	}
}

// closure is a function that a call may run.
type closure struct {
	fn     *ssa.Function
	home   *frame // where it was made
	passed bool   // another module's function runs it
}

// run executes one of the functions that a call may run.
func (w *walk) run(e *site, f closure, s state) []state {
	sum := w.callee(e, f, &s)
	w.calls[sum] = true
	w.ran[execution{e, f.fn}] = true
	if sum.quits {
		w.exit(s)
	}
	w.inherit(e, sum, s)
	if sum.operates {
		w.operations[e] = true
	}
	records := slices.ContainsFunc(sum.outcomes, func(o state) bool { return o.record != nil })
	if records || slices.ContainsFunc(sum.outcomes, func(o state) bool { return o.refused != nil }) {
		w.try(e, &s)
	}
	at := failure(f.fn.Signature.Results())
	var after []state
	for _, o := range sum.outcomes {
		next := s
		for _, cell := range w.cells(e, f) {
			next.set(w.number(cell), o.get(w.number(cell)))
		}
		for _, a := range e.call.Common().Args {
			if c, ok := a.(*ssa.MakeClosure); ok && !f.passed && !sum.runs(c.Fn.(*ssa.Function), map[*summary]bool{}) {
				w.escape(c, &next)
			}
		}
		failed := o.get(^int32(at)) == yes
		next.failed = s.failed || o.failed || failed && f.passed && callName(e.call) == "(*errgroup.Group).Go" // Wait returns it
		if o.refused != nil {
			next.refused = w.below(e, o.refused)
		}
		if o.record != nil {
			w.recorded(w.below(e, o.record), &next)
		} else if o.refused == nil && records && !failed {
			next.refused = &recordCall{id: -1, at: e, silent: true}
		}
		for _, id := range o.pending {
			if c := w.places[id]; c.callee == nil {
				id := w.hoist(e, id)
				all := w.changesOf(e, f.fn, c.Permit)
				w.change(id, step{e, sum}, &next)
				w.change(all, step{e, sum}, &next)
				w.parts[all] = w.parts[all].with(id)
			}
		}
		switch {
		case !f.passed:
			w.returns(e.call, &o, &next)
		case failed:
			w.result(e.call, yes, &next)
		}
		after = append(after, next)
	}
	return after
}

// inherit notes the stranded changes of a function that a call runs.
func (w *walk) inherit(e *site, sum *summary, s state) {
	s.pending = nil
	for _, id := range sum.stranded {
		if c := w.places[id]; c.callee == nil {
			w.change(w.hoist(e, id), step{e, sum}, &s)
			w.change(w.changesOf(e, sum.fn, c.Permit), step{e, sum}, &s)
		}
	}
	if s.refused == nil || s.refused.silent {
		w.left, _ = w.left.union(s.pending)
	}
}

// callKey is a call, a function that it runs, and whether that function's changes need permission.
type callKey struct {
	at     *site
	callee *ssa.Function
	permit bool
}

// changesOf returns what stands for the changes of a function that a call runs.
func (p *program) changesOf(e *site, callee *ssa.Function, permit bool) int32 {
	key := callKey{e, callee, permit}
	c := p.inCalls[key]
	if c == nil {
		c = &change{id: int32(len(p.places)), callee: callee}
		c.Permit = permit
		p.inCalls[key] = c
		p.places = append(p.places, c)
	}
	return c.id
}

// runs reports whether a function runs another one, as far as that is known.
func (s *summary) runs(fn *ssa.Function, seen map[*summary]bool) bool {
	if seen[s] {
		return false
	}
	seen[s] = true
	for called := range s.calls {
		if called.fn == fn || called.runs(fn, seen) {
			return true
		}
	}
	return false
}

// escape forgets the variables that a closure may change, as something unknown can run it.
func (w *walk) escape(c *ssa.MakeClosure, s *state) {
	for _, v := range c.Bindings {
		if cell, ok := w.address(v).(*ssa.Alloc); ok {
			w.loose[cell] = true
			s.set(w.number(cell), unknown)
		}
	}
}

// below returns what a function's record is for the caller.
func (w *walk) below(e *site, inner *recordCall) *recordCall {
	rec := w.recordCalls[e.at]
	if rec == nil {
		rec = &recordCall{id: int32(len(w.recordCalls) + 1), at: e, permit: inner.permit, silent: inner.silent}
		w.recordCalls[e.at] = rec
	}
	rec.used = rec.used || inner.used
	for _, k := range inner.kinds {
		k.up = max(0, k.up-1)
		if !slices.Contains(rec.kinds, k) {
			rec.kinds = append(rec.kinds, k)
		}
	}
	return rec
}

// callee returns the summary of a function that a call runs, for what is known of the arguments.
func (w *walk) callee(e *site, f closure, s *state) *summary {
	var start state
	for _, param := range f.fn.Params {
		if a := argument(e.call, param); !f.passed && a != nil && tracked(param.Type()) {
			start.set(w.number(param), w.value(a, s))
		}
	}
	for _, cell := range w.cells(e, f) {
		start.set(w.number(cell), s.get(w.number(cell)))
	}
	if deep := w.in.depth() > 4; deep || !w.asks[f.fn] {
		sum := w.summarise(f.fn, nil, start.facts)
		if deep || !w.asks[f.fn] {
			return sum
		}
	}
	return w.summarise(f.fn, w.frame(frame{call: e.call, callee: f.fn, up: w.in, home: f.home, passed: f.passed}), start.facts)
}

// ask notes that what a function does depends on its arguments, so that each call is examined.
func (p *program) ask(param *ssa.Parameter) {
	w := p.now
	if w == nil {
		return
	}
	w.asks[param.Parent()] = true
	w.asks[w.fn] = true
	for f := w.in; f != nil; f = f.up {
		w.asks[f.call.Parent()] = true
	}
}

// functionsIn returns the functions that a value may be, and whether there are no others.
func (w *walk) functionsIn(v ssa.Value) (all []closure, known bool) {
	known = true
	for _, o := range w.origins(v, w.in) {
		f := closure{fn: functionOf(o.value)}
		switch v := o.value.(type) {
		case *ssa.Function, *ssa.Const:
		case *ssa.MakeClosure:
			if o.in != nil && w.in.find(o.in.callee) != o.in {
				f.home = o.in
			}
		case *ssa.Parameter:
			w.ask(v)
			known = known && !w.entries[w.fn]
		default:
			known = false
		}
		if f.fn != nil && len(f.fn.Blocks) > 0 {
			all = append(all, f)
		}
	}
	return all, known
}

// functionOf returns the function that a value is, or of which it is a closure, or nil.
func functionOf(v ssa.Value) *ssa.Function {
	if c, ok := v.(*ssa.MakeClosure); ok {
		v = c.Fn
	}
	fn, _ := v.(*ssa.Function)
	return fn
}

// runs returns the module's functions that a call may run.
func (w *walk) runs(e *site) []closure {
	if e.target != nil {
		if all, known := w.functionsIn(e.target); known {
			return slices.DeleteFunc(all, func(f closure) bool { return e.either != nil && w.isRecorder(f.fn) })
		}
	}
	var all []closure
	for _, fn := range e.runs {
		all = append(all, closure{fn: fn})
	}
	return all
}

// otherTargets reports whether a call may run a recorder, and whether it may run another module's function that isn't one.
func (w *walk) otherTargets(e *site) (records, opaque bool) {
	records = e.either != nil
	opaque = e.opaque
	if e.target == nil || !records && !opaque {
		return records, opaque
	}
	if _, known := w.functionsIn(e.target); !known {
		return records, opaque
	}
	var recorder, foreign bool
	for _, o := range w.origins(e.target, w.in) {
		if fn := functionOf(o.value); fn != nil {
			recorder = recorder || w.isRecorder(fn)
			foreign = foreign || len(fn.Blocks) == 0 && !w.isRecorder(fn)
		}
	}
	return records && recorder, foreign
}

// start notes functions that run on their own, and can change variables at any time.
func (w *walk) start(e *site, s *state) {
	if e == nil {
		return
	}
	if e.record != nil {
		w.try(e, s)
		return
	}
	if _, ok := e.at.(*ssa.Go); ok && e.change != nil && w.decides(e) {
		w.change(e.change.id, step{at: e}, s)
	}
	for _, f := range append(w.runs(e), w.passed(e)...) {
		for _, cell := range w.cells(e, f) {
			w.loose[cell] = w.loose[cell] || slices.ContainsFunc(w.writes[cell], func(s *ssa.Store) bool { return s.Parent() != cell.Parent() })
			s.set(w.number(cell), unknown)
		}
		sum := w.callee(e, f, &state{})
		w.ran[execution{e, f.fn}] = true
		w.starts[sum] = true
		if slices.ContainsFunc(sum.outcomes, func(o state) bool { return o.record != nil }) {
			w.try(e, s)
		}
	}
}

// try notes a call that should record what was changed before.
func (w *walk) try(e *site, s *state) {
	w.intended, _ = w.intended.union(s.pending)
	if !slices.Contains(w.tried, e) {
		w.tried = append(w.tried, e)
	}
}

// cells returns the variables outside of a function that it may read or change.
func (w *walk) cells(e *site, f closure) []*ssa.Alloc {
	var all []*ssa.Alloc
	add := func(v ssa.Value) {
		ptr, ok := v.Type().Underlying().(*types.Pointer)
		if !ok || !tracked(ptr.Elem()) {
			return
		}
		if cell, ok := w.address(v).(*ssa.Alloc); ok && !slices.Contains(all, cell) {
			all = append(all, cell)
		}
	}
	for _, v := range f.fn.FreeVars {
		add(v)
	}
	for _, a := range e.call.Common().Args {
		add(a)
		if c, ok := a.(*ssa.MakeClosure); ok {
			for _, v := range c.Bindings {
				add(v)
			}
		}
	}
	return all
}

// assigns reports whether a function may assign to a variable outside of it, as in defer func() { err = nil }().
func (w *walk) assigns(e *site, f closure) bool {
	return slices.ContainsFunc(w.cells(e, f), func(cell *ssa.Alloc) bool {
		return w.shared[cell] || slices.ContainsFunc(w.writes[cell], func(s *ssa.Store) bool { return s.Parent() != cell.Parent() })
	})
}

// address returns the variable to which an address refers.
func (w *walk) address(v ssa.Value) ssa.Value {
	for range followed {
		v = variable(v)
		param, ok := v.(*ssa.Parameter)
		if !ok {
			return v
		}
		f := w.in.find(param.Parent())
		if f == nil {
			if ptr, ok := param.Type().Underlying().(*types.Pointer); ok && tracked(ptr.Elem()) {
				w.ask(param)
			}
			return v
		}
		if f.passed {
			return v
		}
		v = argument(f.call, param)
	}
	return v
}

// cell returns the variable that an instruction reads, if its value matters.
func (w *walk) cell(in *ssa.UnOp) *ssa.Alloc {
	if in.Op != token.MUL || !tracked(in.Type()) {
		return nil
	}
	cell, _ := w.address(in.X).(*ssa.Alloc)
	return cell
}

// fails returns the state after the call failed, which changes nothing.
func (w *walk) fails(e *site, s state) []state {
	if !e.fails {
		return nil
	}
	w.result(e.call, yes, &s)
	return []state{s}
}

// result notes whether a call returned an error. Its other results become unknown.
func (w *walk) result(in ssa.CallInstruction, failed truth, s *state) {
	var end state
	end.set(^int32(failure(in.Common().Signature().Results())), failed)
	w.returns(in, &end, s)
}

// returns notes the results of a call, from the state in which the callee ended.
func (w *walk) returns(in ssa.CallInstruction, end, s *state) {
	v := in.Value()
	if v == nil {
		return
	}
	if tracked(v.Type()) {
		s.set(w.number(v), end.get(^0))
	}
	for _, r := range referrers(v) {
		if x, ok := r.(*ssa.Extract); ok && tracked(x.Type()) {
			s.set(w.number(x), end.get(^int32(x.Index)))
		}
	}
}

// decides reports whether a call changes something, given its arguments.
func (w *walk) decides(e *site) bool {
	changes, known := w.decided[e]
	if !known {
		v := deciding(e.cond, e.call)
		if e.cond == condSQL || e.cond == condQuery {
			writes := w.judgeStatement(v, w.in)
			changes = writes != no
			w.unsure[e] = writes == unknown && e.cond == condQuery
		} else {
			changes = w.decide(e.cond, v, w.in)
		}
		w.decided[e] = changes
		w.ran[execution{at: e}] = true
	}
	return changes
}

// hoist makes a change in generated code, or in another module's method, one of the call in the code that people
// wrote.
func (w *walk) hoist(e *site, id int32) int32 {
	c := w.places[id]
	if f := w.fileOf(c.pos); f != nil && !f.generated || !w.isSource(w.fn) {
		return id
	}
	at := w.newChange(w.fn, e.call, c.Effect)
	at.Kind = c.Kind
	at.Permit = c.Permit
	c.hoisted = true
	return at.id
}
