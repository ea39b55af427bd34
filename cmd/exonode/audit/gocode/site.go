package gocode

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// site is an instruction that matters: it changes something, records it, or runs functions that may.
type site struct {
	at     ssa.Instruction
	call   ssa.CallInstruction // nil if it is an assignment
	record *recording          // not nil if it is a call that records
	change *change             // what it changes, unless the value that decides says otherwise
	cond   condition
	runs   []*ssa.Function // the module's functions that it may run
	target ssa.Value       // the function that it calls, if that is a value
	passed []ssa.Value     // functions that another module's function runs meanwhile
	later  bool            // that function only keeps them, such as http.HandleFunc
	fails  bool            // it returns an error

	either  *site // the same call as a record, if only some of the functions that it may run are recorders
	opaque  bool  // it may run another module's function that doesn't record
	perhaps bool  // the functions passed may never run, as with sync.Once
}

// change is a place that changes state.
type change struct {
	Change
	id   int32
	pos  token.Pos
	made bool // a function that can run makes it

	unanalysed string // why the walks say nothing about it
	undoes     bool   // it follows a record that failed
	hoisted    bool   // it is in generated code, and reported at a call

	// If callee is set, this stands for all changes that the function makes when one call runs it. So it is known
	// which of a function's calls lack a record.
	callee *ssa.Function
}

// recording says how a call records changes.
type recording struct {
	// permit: it also obtains permission. around: it records only what the function passed to it does.
	permit, around bool
	kind           ssa.Value // if not nil, the entry's kind
}

// scan finds the sites of all functions.
func (p *program) scan() {
	for _, fn := range p.fns {
		for in := range instructions(fn) {
			if call, ok := in.(ssa.CallInstruction); ok && !isBuiltin(call.Common().Value) {
				p.sites[in] = &site{at: in, call: call, fails: failure(call.Common().Signature().Results()) >= 0}
				p.examine(fn, p.sites[in])
			} else if c := p.assignment(fn, in); c != nil {
				p.sites[in] = &site{at: in, change: c}
			}
		}
	}
}

// instructions lists the instructions of a function.
func instructions(fn *ssa.Function) iter.Seq[ssa.Instruction] {
	return func(yield func(ssa.Instruction) bool) {
		for _, b := range fn.Blocks {
			for _, in := range b.Instrs {
				if !yield(in) {
					return
				}
			}
		}
	}
}

func isBuiltin(v ssa.Value) bool {
	_, ok := v.(*ssa.Builtin)
	return ok
}

// examine classifies a call by the function's name, if that is another module's or in audit.yaml.
func (p *program) examine(fn *ssa.Function, s *site) {
	s.record = p.recording(s.call)
	if s.record != nil {
		s.passed = functions(s.call)
		return
	}
	if n := p.declared(s.call); n != nil {
		s.cond = condStated
		s.change = p.newChange(fn, s.call, Outside)
		s.change.Kind = n.kind
		s.change.Permit = n.permit
		s.passed = functions(s.call)
		return
	}
	if name := callName(s.call); name == "(http.Handler).ServeHTTP" || name == "(http.HandlerFunc).ServeHTTP" {
		s.target = arguments(s.call)[0]
		return
	}
	if common := s.call.Common(); !common.IsInvoke() && common.StaticCallee() == nil {
		s.target = common.Value
	}
	foreign := s.call.Common().Method
	for _, f := range p.callees(s.call) {
		if p.isRecorder(f) {
			if s.either == nil {
				s.either = &site{at: s.at, call: s.call, fails: s.fails, record: p.recorder(object(f)), passed: functions(s.call)}
			}
			s.either.record = s.either.record.weaker(p.recorder(object(f)))
			continue
		}
		if len(f.Blocks) > 0 {
			s.runs = append(s.runs, f)
			continue
		}
		s.opaque = true
		if f, ok := f.Object().(*types.Func); ok && (foreign == nil || p.known.condition(f) != "") {
			foreign = f
		}
	}
	if foreign == nil || len(s.runs) > 0 && foreign == s.call.Common().Method {
		return
	}
	s.passed = functions(s.call)
	s.later = p.keeps(foreign, s.call)
	s.perhaps = p.standard(foreign.Pkg()) && foreign.Name() != "Go" && !slices.Contains(p.known.Logs, packageOf(foreign))
	s.cond = p.known.condition(foreign)
	if s.cond == "" {
		s.cond = p.resemblesSQL(foreign, s.call)
	}
	if s.cond == "" {
		s.change = p.memoryCall(fn, s.call)
		return
	}
	if s.cond == condRequest && foreign.Name() == "RoundTrip" && p.forwards(s.call) {
		return
	}
	effect := s.cond.effect()
	if s.cond == condTemp && p.removesTemporary(outermost(fn)) || effect == File && (p.isTemporary(s.call) || s.call.Value() != nil && p.feedsLog(s.call.Value(), 0)) {
		return
	}
	s.change = p.newChange(fn, s.call, effect)
	if s.call.Common().Method == nil {
		s.change.What = shortName(foreign) // also if it is called through a variable
	}
}

