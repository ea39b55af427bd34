package gocode

import (
	"go/constant"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// origin is where a value comes from: a constant, a parameter, a call of another module's function, or
// something that isn't followed further.
type origin struct {
	value ssa.Value
	in    *frame
}

// frame is a call in which a value is examined, so that parameters are the call's arguments.
type frame struct {
	call   ssa.CallInstruction
	callee *ssa.Function
	up     *frame // in which the call is made
	home   *frame // in which the closure was made, if that isn't above
	passed bool   // another module's function runs it, so its arguments are unknown
}

// frame returns the same pointer for the same call.
func (p *program) frame(f frame) *frame {
	known := p.frames[f]
	if known == nil {
		known = &f
		p.frames[f] = known
	}
	return known
}

// find returns the nearest frame of a function, or nil.
func (f *frame) find(fn *ssa.Function) *frame {
	for ; f != nil; f = f.up {
		if f.callee == fn {
			return f
		}
		if found := f.home.find(fn); found != nil {
			return found
		}
	}
	return nil
}

// followed limits how many steps a value is followed.
const followed = 40

// origins follows a value backwards, through variables, results of the module's functions and closures.
func (p *program) origins(v ssa.Value, in *frame) []origin {
	var found []origin
	seen := map[origin]bool{}
	steps := 0
	var follow func(v ssa.Value, in *frame)
	follow = func(v ssa.Value, in *frame) {
		if v == nil {
			return
		}
		steps++
		before := steps
		o := origin{v, in}
		if seen[o] {
			return
		}
		seen[o] = true
		if steps > followed {
			found = append(found, o)
			return
		}
		switch v := v.(type) {
		case *ssa.Phi, *ssa.ChangeType, *ssa.Convert, *ssa.MakeInterface, *ssa.ChangeInterface, *ssa.TypeAssert:
			for _, x := range v.(ssa.Instruction).Operands(nil) {
				follow(*x, in)
			}
		case *ssa.Extract:
			if call, ok := v.Tuple.(*ssa.Call); ok && !p.results(call, v.Index, in, follow) {
				follow(call, in)
			}
		case *ssa.Call:
			p.results(v, 0, in, follow)
		case *ssa.FreeVar:
			follow(bound(v), in)
		case *ssa.Parameter:
			if f := in.find(v.Parent()); f != nil && !f.passed {
				follow(argument(f.call, v), f.up)
			}
		case *ssa.UnOp:
			if at, ok := place(v.X).(ssa.Value); ok && v.Op == token.MUL {
				values, all := p.stored(at)
				for _, s := range values {
					follow(s, in)
				}
				if !all {
					before = steps
				}
			}
		}
		if steps == before { // nothing further
			found = append(found, o)
		}
	}
	follow(v, in)
	return found
}

// results follows the results of the module's functions. It returns false if there are none to follow.
func (p *program) results(call *ssa.Call, index int, in *frame, follow func(ssa.Value, *frame)) bool {
	callee := call.Call.StaticCallee()
	if callee == nil || len(callee.Blocks) == 0 || in.depth() > 3 {
		return false
	}
	inner := p.frame(frame{call: call, callee: callee, up: in})
	for _, b := range callee.Blocks {
		if ret, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Return); ok && index < len(ret.Results) {
			follow(ret.Results[index], inner)
		}
	}
	return true
}

func (f *frame) depth() int {
	if f == nil {
		return 0
	}
	return 1 + f.up.depth()
}

// argument returns what a call passes for a parameter of the function that it runs, or nil.
func argument(call ssa.CallInstruction, param *ssa.Parameter) ssa.Value {
	args := arguments(call)
	params := param.Parent().Params
	if i := slices.Index(params, param) + len(args) - len(params); 0 <= i && i < len(args) { // ServeHTTP has one more than its function
		return args[i]
	}
	return nil
}

// bound returns the variable of the enclosing function that a closure uses, or nil.
func bound(v *ssa.FreeVar) ssa.Value {
	fn := v.Parent()
	if fn.Parent() == nil {
		return nil
	}
	for in := range instructions(fn.Parent()) {
		if c, ok := in.(*ssa.MakeClosure); ok && c.Fn == fn {
			return c.Bindings[slices.Index(fn.FreeVars, v)]
		}
	}
	return nil
}

