package gocode

import (
	"cmp"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// condition says when a call is a change; known.yaml explains each. The name of an effect means always.
type condition string

const (
	condOpen    condition = "open"
	condTemp    condition = "temp"
	condWrite   condition = "write"
	condSQL     condition = "sql"
	condQuery   condition = "query"
	condRequest condition = "request"
	condCommand condition = "command"
	condSignal  condition = "signal"
	condRedis   condition = "redis"
	condStated  condition = "stated" // audit.yaml names it: a change unless a statement only reads
)

// conditions has the effect of each condition, and the type of the argument that decides.
var conditions = map[condition]struct {
	effect  Effect
	decides func(types.Type) bool
}{
	condOpen:    {File, func(t types.Type) bool { return types.Identical(t.Underlying(), types.Typ[types.Int]) }},
	condTemp:    {File, nil},
	condWrite:   {File, func(types.Type) bool { return true }},
	condSQL:     {Database, isString},
	condQuery:   {Database, isString},
	condRequest: {Outside, isCalled("net/http.Request")},
	condCommand: {Process, isCalled("os/exec.Cmd")},
	condSignal:  {Process, func(t types.Type) bool { return strings.HasSuffix(t.String(), ".Signal") }},
	condRedis:   {Database, isString},
	condStated:  {Outside, isString},
}

func (c condition) effect() Effect { return cmp.Or(conditions[c].effect, Effect(c)) }

// isCalled matches a type, and pointers to it.
func isCalled(name string) func(types.Type) bool {
	return func(t types.Type) bool { return strings.TrimPrefix(t.String(), "*") == name }
}

// decide reports whether a call changes something, given the value that decides: a request, flags, a command, a
// signal or a file.
func (p *program) decide(cond condition, v ssa.Value, in *frame) bool {
	switch cond {
	case condStated:
		return v == nil || slices.ContainsFunc(p.statements(v, in), func(text string) bool { return !strings.ContainsAny(text, " \n") || writesSQL(text) })
	case condRedis:
		return slices.ContainsFunc(p.texts(v, in), func(t text) bool { return !slices.Contains(p.known.RedisReads, strings.ToUpper(t.value)) })
	case condRequest, condCommand, condOpen, condSignal, condWrite:
		return slices.ContainsFunc(p.origins(v, in), func(o origin) bool {
			if param, ok := o.value.(*ssa.Parameter); ok {
				p.ask(param)
				return cond != condWrite
			}
			return p.decideOrigin(cond, o)
		})
	}
	return true
}

func (p *program) decideOrigin(cond condition, o origin) bool {
	c, constant := o.value.(*ssa.Const)
	switch cond {
	case condOpen:
		return !constant || c.Int64()&writing != 0
	case condSignal:
		return !constant || c.Value != nil && c.Int64() != 0
	case condWrite:
		return opensElsewhere(o.value)
	case condCommand:
		return !constant && (!p.onlyReads(p.commandLine(o)) || p.redirected(o)) // nil, beside an error
	}
	return !constant && !p.readsOnly(o)
}

// writing are the flags that allow changes.
const writing = int64(os.O_WRONLY | os.O_RDWR | os.O_CREATE | os.O_TRUNC | os.O_APPEND)

// readsOnly reports whether an HTTP request's method is known to change nothing.
func (p *program) readsOnly(o origin) bool {
	for _, s := range p.assigned(o, "net/http", "Request", "Method") {
		if slices.ContainsFunc(p.texts(s.Val, o.in), isWritingMethod) {
			return false
		}
	}
	var methods []text
	switch v := o.value.(type) {
	case *ssa.Alloc: // &http.Request{Method: ...}
		methods = p.field(v, o.in, "Method")
		if len(methods) == 0 {
			return true
		}
	case *ssa.Call: // http.NewRequest, req.WithContext
		for _, a := range v.Call.Args {
			if isString(a.Type()) {
				methods = p.texts(a, o.in)
				break
			}
			if v.Call.Signature().Recv() != nil {
				return !p.decide(condRequest, a, o.in)
			}
		}
	}
	return len(methods) > 0 && !slices.ContainsFunc(methods, isWritingMethod)
}

func isWritingMethod(t text) bool {
	return !slices.Contains([]string{"GET", "HEAD", "OPTIONS", "TRACE", "PROPFIND"}, strings.ToUpper(t.value)) && (t.value != "" || !t.whole)
}

// forwards reports whether a call of RoundTrip is in a transport that passes on its caller's request. The change is the
// caller's.
func (p *program) forwards(call ssa.CallInstruction) bool {
	fn := call.Parent()
	if outermost(fn).Name() != "RoundTrip" && (fn.Parent() == nil || !types.Identical(fn.Signature, call.Common().Signature())) {
		return false
	}
	return !slices.ContainsFunc(p.origins(deciding(condRequest, call), nil), func(o origin) bool {
		made, ok := o.value.(*ssa.Call)
		return ok && strings.HasPrefix(callName(made), "http.NewRequest")
	})
}

// redirected reports whether a command's program or arguments are replaced. Further arguments don't count.
func (p *program) redirected(o origin) bool {
	return len(p.assigned(o, "os/exec", "Cmd", "Path")) > 0 || slices.ContainsFunc(p.assigned(o, "os/exec", "Cmd", "Args"), func(s *ssa.Store) bool {
		call, ok := s.Val.(*ssa.Call)
		if !ok || call.Call.Value.Name() != "append" {
			return true
		}
		old, ok := call.Call.Args[0].(*ssa.UnOp)
		return !ok || place(old.X) != place(s.Addr)
	})
}

// commandLine returns the constant words with which a command begins.
func (p *program) commandLine(o origin) []string {
	call, ok := o.value.(*ssa.Call)
	if !ok || call.Call.StaticCallee() == nil || !strings.HasPrefix(call.Call.StaticCallee().String(), "os/exec.Command") {
		return nil
	}
	var words []string
	for _, a := range append(slices.Clone(call.Call.Args), elements(call.Call.Args[len(call.Call.Args)-1])...) {
		if !isString(a.Type()) {
			continue
		}
		t := p.texts(a, o.in)
		if len(t) != 1 || !t[0].whole {
			break
		}
		words = append(words, t[0].value)
	}
	return words
}

// onlyReads reports whether a command is known to change nothing.
func (p *program) onlyReads(words []string) bool {
	if len(words) == 0 {
		return false
	}
	name := strings.TrimSuffix(words[0][strings.LastIndexAny(words[0], `/\`)+1:], ".exe")
	for _, word := range words[1:] {
		if option, _, _ := strings.Cut(word, "="); slices.Contains(p.known.WritingOptions, name+":"+option) && (name != "go" || words[1] == "env") {
			return false
		}
	}
	if slices.Contains(p.known.Reads, name) {
		return true
	}
	return len(words) > 1 && (slices.Contains(p.known.Reads, name+":"+words[1]) || len(words) == 2 && (words[1] == "--version" || words[1] == "version" || words[1] == "--help"))
}

// deciding returns the argument that decides whether a call changes something, or nil.
func deciding(cond condition, call ssa.CallInstruction) ssa.Value {
	for _, a := range arguments(call) {
		if decides := conditions[cond].decides; decides != nil && decides(a.Type()) {
			return a
		}
	}
	if args := arguments(call); (cond == condSQL || cond == condQuery) && len(args) > 0 {
		return args[0] // a prepared statement
	}
	return nil
}

// arguments returns the receiver and the arguments of a call.
func arguments(call ssa.CallInstruction) []ssa.Value {
	if common := call.Common(); common.IsInvoke() {
		return append([]ssa.Value{common.Value}, common.Args...)
	}
	return call.Common().Args
}