// functions returns the functions that a call passes on.
func functions(call ssa.CallInstruction) []ssa.Value {
	var all []ssa.Value
	for _, a := range call.Common().Args {
		if _, ok := a.Type().Underlying().(*types.Signature); ok || isHandler(a.Type()) {
			all = append(all, a)
		}
	}
	return all
}

func isHandler(t types.Type) bool {
	n := typeName(t)
	return n != nil && n.Name() == "Handler" && n.Pkg().Path() == "net/http"
}

// keeps reports whether a function keeps the functions passed to it, such as http.HandleFunc.
func (p *program) keeps(f *types.Func, call ssa.CallInstruction) bool {
	if p.known.Later.include(f) {
		return true
	}
	if f.Name() == "Go" || f.Name() == "TryGo" { // of sync.WaitGroup, errgroup and others
		return !p.joined(call)
	}
	if p.standard(f.Pkg()) {
		return false
	}
	return slices.ContainsFunc(call.Common().Args, takesResponse) || slices.ContainsFunc(p.known.Registers, func(w string) bool {
		rest, ok := strings.CutPrefix(f.Name(), w)
		return ok && (rest == "" || 'A' <= rest[0] && rest[0] <= 'Z')
	})
}

// takesResponse reports whether an argument is a function that answers requests.
func takesResponse(v ssa.Value) bool {
	sig, ok := v.Type().Underlying().(*types.Signature)
	return isHandler(v.Type()) || ok && slices.ContainsFunc(slices.Collect(sig.Params().Variables()), func(v *types.Var) bool { return isResponse(v.Type()) })
}

// failure returns the index of the error among results, or -1.
func failure(results *types.Tuple) int {
	for i := results.Len() - 1; i >= 0; i-- {
		if isFailure(results.At(i).Type()) {
			return i
		}
	}
	return -1
}

var errorType = types.Universe.Lookup("error").Type()

func isError(t types.Type) bool { return types.Identical(t, errorType) }

// names returns the functions that a call names or may run, as in audit.yaml.
func (p *program) names(call ssa.CallInstruction) []*types.Func {
	var all []*types.Func
	if m := call.Common().Method; m != nil {
		all = append(all, m)
	}
	for _, callee := range p.callees(call) {
		if f := object(callee); f != nil {
			all = append(all, f)
		}
	}
	return all
}

// object returns the declaration of a function, or nil.
func object(fn *ssa.Function) *types.Func {
	f, _ := cmp.Or(fn.Origin(), fn).Object().(*types.Func)
	return f
}

// staticObject returns the declaration of the function that a static call runs, or nil.
func staticObject(call ssa.CallInstruction) *types.Func {
	if fn := call.Common().StaticCallee(); fn != nil {
		return object(fn)
	}
	return nil
}

// recording returns how a call records changes, or nil if it doesn't. All functions that it may run must record.
func (p *program) recording(call ssa.CallInstruction) *recording {
	if kind := p.loggedKind(call); kind != nil {
		return &recording{kind: kind}
	}
	if m := call.Common().Method; m != nil && p.recorder(m) != nil {
		return p.recorder(m) // the interface's method is named
	}
	var found *recording
	for _, fn := range p.callees(call) {
		if !p.isRecorder(fn) {
			return nil
		}
		found = p.recorder(object(fn)).weaker(found)
	}
	return found
}

// weaker returns what holds for both ways to record. The other one may be nil.
func (r *recording) weaker(other *recording) *recording {
	if other == nil {
		return r
	}
	return &recording{permit: r.permit && other.permit, around: r.around || other.around}
}