// variable returns the allocated or global variable that an address refers to, also from within closures.
func variable(addr ssa.Value) ssa.Value {
	for {
		free, ok := addr.(*ssa.FreeVar)
		if !ok {
			return addr
		}
		addr = bound(free)
		if addr == nil {
			return free
		}
	}
}

// stores returns the values that instructions write to an address.
func stores(all iter.Seq[ssa.Instruction], addr ssa.Value) []ssa.Value {
	var values []ssa.Value
	for in := range all {
		if s, ok := in.(*ssa.Store); ok && s.Addr == addr {
			values = append(values, s.Val)
		}
	}
	return values
}

func referrers(v ssa.Value) []ssa.Instruction {
	if refs := v.Referrers(); refs != nil {
		return *refs
	}
	return nil
}

// text is what is known of a string.
type text struct {
	value string // the text, or its beginning
	whole bool   // it is complete
	given bool   // the caller decides
	in    *frame // where it is
}

// texts returns the possible values of a string. An unknown one has an empty beginning.
func (p *program) texts(v ssa.Value, in *frame) []text {
	if all := p.beginnings(v, in, 0); len(all) > 0 {
		return all
	}
	return []text{{}}
}

func (p *program) beginnings(v ssa.Value, in *frame, depth int) []text {
	if depth > 5 { // such as a text that grows in a loop
		return nil
	}
	var all []text
	for _, o := range p.origins(v, in) {
		t := text{in: o.in}
		first := ssa.Value(nil)
		switch v := o.value.(type) {
		case *ssa.Const:
			t.whole = true
			if constantOf(v, constant.String) != nil {
				t.value = constant.StringVal(v.Value)
			}
		case *ssa.Parameter:
			p.ask(v)
			t.given = true
		case *ssa.BinOp:
			first = v.X
		case *ssa.Call: // such as fmt.Sprintf
			if name := callName(v); (strings.HasPrefix(name, "fmt.") || strings.HasPrefix(name, "strings.")) && len(v.Call.Args) > 0 && isString(v.Call.Args[0].Type()) {
				first = v.Call.Args[0]
			}
		}
		if first == nil {
			all = append(all, t)
			continue
		}
		for _, t := range p.beginnings(first, o.in, depth+1) {
			t.value, _, _ = strings.Cut(t.value, "%")
			t.whole = false
			all = append(all, t)
		}
	}
	return all
}

func isString(t types.Type) bool {
	b, ok := t.Underlying().(*types.Basic)
	return ok && b.Info()&types.IsString != 0
}

// elements returns the values in a slice that is written where it is used, such as variadic arguments.
func elements(v ssa.Value) []ssa.Value {
	slice, ok := v.(*ssa.Slice)
	if !ok {
		return nil
	}
	var all []ssa.Value
	for _, r := range referrers(slice.X) {
		at, ok := r.(*ssa.IndexAddr)
		if !ok {
			continue
		}
		if values := stores(slices.Values(referrers(at)), at); len(values) > 0 {
			all = append(all, values...)
		} else {
			all = append(all, at) // a struct that is filled in place
		}
	}
	return all
}

// field returns the texts assigned to a field of a struct, given its value or address.
func (p *program) field(v ssa.Value, in *frame, name string) []text {
	var all []text
	for _, o := range p.structs(v, in) {
		if param, ok := o.value.(*ssa.Parameter); ok {
			p.ask(param)
			all = append(all, text{given: true})
		}
		for _, r := range referrers(o.value) {
			at, ok := r.(*ssa.FieldAddr)
			if !ok || fieldName(at) != name {
				continue
			}
			for _, value := range stores(slices.Values(referrers(at)), at) {
				all = append(all, p.texts(value, o.in)...)
			}
		}
	}
	return all
}

// structs returns the variables from which a struct may come.
func (p *program) structs(v ssa.Value, in *frame) []origin {
	var all []origin
	for _, item := range elements(v) {
		all = append(all, p.structs(item, in)...)
	}
	if all != nil {
		return all
	}
	for _, o := range p.origins(v, in) {
		if load, ok := o.value.(*ssa.UnOp); ok && load.Op == token.MUL {
			o.value = variable(load.X)
		}
		all = append(all, o)
	}
	return all
}

func fieldName(at *ssa.FieldAddr) string {
	ptr, _ := at.X.Type().Underlying().(*types.Pointer)
	if s, ok := ptr.Elem().Underlying().(*types.Struct); ok {
		return s.Field(at.Field).Name()
	}
	return ""
}
