package gocode

import (
	"cmp"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// value returns what is known of a value.
func (w *walk) value(v ssa.Value, s *state) truth {
	switch x := v.(type) {
	case *ssa.Const:
		return truthOf(constantOf(x, constant.Bool) != nil && constant.BoolVal(x.Value))
	case *ssa.MakeInterface:
		return yes
	case *ssa.MakeSlice:
		return cmp.Or(s.get(w.numbers[v]), no)
	case *ssa.ChangeInterface:
		return w.value(x.X, s)
	case *ssa.UnOp:
		if x.Op == token.NOT {
			return -w.value(x.X, s)
		}
		if g, ok := x.X.(*ssa.Global); ok && isError(x.Type()) && w.isSentinel(g) {
			return yes
		}
	case *ssa.BinOp:
		if of, full := tests(x); of != nil {
			if is := w.value(of, s); is == yes || is == no && isError(of.Type()) {
				return truthOf(is == full)
			}
		}
	}
	return s.get(w.numbers[v])
}

// constantOf returns a value if it is a constant of a kind, or nil.
func constantOf(v ssa.Value, kind constant.Kind) constant.Value {
	if c, ok := v.(*ssa.Const); ok && c.Value != nil && c.Value.Kind() == kind {
		return c.Value
	}
	return nil
}

// tests returns the error or the list of errors whose presence a condition tests, and the condition's truth if
// there is an error.
func tests(cond *ssa.BinOp) (of ssa.Value, full truth) {
	x := cond.X
	y := cond.Y
	if _, ok := x.(*ssa.Const); ok {
		x, y = y, x
	}
	c, ok := y.(*ssa.Const)
	if !ok {
		return nil, unknown
	}
	if c.IsNil() && isFailure(x.Type()) {
		return x, truthOf(cond.Op == token.NEQ)
	}
	if call, ok := x.(*ssa.Call); ok && call.Call.Value.Name() == "len" && isFailure(call.Call.Args[0].Type()) && c.Value != nil {
		compare := func(n int64) bool { return constant.Compare(constant.MakeInt64(n), cond.Op, c.Value) }
		if compare(0) != compare(1) {
			return call.Call.Args[0], truthOf(compare(1))
		}
	}
	return nil, unknown
}

// assume notes that a condition is true or false. It returns false if that is impossible.
func (w *walk) assume(cond ssa.Value, is truth, s *state) bool {
	if known := w.value(cond, s); known != unknown {
		return known == is
	}
	s.set(w.number(cond), is)
	switch v := cond.(type) {
	case *ssa.UnOp:
		return v.Op != token.NOT || w.assume(v.X, -is, s)
	case *ssa.BinOp:
		if of, full := tests(v); of != nil && (isError(of.Type()) || is != full) { // a list can contain nil
			s.set(w.number(of), truthOf(is == full))
		}
	case *ssa.Call:
		return is == no || w.assumeKind(v, s)
	}
	return true
}

// exists matches the names of errors that say that something was recorded before.
var exists = regexp.MustCompile(`(?i)duplicate|exist|already|conflict`)

// assumeKind notes that a call such as errors.Is(err, target) or os.IsNotExist(err) returned true.
func (w *walk) assumeKind(call *ssa.Call, s *state) bool {
	fn := call.Call.StaticCallee()
	if fn == nil || len(fn.Blocks) > 0 || len(call.Call.Args) == 0 || !isError(call.Call.Args[0].Type()) {
		return true
	}
	if w.value(call.Call.Args[0], s) == no {
		return false
	}
	s.set(w.number(call.Call.Args[0]), yes)
	said := fn.Name()
	if len(call.Call.Args) > 1 {
		said = call.Call.Args[1].String()
	}
	if s.refused != nil && exists.MatchString(said) && !strings.Contains(said, "NotExist") {
		w.recorded(s.refused, s)
		s.refused = nil
	}
	return true
}

// begins returns whether a loop whose bounds are constants runs at all.
func begins(cond ssa.Value, b, from *ssa.BasicBlock) truth {
	test, ok := cond.(*ssa.BinOp)
	if !ok || from == nil {
		return unknown
	}
	number := func(v ssa.Value) constant.Value {
		if phi, ok := v.(*ssa.Phi); ok && phi.Block() == b {
			v = phi.Edges[slices.Index(b.Preds, from)]
		}
		return constantOf(v, constant.Int)
	}
	integer := func(v ssa.Value) constant.Value {
		if sum, ok := v.(*ssa.BinOp); ok && sum.Op == token.ADD {
			x := number(sum.X)
			y := number(sum.Y)
			if x != nil && y != nil {
				return constant.BinaryOp(x, token.ADD, y)
			}
		}
		return number(v)
	}
	x := integer(test.X)
	y := integer(test.Y)
	if x == nil || y == nil {
		return unknown
	}
	return truthOf(constant.Compare(x, test.Op, y))
}

// derive returns whether the result of another module's function is an error, given its arguments: errors.New always
// is, and errors.Join and append are if one of their arguments is.
func (w *walk) derive(in ssa.CallInstruction, s *state) truth {
	common := in.Common()
	at := failure(common.Signature().Results())
	if fn := common.StaticCallee(); fn != nil {
		f := object(fn)
		if at < 0 || len(fn.Blocks) > 0 || f == nil || f.Pkg() == nil {
			return unknown
		}
		makes := f.Name() == "Errorf" || f.Name() == "Error" || strings.HasPrefix(f.Name(), "New")
		if pkg := f.Pkg().Path(); makes && (pkg == "fmt" || strings.HasSuffix(pkg, "errors") || strings.HasSuffix(pkg, "/status") || strings.HasSuffix(pkg, "/connect")) {
			return yes
		}
	} else if common.Value.Name() != "append" {
		return unknown
	}
	var given []truth
	for _, a := range common.Args {
		items := elements(a)
		if items == nil {
			items = []ssa.Value{a}
		}
		for _, item := range items {
			if isFailure(item.Type()) {
				given = append(given, w.value(item, s))
			}
		}
	}
	if len(given) == 0 {
		return unknown
	}
	return slices.Max(given)
}

// responses are the types through which services answer requests, with the beginning of their package.
var responses = map[string]string{
	"ResponseWriter": "net/http", "Context": "github.com/gin-gonic/gin", "Ctx": "github.com/gofiber/fiber",
	"RequestCtx": "github.com/valyala/fasthttp", "Response": "github.com/emicklei/go-restful",
}

func isResponse(t types.Type) bool {
	if ptr, ok := t.(*types.Pointer); ok {
		t = ptr.Elem()
	}
	n, ok := t.(*types.Named)
	if !ok || n.Obj().Pkg() == nil || responses[n.Obj().Name()] == "" {
		return false
	}
	pkg := n.Obj().Pkg().Path()
	return strings.HasPrefix(pkg, responses[n.Obj().Name()]) || n.Obj().Name() == "Context" && strings.HasPrefix(pkg, "github.com/labstack/echo")
}

// answersError reports whether a call sends an error as the response: it passes a response and a status from 400, or a
// response and an error.
func (w *walk) answersError(call ssa.CallInstruction, s *state) bool {
	args := arguments(call)
	if !slices.ContainsFunc(args, func(a ssa.Value) bool { return isResponse(a.Type()) }) {
		return false
	}
	if fn := call.Common().StaticCallee(); fn != nil && (fn.String() == "net/http.Error" || fn.String() == "net/http.NotFound") {
		return true
	}
	return slices.ContainsFunc(args, func(a ssa.Value) bool {
		if c, ok := a.(*ssa.Const); ok && constantOf(c, constant.Int) != nil {
			return 400 <= c.Int64() && c.Int64() < 600
		}
		return isError(a.Type()) && w.value(a, s) == yes
	})
}

// exits reports whether a call may end the program with status 0.
func (p *program) exits(call ssa.CallInstruction, in *frame) bool {
	f := staticObject(call)
	return f != nil && fullName(f) == "os.Exit" && slices.ContainsFunc(p.origins(call.Common().Args[0], in), func(o origin) bool {
		if param, ok := o.value.(*ssa.Parameter); ok {
			p.ask(param)
		}
		status := constantOf(o.value, constant.Int)
		return status == nil || constant.Sign(status) == 0
	})
}
