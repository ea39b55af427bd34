package gocode

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// assignment returns the change if an instruction modifies memory that the team names, or nil.
func (p *program) assignment(fn *ssa.Function, in ssa.Instruction) *change {
	switch in := in.(type) {
	case *ssa.Store:
		return p.memory(fn, in, in.Addr)
	case *ssa.MapUpdate:
		return p.memory(fn, in, in.Map)
	case ssa.CallInstruction:
		if slices.Contains([]string{"delete", "clear", "copy"}, in.Common().Value.Name()) {
			return p.memory(fn, in, in.Common().Args[0])
		}
	}
	return nil
}

// memoryCall does the same for types such as atomic.Int64, sync.Map and list.List.
func (p *program) memoryCall(fn *ssa.Function, call ssa.CallInstruction) *change {
	f := call.Common().StaticCallee()
	if f == nil || f.Pkg == nil || len(call.Common().Args) == 0 {
		return nil
	}
	reads := []string{"Load", "Range", "Len", "Front", "Back", "Lock", "Unlock", "RLock", "RUnlock", "TryLock", "Wait", "Done", "Do", "Get", "Put"}
	if !slices.Contains([]string{"sync", "sync/atomic", "container/list", "container/heap", "container/ring"}, f.Pkg.Pkg.Path()) || slices.Contains(reads, f.Name()) {
		return nil
	}
	v := call.Common().Args[0]
	if made, ok := v.(*ssa.MakeInterface); ok {
		v = made.X
	}
	if held, ok := v.(*ssa.UnOp); ok { // such as a *list.List in a field
		v = held.X
	}
	return p.memory(fn, call, v)
}

// memory returns the change if an address, map or slice belongs to a type that the team names.
func (p *program) memory(fn *ssa.Function, in ssa.Instruction, v ssa.Value) *change {
	if len(p.state) == 0 {
		return nil
	}
	what := p.owner(v)
	if what == "" {
		return nil
	}
	from, to := p.enclosing(in.Pos(), func(n ast.Node) bool {
		switch n.(type) {
		case *ast.AssignStmt, *ast.IncDecStmt, *ast.ExprStmt:
			return true
		}
		return false
	})
	return p.addChange(fn, from, to, what, Memory)
}

// owner returns the named type, and its field, to whose memory an address, a map or a slice belongs, or "". A
// pointer's target doesn't belong to the pointer. A value that the function itself has just created isn't state yet.
func (p *program) owner(v ssa.Value) string {
	field := ""
	for range followed {
		if name := p.stateName(v.Type()); name != "" {
			for _, o := range p.origins(v, nil) {
				if _, created := o.value.(*ssa.Alloc); created {
					return ""
				}
			}
			return name + field
		}
		_, pointer := v.Type().Underlying().(*types.Pointer)
		switch at := v.(type) {
		case *ssa.FieldAddr:
			field = "." + fieldName(at)
			v = at.X
		case *ssa.FreeVar:
			v = bound(at)
			if v == nil {
				return ""
			}
		case *ssa.IndexAddr, *ssa.Slice:
			v = *v.(ssa.Instruction).Operands(nil)[0]
		case *ssa.UnOp, *ssa.Lookup: // what is in a map or a variable
			if pointer {
				return ""
			}
			v = *v.(ssa.Instruction).Operands(nil)[0]
		default:
			return ""
		}
	}
	return ""
}

func (p *program) stateName(t types.Type) string {
	n := typeName(t)
	if n == nil || n.Pkg() == nil {
		return ""
	}
	full := n.Pkg().Path() + "." + n.Name()
	if slices.ContainsFunc(p.state, func(s entry) bool { return s.name == full }) {
		return full[strings.LastIndexByte(full, '/')+1:]
	}
	return ""
}
