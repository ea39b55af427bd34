package gocode

import (
	"go/token"
	"go/types"
	"slices"
	"sync"

	"golang.org/x/tools/go/ssa"
)

// flow says where functions and interfaces can go, regardless of paths. It is the check on the walks: a function
// that arrives at a call, but that no walk ran there, has a caller that the walks don't know.
//
// Its nodes are values, places, results, and strings for the elements of all containers of a type.
type flow struct {
	*program
	next map[any][]any
	ends map[any][]arrival
}

// result is a result of a function.
type result struct {
	fn    *ssa.Function
	index int
}

// boxed is the node for all that a context, a sync.Map or a similar container holds.
const boxed = "boxed"

// arrival is where a value may be run.
type arrival struct {
	at   ssa.Instruction // a call, a return, or an assignment to another module's variable
	as   types.Type
	kept bool // code outside the module receives it
}

// handover is a function that is used as a value in one place, and may be run in another.
type handover struct {
	fn   *ssa.Function
	from ssa.Instruction
	arrival
}

// handovers returns them for all functions that matter.
func (p *program) handovers() []handover {
	f := &flow{program: p, next: map[any][]any{}, ends: map[any][]arrival{}}
	for _, fn := range p.fns {
		for in := range instructions(fn) {
			f.add(in)
		}
	}
	var all []handover
	for _, fn := range p.fns {
		for in := range instructions(fn) {
			all = append(all, f.from(in)...)
		}
	}
	return all
}

// from returns the handovers that begin at an instruction.
func (f *flow) from(in ssa.Instruction) (all []handover) {
	follow := func(node any, fn *ssa.Function) {
		if !f.matters[fn] && f.conditionOf(fn) == "" {
			return
		}
		for _, a := range f.arrivals(node) {
			if sig, ok := a.as.Underlying().(*types.Signature); !ok || sig.Params().Len() == fn.Signature.Params().Len() {
				all = append(all, handover{fn, in, a})
			}
		}
	}
	if c, ok := in.(*ssa.MakeClosure); ok {
		follow(c, functionOf(c))
		return all
	}
	for _, operand := range in.Operands(nil) {
		if fn, ok := (*operand).(*ssa.Function); ok {
			follow(mention{fn, in}, fn)
		}
	}
	if made, ok := in.(*ssa.MakeInterface); ok {
		all = append(all, f.methods(made)...)
	}
	return all
}

// methods returns the handovers of the methods of a value that becomes an interface.
func (f *flow) methods(made *ssa.MakeInterface) (all []handover) {
	prog := made.Parent().Prog
	t := made.X.Type()
	if name := typeName(t); name == nil || f.fileOf(name.Pos()) == nil {
		return nil
	}
	arrivals := sync.OnceValue(func() []arrival { return f.arrivals(made) })
	for m := range prog.MethodSets.MethodSet(t).Methods() {
		fn := prog.MethodValue(m)
		if fn == nil || !f.matters[fn] {
			continue
		}
		for _, a := range arrivals() {
			if i, ok := a.as.Underlying().(*types.Interface); ok && types.Implements(t, i) && f.mayCall(a, i, m.Obj()) {
				all = append(all, handover{fn, made, a})
			}
		}
	}
	return all
}

// mayCall reports whether a method may be called where an interface arrives.
func (f *flow) mayCall(a arrival, i *types.Interface, method types.Object) bool {
	call, isCall := a.at.(ssa.CallInstruction)
	switch {
	case !a.kept:
		return isCall && call.Common().IsInvoke() && call.Common().Method.Name() == method.Name()
	case !i.Empty():
		return slices.ContainsFunc(slices.Collect(i.Methods()), func(m *types.Func) bool { return m.Name() == method.Name() })
	case isCall && staticObject(call) != nil:
		to := staticObject(call)
		return method.Exported() && (slices.Contains(f.known.Reflects, packageOf(to)) || !f.standard(to.Pkg()) && !slices.Contains(f.known.Logs, packageOf(to)))
	}
	return method.Exported()
}

// arrivals returns where a node's value may be run.
func (f *flow) arrivals(from any) (all []arrival) {
	seen := map[any]bool{from: true}
	for queue := []any{from}; len(queue) > 0; queue = queue[1:] {
		all = append(all, f.ends[queue[0]]...)
		for _, to := range f.next[queue[0]] {
			if !seen[to] {
				seen[to] = true
				queue = append(queue, to)
			}
		}
	}
	return all
}

// mention is the node for a named function in one instruction.
type mention struct {
	fn *ssa.Function
	in ssa.Instruction
}

func node(v ssa.Value, in ssa.Instruction) any {
	if fn, ok := v.(*ssa.Function); ok {
		return mention{fn, in}
	}
	return v
}

// callable reports whether values of a type can lead to a call.
func callable(t types.Type) bool {
	switch t.Underlying().(type) {
	case *types.Signature, *types.Interface:
		return !isError(t)
	}
	return false
}

// contents returns the node for the elements of a container, and their type, or nil.
func contents(v ssa.Value) (any, types.Type) {
	if s, ok := v.(*ssa.Slice); ok && isVariadic(s.X) {
		v = s.X
	}
	t := v.Type().Underlying()
	kind := "*"
	if ptr, ok := t.(*types.Pointer); ok {
		if array, ok := ptr.Elem().Underlying().(*types.Array); ok {
			t = array
		}
	}
	switch t.(type) {
	case *types.Slice, *types.Array:
		kind = "[]"
	case *types.Map:
		kind = "map "
	case *types.Chan:
		kind = "chan "
	}
	c, ok := t.(interface{ Elem() types.Type })
	if !ok || !callable(c.Elem()) {
		return nil, nil
	} else if isVariadic(v) {
		return v, c.Elem()
	}
	return kind + c.Elem().Underlying().String(), c.Elem()
}

