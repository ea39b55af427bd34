package gocode

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// summary says how a function can end if it is called with certain arguments.
type summary struct {
	fn *ssa.Function
	in *frame // nil if the arguments don't matter

	// outcomes are the ends of the function: facts about results and variables of enclosing functions, and the
	// changes that its callers can still record.
	outcomes []state
	// final are the changes that the function itself tries to record, but doesn't on every path.
	final changes
	// stranded are the changes after which the function only fails, exits or never returns. Only an earlier record
	// counts for them.
	stranded changes
	quits    bool // it can end the program with status 0
	// starts are functions that run on their own: in goroutines, or registered to answer requests.
	starts map[*summary]bool
	calls  map[*summary]bool // functions that run as part of this one

	made    map[int32]step          // what the function changes, itself or in others
	covered map[int32][]*recordCall // what it records
	refused map[int32]*recordCall   // what stays although a record failed
	tried   []*site                 // calls that should record
	ran     map[execution]bool
	unsure  map[*site]bool // queries whose statements aren't known

	round    int  // the last pass that computed it
	busy     bool // it is being computed
	operates bool // it records changes of its own
	dispatch bool // most of what it does records itself, so its own records don't count for the rest
}

// step says how a function makes a change.
type step struct {
	at *site
	by *summary // nil if the site itself makes it
}

// walk follows all paths through one function.
type walk struct {
	*program
	*summary
	recordCalls map[ssa.Instruction]*recordCall
	decided     map[*site]bool
	loose       map[*ssa.Alloc]bool // variables that can change at any time
	operations  map[*site]bool      // calls of functions that record what they change
	ends        []state
	intended    changes           // the function tries to record them itself
	undone      changes           // made after a record failed
	left        changes           // the next value of stranded
	parts       map[int32]changes // for what stands for the changes of a call
	rounds      changes           // made in loops
	again       changes           // made again after their record failed
	steps       int
	succeeded   bool
}

// maxSteps limits the blocks visited with all facts, as the number of paths can explode.
const maxSteps = 3000

// maxContexts limits the calls for which a function is examined anew.
const maxContexts = 200

type summaryKey struct {
	fn    *ssa.Function
	frame *frame
	start string
}

// summarise returns the summary of a function. In a recursion, it is that of the previous pass.
func (p *program) summarise(fn *ssa.Function, in *frame, start []fact) *summary {
	key := summaryKey{fn, in, string(appendFacts(nil, start))}
	s := p.summaries[key]
	if s == nil && p.contexts[fn] > maxContexts && (in != nil || start != nil) {
		return p.summarise(fn, nil, nil)
	}
	if s == nil {
		p.contexts[fn]++
		s = &summary{fn: fn, in: in}
		p.summaries[key] = s
	}
	if s.round == p.pass || 0 < s.round && s.round <= p.settled {
		p.recursive = p.recursive || s.busy
		return s
	}
	s.round = p.pass
	s.busy = true
	outer := p.now
	for again := true; again; {
		dispatch := s.dispatch
		s.made = map[int32]step{}
		s.covered = map[int32][]*recordCall{}
		s.refused = map[int32]*recordCall{}
		s.starts = map[*summary]bool{}
		s.calls = map[*summary]bool{}
		s.tried = nil
		s.final = nil
		s.ran = map[execution]bool{}
		s.unsure = map[*site]bool{}
		w := &walk{program: p, summary: s, parts: map[int32]changes{}, recordCalls: map[ssa.Instruction]*recordCall{}, decided: map[*site]bool{}, loose: map[*ssa.Alloc]bool{}, operations: map[*site]bool{}}
		p.now = w
		w.explore(state{facts: start})
		again = s.dispatch != dispatch
	}
	p.now = outer
	s.busy = false
	return s
}

// explore follows the paths.
func (w *walk) explore(start state) {
	type point struct {
		block, from *ssa.BasicBlock
		state
	}
	type visit struct {
		block *ssa.BasicBlock
		state string
	}
	seen := map[visit]changes{}
	queue := []point{{block: w.fn.Blocks[0], state: start}}
	for len(queue) > 0 && w.ctx.Err() == nil {
		at := queue[len(queue)-1]
		queue = queue[:len(queue)-1]
		w.enter(at.block, at.from, &at.state)
		key := visit{at.block, at.key()}
		before, visited := seen[key]
		pending, more := before.union(at.pending)
		if visited && !more {
			w.rounds, _ = w.rounds.union(pending)
			continue
		}
		seen[key] = pending
		at.pending = pending
		w.steps++
		w.block(at.block, at.from, at.state, func(to *ssa.BasicBlock, s state) { queue = append(queue, point{to, at.block, s}) })
	}
	w.finish()
}