// recorder returns how a function records changes, or nil.
func (p *program) recorder(f *types.Func) *recording {
	r, ok := p.recorders[f]
	if !ok {
		r = p.findRecording(f)
		p.recorders[f] = r
	}
	return r
}

// isRecorder reports whether a function records changes by what it does.
func (p *program) isRecorder(fn *ssa.Function) bool {
	f := object(fn)
	return f != nil && p.recorder(f) != nil
}

func (p *program) findRecording(f *types.Func) *recording {
	name := fullName(f)
	for _, w := range p.records {
		if w.name == name || p.implements(f, w.name) {
			return &recording{permit: w.permit}
		}
	}
	permits := p.known.Permits.include(f)
	around := p.known.Surrounds.include(f)
	if permits || around || p.known.Records.include(f) {
		return &recording{permit: permits || around, around: around}
	}
	return nil
}

// implements reports whether a method implements the interface's method with a name.
func (p *program) implements(f *types.Func, name string) bool {
	owner, ok := strings.CutSuffix(name, "."+f.Name())
	if !ok || f.Signature().Recv() == nil {
		return false
	}
	dot := strings.LastIndexByte(owner, '.')
	if dot < 0 || p.types[owner[:dot]] == nil {
		return false
	}
	named := p.types[owner[:dot]].Scope().Lookup(owner[dot+1:])
	if named == nil {
		return false
	}
	i, ok := named.Type().Underlying().(*types.Interface)
	return ok && types.Implements(f.Signature().Recv().Type(), i)
}

// declared returns the entry of audit.yaml that declares a call a change, or nil.
func (p *program) declared(call ssa.CallInstruction) *entry {
	for _, f := range p.names(call) {
		if i := slices.IndexFunc(p.changes, func(n entry) bool { return n.name == fullName(f) }); i >= 0 {
			return &p.changes[i]
		}
	}
	return nil
}

// newChange notes a change made by a call.
func (p *program) newChange(fn *ssa.Function, call ssa.CallInstruction, effect Effect) *change {
	from, to := p.extent(call)
	return p.addChange(fn, from, to, callName(call), effect)
}

// addChange notes a change. Instances of generic functions share it.
func (p *program) addChange(fn *ssa.Function, from, to token.Pos, what string, effect Effect) *change {
	if old := p.changeAt[from]; old != nil {
		return old
	}
	c := &change{id: int32(len(p.places)), pos: from}
	c.Position = p.position(from, to)
	c.Function = functionName(fn)
	c.What = what
	c.Effect = effect
	if from.IsValid() {
		p.changeAt[from] = c
	}
	p.places = append(p.places, c)
	return c
}

// extent returns where the syntax of a call begins and ends.
func (p *program) extent(call ssa.CallInstruction) (from, to token.Pos) {
	return p.enclosing(call.Common().Pos(), func(n ast.Node) bool {
		c, ok := n.(*ast.CallExpr)
		return ok && c.Lparen == call.Common().Pos()
	})
}

// callName returns how people write the function called, such as "os.WriteFile" or "(*sql.DB).Exec".
func callName(call ssa.CallInstruction) string {
	common := call.Common()
	if common.Method != nil {
		return shortName(common.Method)
	}
	fn := common.StaticCallee()
	if fn == nil {
		return "a function value"
	}
	if f := object(fn); f != nil {
		return shortName(f)
	}
	return functionName(fn)
}

// shortName returns a function's name with only the last element of its package's path.
func shortName(f *types.Func) string {
	if f.Pkg() == nil {
		return f.FullName()
	}
	return strings.Replace(f.FullName(), f.Pkg().Path(), f.Pkg().Name(), 1)
}

// functionName returns a function's name within its package, such as "(*Store).Delete" or "main.func1".
func functionName(fn *ssa.Function) string {
	fn = cmp.Or(fn.Origin(), fn)
	if fn.Parent() != nil {
		name := fn.Name()
		return functionName(fn.Parent()) + name[strings.LastIndexByte(name, '$'):]
	}
	if recv := fn.Signature.Recv(); recv != nil {
		return methodName(types.TypeString(recv.Type(), func(*types.Package) string { return "" }), fn.Name())
	}
	return fn.Name()
}

// methodName joins a receiver's type, without its parameters, and a method's name.
func methodName(receiver, name string) string {
	receiver, _, _ = strings.Cut(receiver, "[")
	if strings.HasPrefix(receiver, "*") {
		receiver = "(" + receiver + ")"
	}
	return receiver + "." + name
}