// isVariadic reports whether a value is the array for the last arguments of one call.
func isVariadic(v ssa.Value) bool {
	a, ok := v.(*ssa.Alloc)
	return ok && a.Comment == "varargs"
}

// memoryAt returns the node for the memory at an address.
func memoryAt(addr ssa.Value) any {
	if at := place(addr); at != nil {
		return at
	}
	if element, ok := addr.(*ssa.IndexAddr); ok {
		addr = element.X
	}
	at, _ := contents(addr)
	return at
}

func (f *flow) link(from, to any) {
	if from != nil && to != nil {
		f.next[from] = append(f.next[from], to)
	}
}

// add adds the edges of an instruction.
func (f *flow) add(in ssa.Instruction) {
	move := func(v ssa.Value, to any) {
		if v != nil && callable(v.Type()) {
			f.link(node(v, in), to)
		}
	}
	put := func(v, container ssa.Value) {
		to, _ := contents(container)
		move(v, to)
	}
	switch in := in.(type) {
	case *ssa.Phi, *ssa.ChangeType, *ssa.MakeInterface, *ssa.ChangeInterface, *ssa.TypeAssert:
		for _, x := range in.Operands(nil) {
			move(*x, in)
		}
	case *ssa.MakeClosure: // a method value binds its receiver
		for i, v := range in.Bindings {
			move(v, functionOf(in).FreeVars[i])
		}
	case *ssa.Store:
		if !callable(in.Val.Type()) {
			return
		}
		at := memoryAt(in.Addr)
		move(in.Val, at)
		if declared, ok := at.(interface{ Pos() token.Pos }); ok && declared.Pos().IsValid() && f.fileOf(declared.Pos()) == nil {
			f.ends[node(in.Val, in)] = append(f.ends[node(in.Val, in)], arrival{in, in.Val.Type(), true})
		}
	case *ssa.MapUpdate:
		put(in.Value, in.Map)
	case *ssa.Send:
		put(in.X, in.Chan)
	case *ssa.Select:
		for _, s := range in.States {
			put(s.Send, s.Chan)
			from, _ := contents(s.Chan)
			f.link(from, in)
		}
	case *ssa.Return:
		for i, v := range in.Results {
			if callable(v.Type()) {
				move(v, result{in.Parent(), i})
				f.ends[node(v, in)] = append(f.ends[node(v, in)], arrival{in, v.Type(), false})
			}
		}
	case ssa.CallInstruction:
		f.addCall(in)
	case ssa.Value:
		f.link(f.read(in), in)
	}
}

// read returns the node from which an instruction takes its value, or nil.
func (f *flow) read(v ssa.Value) (from any) {
	switch v := v.(type) {
	case *ssa.Lookup, *ssa.Index, *ssa.Range:
		from, _ = contents(*v.(ssa.Instruction).Operands(nil)[0])
	case *ssa.Next:
		from = v.Iter
	case *ssa.Field:
		if callable(v.Type()) {
			from = fieldOf(v.X.Type(), v.Field)
		}
	case *ssa.UnOp:
		if v.Op == token.ARROW {
			from, _ = contents(v.X)
		} else if callable(v.Type()) {
			from = memoryAt(v.X)
		}
	case *ssa.Extract:
		if _, isCall := v.Tuple.(*ssa.Call); !isCall && callable(v.Type()) {
			from = v.Tuple
		}
	}
	return from
}

func (f *flow) addCall(call ssa.CallInstruction) {
	common := call.Common()
	e := f.sites[call]
	arrive := func(at any, as types.Type, kept bool) { f.ends[at] = append(f.ends[at], arrival{call, as, kept}) }
	if e != nil && e.call != nil && common.StaticCallee() == nil {
		arrive(common.Value, common.Value.Type(), false)
	}
	own := e == nil || e.call == nil || len(e.runs) > 0 // or built in, as append is
	boxes := slices.Contains(f.known.Containers, packageOf(staticObject(call))) || common.IsInvoke() && packageOf(common.Method) == "context"
	for _, a := range common.Args {
		at, t := contents(a)
		if callable(a.Type()) {
			at = node(a, call)
			t = a.Type()
		}
		switch {
		case at == nil:
		case own:
			if _, variadic := at.(*ssa.Alloc); variadic {
				f.link(at, "[]"+t.Underlying().String())
			}
		case boxes && types.IsInterface(t):
			f.link(at, boxed)
		default:
			arrive(at, t, true)
		}
	}
	results := map[int]ssa.Value{}
	if v := call.Value(); v != nil {
		if callable(v.Type()) {
			results[0] = v
		}
		for _, r := range referrers(v) {
			if x, ok := r.(*ssa.Extract); ok && callable(x.Type()) {
				results[x.Index] = x
			}
		}
	}
	for i, v := range results {
		if boxes {
			f.link(boxed, v)
		}
		for _, fn := range f.callees(call) {
			f.link(result{fn, i}, v)
		}
	}
	for _, fn := range f.callees(call) {
		for _, param := range fn.Params {
			if a := argument(call, param); own && a != nil && callable(a.Type()) {
				f.link(node(a, call), param)
			}
		}
	}
}
