package gocode

import (
	"go/constant"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// kinds returns the kinds of the entries that a call records: a field Kind, a parameter whose name says so, or else
// the first constant that looks like a kind.
func (p *program) kinds(s *site, in *frame) []text {
	if s.record.kind != nil {
		return p.texts(s.record.kind, in)
	}
	common := s.call.Common()
	args := common.Args
	params := common.Signature().Params()
	if !common.IsInvoke() && common.Signature().Recv() != nil {
		args = args[1:]
	}
	for i, a := range args {
		if hasKind(a.Type()) {
			return p.field(a, in, "Kind")
		}
		if i < params.Len() && isString(a.Type()) && slices.Contains([]string{"kind", "event", "eventtype", "eventkind", "action", "typ", "op"}, strings.ToLower(params.At(i).Name())) {
			return p.texts(a, in)
		}
	}
	for _, a := range args {
		if !isString(a.Type()) {
			continue
		}
		if all := p.texts(a, in); len(all) == 1 && strings.Contains(all[0].value, ".") && !strings.ContainsAny(all[0].value, " /%:") && strings.ToLower(all[0].value) == all[0].value {
			return all
		}
	}
	return nil
}

// hasKind reports whether a type is an event, an action, or a list of them.
func hasKind(t types.Type) bool {
	for {
		switch u := t.Underlying().(type) {
		case *types.Pointer:
			t = u.Elem()
		case *types.Slice:
			t = u.Elem()
		case *types.Struct:
			return slices.ContainsFunc(slices.Collect(u.Fields()), func(f *types.Var) bool { return f.Name() == "Kind" && isString(f.Type()) })
		default:
			return false
		}
	}
}

// slogBridge makes events of log messages that have a kind.
const slogBridge = "github.com/exonode/exonode/bridge/slogbridge"

// loggedKind returns the kind of the event that a call of log/slog records by way of the bridge, or nil.
func (p *program) loggedKind(call ssa.CallInstruction) ssa.Value {
	callee := call.Common().StaticCallee()
	args := call.Common().Args
	if !p.bridged || callee == nil || callee.Pkg == nil || callee.Pkg.Pkg.Path() != "log/slog" || len(args) == 0 {
		return nil
	}
	items := elements(args[len(args)-1])
	for i, item := range items {
		if made, ok := item.(*ssa.MakeInterface); ok {
			item = made.X
		}
		if attr, ok := item.(*ssa.Call); ok && len(attr.Call.Args) == 2 && isKindKey(attr.Call.Args[0]) { // slog.String
			return attr.Call.Args[1]
		}
		if isKindKey(item) && i+1 < len(items) {
			return items[i+1]
		}
	}
	return nil
}

func isKindKey(v ssa.Value) bool {
	c := constantOf(v, constant.String)
	return c != nil && constant.StringVal(c) == "event_kind"
}
