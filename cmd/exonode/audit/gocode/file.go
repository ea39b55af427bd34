package gocode

import (
	"slices"

	"golang.org/x/tools/go/ssa"
)

// opensElsewhere reports whether a file was opened by another function, for longer than a call. Otherwise, opening it was
// the change.
func opensElsewhere(v ssa.Value) bool {
	if v.Type().String() != "*os.File" {
		return false
	}
	switch v := v.(type) {
	case *ssa.FieldAddr: // an embedded file
		return true
	case *ssa.UnOp:
		if g, ok := v.X.(*ssa.Global); ok {
			return g.Pkg.Pkg.Path() != "os" // such as os.Stdout
		}
		_, ok := v.X.(*ssa.FieldAddr)
		return ok
	}
	return false
}

// temporary reports whether a path, or a file, comes from os.CreateTemp or os.MkdirTemp.
func (p *program) temporary(v ssa.Value, depth int) bool {
	if load, ok := v.(*ssa.UnOp); ok {
		if _, global := load.X.(*ssa.Global); global { // it outlives the function
			return false
		}
	}
	if depth > 6 {
		return false
	}
	return slices.ContainsFunc(p.origins(v, nil), func(o origin) bool {
		var from []ssa.Value
		switch v := o.value.(type) {
		case *ssa.BinOp:
			from = []ssa.Value{v.X}
		case *ssa.Extract:
			from = []ssa.Value{v.Tuple}
		case *ssa.Call:
			fn := v.Call.StaticCallee()
			if fn == nil || object(fn) == nil {
				return false
			}
			if p.known.condition(object(fn)) == condTemp || fn.String() == "os.TempDir" {
				return true
			}
			if args := v.Call.Args; len(fn.Blocks) == 0 && len(args) > 0 {
				from = append(slices.Clone(args), elements(args[len(args)-1])...)
			}
		}
		return slices.ContainsFunc(from, func(v ssa.Value) bool { return p.temporary(v, depth+1) })
	})
}

// isTemporary reports whether a change concerns only a temporary file. Renaming or linking one to another
// name is a change.
func (p *program) isTemporary(call ssa.CallInstruction) bool {
	var paths []ssa.Value
	for _, a := range call.Common().Args {
		if isString(a.Type()) || a.Type().String() == "*os.File" {
			paths = append(paths, a)
		}
	}
	return len(paths) > 0 && p.temporary(paths[min(1, len(paths)-1)], 0)
}

// removesTemporary reports whether a function, or one inside it, removes or renames temporary files, so that none outlives
// it unnoticed.
func (p *program) removesTemporary(fn *ssa.Function) bool {
	for in := range instructions(fn) {
		call, ok := in.(ssa.CallInstruction)
		if ok && slices.Contains([]string{"os.Remove", "os.RemoveAll", "os.Rename"}, callName(call)) && p.temporary(call.Common().Args[0], 0) {
			return true
		}
	}
	return slices.ContainsFunc(fn.AnonFuncs, p.removesTemporary)
}

// feedsLog reports whether a file is passed to a package for logs or profiles.
func (p *program) feedsLog(v ssa.Value, depth int) bool {
	if depth > 5 || isError(v.Type()) {
		return false
	}
	return slices.ContainsFunc(referrers(v), func(r ssa.Instruction) bool {
		if s, ok := r.(*ssa.Store); ok { // to a variable, or a variadic argument
			to := s.Addr
			if at, ok := to.(*ssa.IndexAddr); ok {
				to = at.X
			}
			return s.Val == v && p.feedsLog(to, depth+1)
		}
		if call, ok := r.(ssa.CallInstruction); ok && callName(call) != "io.MultiWriter" {
			return slices.Contains(p.known.Logs, packageOf(staticObject(call)))
		}
		next, ok := r.(ssa.Value)
		return ok && p.feedsLog(next, depth+1)
	})
}