// enter notes the values of the block's phis, and forgets what no longer matters.
func (w *walk) enter(b, from *ssa.BasicBlock, s *state) {
	old := *s
	for _, in := range b.Instrs {
		phi, ok := in.(*ssa.Phi)
		if !ok {
			break
		}
		if tracked(phi.Type()) {
			s.set(w.number(phi), w.value(phi.Edges[slices.Index(b.Preds, from)], &old))
		}
	}
	if w.steps > maxSteps {
		s.facts = nil
	}
	s.facts = slices.DeleteFunc(slices.Clone(s.facts), func(f fact) bool { return !w.used(w.values[f.of], b) })
}

// block executes a block.
func (w *walk) block(b, from *ssa.BasicBlock, start state, push func(*ssa.BasicBlock, state)) {
	states := []state{start}
	each := func(do func(state) []state) { states = branch(states, do) }
	every := func(do func(*state)) {
		for i := range states {
			do(&states[i])
		}
	}
	for _, in := range b.Instrs {
		switch in := in.(type) {
		case *ssa.Phi, *ssa.DebugRef:
		case *ssa.Extract:
			if _, ok := in.Tuple.(*ssa.Call); !ok {
				w.forget(in, states)
			}
		case *ssa.If:
			first := begins(in.Cond, b, from)
			for _, s := range states {
				for i, is := range []truth{yes, no} {
					if next := s; first != -is && w.assume(in.Cond, is, &next) {
						push(b.Succs[i], next)
					}
				}
			}
		case *ssa.Jump:
			for _, s := range states {
				push(b.Succs[0], s)
			}
		case *ssa.Return:
			for _, s := range states {
				w.leave(in, s)
			}
		case *ssa.Call:
			each(func(s state) []state { return w.call(in, s) })
		case *ssa.Go:
			if w.joined(in) {
				each(func(s state) []state { return w.call(in, s) })
			} else {
				each(func(s state) []state { w.start(w.sites[in], &s); return []state{s} })
			}
		case *ssa.Defer:
			every(func(s *state) {
				if !slices.Contains(s.defers, in) { // one in a loop counts once
					s.defers = append(slices.Clone(s.defers), in)
				}
			})
		case *ssa.RunDefers:
			each(w.runDefers)
		case *ssa.Panic:
			for _, s := range states {
				if w.swallows(in, s.defers) {
					for _, s := range w.runDefers(s) {
						push(w.fn.Recover, s)
					}
				}
			}
		case *ssa.UnOp:
			if load := w.cell(in); load != nil {
				each(func(s state) []state { return w.load(in, load, s) })
				continue
			}
			w.forget(in, states)
		case *ssa.Alloc:
			if t := in.Type().(*types.Pointer).Elem(); tracked(t) {
				every(func(s *state) { s.set(w.number(in), no) })
			}
		case *ssa.Store:
			every(func(s *state) { w.store(in, s) })
		case *ssa.Send:
			every(func(s *state) { s.failed = s.failed || isFailure(in.X.Type()) && w.value(in.X, s) == yes })
		default:
			if e := w.sites[in]; e != nil {
				every(func(s *state) { w.change(e.change.id, step{at: e}, s) })
			}
			if v, ok := in.(ssa.Value); ok {
				w.forget(v, states)
			}
		}
	}
}

// runDefers executes the deferred calls.
func (w *walk) runDefers(s state) []state {
	defers := s.defers
	s.defers = nil
	all := []state{s}
	for _, d := range slices.Backward(defers) {
		all = branch(all, func(s state) []state { return w.call(d, s) })
	}
	return all
}

// swallows reports whether the function succeeds despite a panic.
// A call such as os.Exit is followed by a panic at its own position, from which nothing recovers.
func (w *walk) swallows(at *ssa.Panic, defers []*ssa.Defer) bool {
	exits := slices.ContainsFunc(at.Block().Instrs, func(in ssa.Instruction) bool { return in != at && in.Pos() == at.Pos() })
	return !exits && at.Pos().IsValid() && w.fn.Recover != nil && failure(w.fn.Signature.Results()) >= 0 && recovers(defers)
}

// recovers reports whether a deferred function recovers from a panic, and neither makes it an error nor panics again.
func recovers(defers []*ssa.Defer) bool {
	return slices.ContainsFunc(defers, func(d *ssa.Defer) (recovers bool) {
		fn := d.Call.StaticCallee()
		if fn == nil {
			return false
		}
		for in := range instructions(fn) {
			switch in := in.(type) {
			case *ssa.Call:
				recovers = recovers || isBuiltin(in.Call.Value) && in.Call.Value.Name() == "recover"
			case *ssa.Store:
				if _, constant := in.Val.(*ssa.Const); !constant && isFailure(in.Val.Type()) {
					return false
				}
			case *ssa.Panic:
				return false
			}
		}
		return recovers
	})
}

// forget notes that a value is computed anew.
func (w *walk) forget(v ssa.Value, states []state) {
	if n, ok := w.numbers[v]; ok {
		for i := range states {
			states[i].set(n, unknown)
		}
	}
}

