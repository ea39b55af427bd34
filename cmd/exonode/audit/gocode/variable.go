package gocode

import (
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// variables says who writes each variable. Its keys are those of place.
type variables struct {
	writes map[any][]*ssa.Store
	// shared variables have an address that is passed on, so they can hold more than their writes show.
	shared map[any]bool
	// volatile variables can change where a walk doesn't see it, such as the one in rows.Scan(&found).
	volatile map[any]bool
	callsOf  map[*ssa.Function][]ssa.CallInstruction // which assign a function's parameters
}

// place identifies the memory at an address: a variable, a field of all structs of a type, or else nil.
func place(addr ssa.Value) any {
	switch at := variable(addr).(type) {
	case *ssa.Alloc, *ssa.Global:
		return at
	case *ssa.FieldAddr:
		if f := fieldOf(at.X.Type(), at.Field); f != nil {
			return f
		}
	}
	return nil
}

// fieldOf returns a field of a struct or of a pointer's target. It returns nil for a type parameter.
func fieldOf(t types.Type, index int) *types.Var {
	if ptr, ok := t.Underlying().(*types.Pointer); ok {
		t = ptr.Elem()
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		return s.Field(index).Origin()
	}
	return nil
}

// findVariables examines each use of an address.
func (p *program) findVariables() {
	p.variables = variables{map[any][]*ssa.Store{}, map[any]bool{}, map[any]bool{}, map[*ssa.Function][]ssa.CallInstruction{}}
	for _, fn := range p.fns {
		for in := range instructions(fn) {
			if call, ok := in.(ssa.CallInstruction); ok {
				for _, callee := range p.callees(call) {
					p.callsOf[callee] = append(p.callsOf[callee], call)
				}
			}
			for _, operand := range in.Operands(nil) {
				if at := place(*operand); at != nil {
					p.noteAccess(in, *operand, at)
				}
			}
		}
	}
}

func (p *program) noteAccess(in ssa.Instruction, addr ssa.Value, at any) {
	switch in := in.(type) {
	case *ssa.UnOp, *ssa.FieldAddr, *ssa.IndexAddr, *ssa.MakeClosure, *ssa.DebugRef:
		return
	case *ssa.Store:
		if in.Addr == addr {
			p.writes[at] = append(p.writes[at], in)
			if cell, ok := at.(*ssa.Alloc); ok && !p.runsInPlace(in.Parent(), cell.Parent()) {
				p.volatile[at] = true
			}
			return
		}
	}
	p.shared[at] = true
	p.volatile[at] = p.volatile[at] || !lends(in, addr, 0)
}

// lends reports whether an instruction only reads or writes through a pointer, or calls a function that does so.
func lends(in ssa.Instruction, ptr ssa.Value, depth int) bool {
	switch in := in.(type) {
	case *ssa.UnOp:
		return in.Op == token.MUL
	case *ssa.Store:
		return in.Addr == ptr
	case *ssa.Call, *ssa.Defer:
		call := in.(ssa.CallInstruction).Common()
		fn := call.StaticCallee()
		if fn == nil || len(fn.Blocks) == 0 || depth > 2 {
			return false
		}
		for i, a := range call.Args {
			if a == ptr && slices.ContainsFunc(referrers(fn.Params[i]), func(r ssa.Instruction) bool { return !lends(r, fn.Params[i], depth+1) }) {
				return false
			}
		}
		return true
	}
	return false
}

// runsInPlace reports whether a closure is only called, or passed to calls, by the functions around it up to outer.
// A walk follows those calls.
func (p *program) runsInPlace(fn, outer *ssa.Function) bool {
	for ; fn != outer && fn.Parent() != nil; fn = fn.Parent() {
		for in := range instructions(fn.Parent()) {
			if c, ok := in.(*ssa.MakeClosure); ok && c.Fn == fn && slices.ContainsFunc(referrers(c), func(r ssa.Instruction) bool {
				_, called := r.(ssa.CallInstruction)
				return !called
			}) {
				return false
			}
		}
	}
	return true
}

// stored returns the values that are assigned to a place as a whole, and whether there are no others.
func (p *program) stored(at any) (values []ssa.Value, all bool) {
	for _, s := range p.writes[at] {
		values = append(values, s.Val)
	}
	return values, len(values) > 0 && !p.shared[at]
}

// assigned returns the assignments to a field of a struct, whose type another module declares.
func (p *program) assigned(o origin, pkg, typ, field string) (all []*ssa.Store) {
	if p.types[pkg] == nil || p.types[pkg].Scope().Lookup(typ) == nil {
		return nil
	}
	f, _, _ := types.LookupFieldOrMethod(p.types[pkg].Scope().Lookup(typ).Type(), true, nil, field)
	for _, s := range p.writes[f] {
		if at, ok := s.Addr.(*ssa.FieldAddr); ok && p.mayBe(at.X, o, 0) {
			all = append(all, s)
		}
	}
	return all
}

// mayBe reports whether a value may have an origin, also as the argument of any call of its function.
func (p *program) mayBe(v ssa.Value, o origin, depth int) bool {
	return slices.ContainsFunc(p.origins(v, nil), func(from origin) bool {
		if param, ok := from.value.(*ssa.Parameter); ok && depth < 2 {
			for _, call := range p.callsOf[param.Parent()] {
				if p.mayBe(argument(call, param), o, depth+1) {
					return true
				}
			}
		}
		for a, b := from.in, o.in; a != nil && b != nil; a, b = a.up, b.up {
			if a.call != b.call { // another call of the same helper
				return false
			}
		}
		return from.value == o.value
	})
}

// isSentinel reports whether a global error is never nil, as io.EOF isn't.
func (p *program) isSentinel(g *ssa.Global) bool {
	if p.fileOf(g.Pos()) == nil {
		return true
	}
	return len(p.writes[g]) == 1 && !p.shared[g] && p.writes[g][0].Parent().Synthetic != ""
}