// load reads a variable. If nothing is known of it, both is possible.
func (w *walk) load(in *ssa.UnOp, cell *ssa.Alloc, s state) []state {
	is := s.get(w.number(cell))
	if w.volatile[cell] && (is == no || !isFailure(in.Type())) { // an error stays one
		is = unknown
	}
	if is != unknown && !w.loose[cell] {
		s.set(w.number(in), is)
		return []state{s}
	}
	other := s
	for _, n := range []int32{w.number(cell), w.number(in)} {
		s.set(n, yes)
		other.set(n, no)
	}
	return []state{s, other}
}

func (w *walk) store(in *ssa.Store, s *state) {
	if c, ok := in.Val.(*ssa.MakeClosure); ok {
		if _, local := in.Addr.(*ssa.Alloc); !local {
			w.escape(c, s)
		}
	}
	if site := w.sites[in]; site != nil {
		w.change(site.change.id, step{at: site}, s)
	}
	if !tracked(in.Val.Type()) {
		return
	}
	is := w.value(in.Val, s)
	switch at := w.address(in.Addr).(type) {
	case *ssa.Alloc:
		if w.loose[at] {
			is = unknown
		}
		s.set(w.number(at), is)
	case *ssa.IndexAddr: // an element of a list of errors
		if is == yes && isFailure(at.X.Type()) {
			s.set(w.number(at.X), yes)
			if load, ok := at.X.(*ssa.UnOp); ok && w.cell(load) != nil {
				s.set(w.number(w.cell(load)), yes)
			}
		}
	case *ssa.FieldAddr: // others can see it there
		s.failed = s.failed || is == yes && isFailure(in.Val.Type())
	}
}

// leave handles a return.
func (w *walk) leave(ret *ssa.Return, s state) {
	end := state{record: s.record, permit: s.permit, refused: s.refused, failed: s.failed}
	for _, f := range s.facts {
		if cell, ok := w.values[f.of].(*ssa.Alloc); ok && cell.Parent() != w.fn {
			end.set(f.of, f.is)
		}
	}
	for i, v := range ret.Results {
		if tracked(v.Type()) {
			end.set(^int32(i), w.value(v, &s))
		}
	}
	at := failure(w.fn.Signature.Results())
	failed := no
	if at >= 0 {
		failed = end.get(^int32(at))
	}
	if failed != no {
		bad := end
		bad.record = nil
		bad.permit = nil
		bad.set(^int32(at), yes)
		w.ends = append(w.ends, bad)
	}
	if failed == yes {
		return
	}
	if failed == unknown {
		end.set(^int32(at), no)
	}
	if !s.failed && (at >= 0 || s.refused == nil || !reportsFailure(ret)) {
		end.pending = s.pending
		if s.loop == movedOn {
			end.pending, _ = end.pending.union(w.again)
		}
		w.succeeded = true
		for _, id := range end.pending {
			if s.refused != nil && w.refused[id] == nil {
				w.refused[id] = s.refused
			}
		}
	}
	w.ends = append(w.ends, end)
}

// reportsFailure reports whether a function without an error result returns false, nil or another number than 0.
func reportsFailure(ret *ssa.Return) bool {
	if len(ret.Results) == 0 {
		return false
	}
	c, ok := ret.Results[len(ret.Results)-1].(*ssa.Const)
	if !ok {
		return false
	}
	if b, ok := c.Type().Underlying().(*types.Basic); ok && b.Info()&types.IsInteger != 0 {
		return c.Value != nil && c.Int64() != 0
	}
	return c.IsNil() || c.Value != nil && c.Value.String() == "false"
}

// finish derives what callers must know.
func (w *walk) finish() {
	if !w.succeeded && len(w.rounds) > 0 { // as in servers: each round is a success
		w.ends = append(w.ends, state{pending: w.rounds})
	}
	others := len(w.tried)
	for id, from := range w.made {
		if slices.ContainsFunc(w.covered[id], func(by *recordCall) bool { return by.forCallers() == nil }) {
			w.operates = true
		} else if from.by == nil {
			others++
		}
	}
	w.dispatch = w.dispatch || len(w.operations) > max(1, others)
	w.operates = w.operates || w.dispatch
	for i := range w.ends {
		o := &w.ends[i]
		o.record = o.record.forCallers()
		o.permit = o.permit.forCallers()
		o.refused = o.refused.forCallers()
		var others changes
		for _, id := range o.pending {
			if _, own := slices.BinarySearch(w.intended, id); own || w.dispatch {
				w.final = w.final.with(id)
			} else {
				others = append(others, id)
			}
		}
		o.pending = others
	}
	w.outcomes = merge(w.ends)
	w.strand()
}

// strand finds the changes that the function makes, but that are neither recorded nor pending at any end.
func (w *walk) strand() {
	settled, _ := w.final.union(w.undone)
	for _, o := range w.outcomes {
		settled, _ = settled.union(o.pending)
	}
	for id := range w.made {
		if _, ok := slices.BinarySearch(settled, id); !ok && len(w.covered[id]) == 0 {
			w.left, _ = w.left.with(id).union(w.parts[id])
		}
	}
	w.stranded = w.left
}
