package celexpr

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// Limits on a condition.
const (
	// maxText is the maximum length of a condition, in bytes.
	maxText = 2048
	// MaxCost is the maximum cost of an evaluation. Each node and each element of a list costs
	// 1, each search in a text costs textCost, and each rate costs rateCost.
	MaxCost  = 1000
	textCost = 16
	rateCost = 16
)

// Errors of Compile.
var (
	// ErrProfile: this version doesn't support the profile of the condition.
	ErrProfile = errors.New("unknown profile")
	// ErrCondition is wrapped by each *Error.
	ErrCondition = errors.New("invalid condition")
)

// Error says what is wrong with a condition, and where.
type Error struct {
	// Column counts characters from 1. 0 means the condition as a whole.
	Column int
	Text   string
	// More holds the other errors, if this is the first one that Compile found.
	More []*Error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Column == 0 {
		return e.Text
	}
	return fmt.Sprintf("column %d: %s", e.Column, e.Text)
}

// Unwrap returns ErrCondition.
func (e *Error) Unwrap() error { return ErrCondition }

// Condition is a compiled condition. It is safe for concurrent use.
type Condition struct {
	eval    expression[bool]
	gates   []string // the only gates at which it can hold; nil means any
	cost    int
	reads   []string
	subject bool
}

// expression evaluates a part of a condition. It returns an error if that part has no value.
type expression[T any] func(*Facts) (T, error)

// Fires reports whether the condition holds. It returns an error if a number is too large, or
// is divided by zero.
func (c *Condition) Fires(f *Facts) (bool, error) {
	if c.gates != nil && !slices.Contains(c.gates, f.Gate) {
		return false, nil
	}
	return c.eval(f)
}

// Cost returns the maximum cost of an evaluation.
func (c *Condition) Cost() int { return c.cost }

// Reads returns the counts that the condition may read: "rate(5)", "rate_all(60)" or "first_time".
func (c *Condition) Reads() []string { return c.reads }

// ReadsSubject reports whether the condition may read the event's subject.
func (c *Condition) ReadsSubject() bool { return c.subject }

// Compile compiles a condition. The error wraps ErrProfile, or is an *Error.
func Compile(profile, text string) (*Condition, error) {
	if profile != Profile {
		return nil, fmt.Errorf("%w %q, this version has %s", ErrProfile, profile, Profile)
	}
	env, err := environment()
	if err != nil {
		return nil, fmt.Errorf("rules: %w", err)
	}
	if len(text) > maxText {
		return nil, &Error{Text: fmt.Sprintf("%d bytes, at most %d", len(text), maxText)}
	}
	c := compiler{needs: NeedsOf(text)}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		c.found(issues)
		return nil, c.err
	}
	checked, issues := env.Check(parsed)
	if issues.Err() != nil {
		c.found(issues)
	} else if !checked.OutputType().IsExactType(cel.BoolType) {
		c.add(&Error{Column: 1, Text: fmt.Sprintf("the condition has type %v, want bool", checked.OutputType())})
	}
	if c.err != nil {
		c.tree = parsed.NativeRep()
		c.untyped()
		return nil, c.err
	}
	tree := checked.NativeRep()
	c.tree = tree
	condition := &Condition{eval: c.bool(tree.Expr()), gates: gatesOf(tree.Expr())}
	condition.cost = c.cost
	condition.reads = c.reads
	condition.subject = c.subject
	if c.cost > MaxCost {
		c.add(&Error{Text: fmt.Sprintf("the condition costs up to %d, limit %d", c.cost, MaxCost)})
	}
	if c.err != nil {
		return nil, c.err
	}
	return condition, nil
}

// Gates returns the only gates at which the condition can hold, or nil if it names none.
func (c *Condition) Gates() []string { return c.gates }

// GatesOf returns the same for a condition that may not compile.
func GatesOf(text string) []string {
	if e := parse(text); e != nil {
		return gatesOf(e)
	}
	return nil
}

// NamesOf returns the only values of a variable for which a condition can hold, or nil if it
// names none. It understands conditions such as kind == 'a.b' && workspace in ['c', 'd'], even
// if they don't compile.
func NamesOf(text, variable string) []string {
	if e := parse(text); e != nil {
		return namesOf(e, variable)
	}
	return nil
}

// parse returns the syntax tree of a condition, or nil if it has errors.
func parse(text string) ast.Expr {
	env, err := environment()
	if err != nil || len(text) > maxText {
		return nil
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return nil
	}
	return parsed.NativeRep().Expr()
}

// gatesOf returns the only gates at which an expression can hold, or nil if it names none. Most
// conditions begin with gate == '...' &&, or with gate in [...] &&. At all other gates they can
// be skipped before anything is counted.
func gatesOf(e ast.Expr) []string {
	if e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.LogicalAnd {
		return gatesOf(e.AsCall().Args()[0])
	}
	return compared(e, varGate)
}

func namesOf(e ast.Expr, variable string) []string {
	if e.Kind() != ast.CallKind || e.AsCall().FunctionName() != operators.LogicalAnd {
		return compared(e, variable)
	}
	for _, part := range e.AsCall().Args() {
		if names := namesOf(part, variable); names != nil {
			return names
		}
	}
	return nil
}

// compared returns the texts that an expression compares a variable with, or nil if it
// does something else.
func compared(e ast.Expr, variable string) []string {
	if e.Kind() != ast.CallKind {
		return nil
	}
	call := e.AsCall()
	args := call.Args()
	if len(args) != 2 || args[0].Kind() != ast.IdentKind || args[0].AsIdent() != variable {
		return nil
	}
	named := args[1:]
	switch call.FunctionName() {
	case operators.In:
		named = args[1].AsList().Elements()
	case operators.Equals:
	default:
		return nil
	}
	var names []string
	for _, e := range named {
		name, ok := literal[string](e)
		if !ok {
			return nil
		}
		names = append(names, name)
	}
	return names
}

// compiler turns a checked syntax tree into expressions. It knows from a node's place which
// type the node must have, and rejects everything that it doesn't know.
type compiler struct {
	tree    *ast.AST
	needs   Needs
	cost    int
	reads   []string
	subject bool   // whether the condition reads it
	err     *Error // the first error, which contains the others
}

func (c *compiler) add(err *Error) {
	if c.err == nil {
		c.err = err
		return
	}
	c.err.More = append(c.err.More, err)
}

func (c *compiler) fail(e ast.Expr, format string, args ...any) {
	at := c.tree.SourceInfo().GetStartLocation(e.ID())
	c.add(&Error{Column: at.Column() + 1, Text: fmt.Sprintf(format, args...)})
}

// found adds the errors that the library has found.
func (c *compiler) found(issues *cel.Issues) {
	for _, e := range issues.Errors() {
		text := e.Message
		if strings.Contains(text, "no matching overload") && strings.Contains(text, "double") {
			text = "want a whole number: scores are from 0 to 10000, so write 3000 for 0.3"
		}
		c.add(&Error{Column: e.Location.Column() + 1, Text: text})
	}
}

// untyped looks for other errors if there are errors of types, since these prevent the
// condition from compiling.
func (c *compiler) untyped() {
	ast.PreOrderVisit(c.tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if e.Kind() != ast.CallKind {
			return
		}
		function := e.AsCall().FunctionName()
		args := e.AsCall().Args()
		switch {
		case function == operators.In:
			literals[any](c, args[1].AsList().Elements())
		case (function == funcRate || function == funcRateAll) && len(args) == 1:
			c.rate(function, args[0])
		}
	}))
}

// call returns the function of a call and its operands. The target of a method call is
// the first operand.
func (c *compiler) call(e ast.Expr) (string, []ast.Expr) {
	c.cost++
	if e.Kind() != ast.CallKind {
		return "", nil
	}
	call := e.AsCall()
	args := call.Args()
	if call.IsMemberFunction() {
		args = append([]ast.Expr{call.Target()}, args...)
	}
	return call.FunctionName(), args
}

func (c *compiler) bool(e ast.Expr) expression[bool] {
	function, args := c.call(e)
	switch function {
	case "":
		return leaf(c, e, boolVariables)
	case operators.LogicalNot:
		operand := c.bool(args[0])
		return func(f *Facts) (bool, error) {
			v, err := operand(f)
			return !v, err
		}
	case operators.LogicalAnd:
		return c.logic(args, false)
	case operators.LogicalOr:
		return c.logic(args, true)
	case operators.Conditional:
		return choose(c.bool(args[0]), c.bool(args[1]), c.bool(args[2]))
	case operators.In:
		return c.in(args[0], args[1])
	}
	if find := compareTexts[function]; find != nil {
		c.cost += textCost
		return binary(c.text(args[0]), c.text(args[1]), func(a, b string) (bool, error) { return find(a, b), nil })
	}
	compare := compareInts[function]
	if compare == nil {
		c.fail(e, "%s is not a function of %s", function, Profile)
		return nil
	}
	equal := function == operators.Equals
	switch c.tree.GetType(args[0].ID()).Kind() {
	case cel.StringKind:
		return binary(c.text(args[0]), c.text(args[1]), func(a, b string) (bool, error) { return a == b == equal, nil })
	case cel.BoolKind:
		return binary(c.bool(args[0]), c.bool(args[1]), func(a, b bool) (bool, error) { return a == b == equal, nil })
	}
	return binary(c.int(args[0]), c.int(args[1]), func(a, b int64) (bool, error) { return compare(a, b), nil })
}

// logic joins operands by || if decides is true, and by && otherwise. An operand with the value
// decides determines the result, even if others return errors.
func (c *compiler) logic(args []ast.Expr, decides bool) expression[bool] {
	var operands []expression[bool]
	for _, arg := range args {
		operands = append(operands, c.bool(arg))
	}
	return func(f *Facts) (bool, error) {
		var failed error
		for _, operand := range operands {
			v, err := operand(f)
			if err == nil && v == decides {
				return v, nil
			}
			if failed == nil {
				failed = err
			}
		}
		return !decides && failed == nil, failed
	}
}

func (c *compiler) in(element, list ast.Expr) expression[bool] {
	c.cost++
	if list.Kind() != ast.ListKind {
		c.fail(list, "want a list of literals")
		return nil
	}
	elements := list.AsList().Elements()
	c.cost += len(elements)
	if c.tree.GetType(element.ID()).Kind() == cel.StringKind {
		return contained(c.text(element), literals[string](c, elements))
	}
	return contained(c.int(element), literals[int64](c, elements))
}

func literals[T any](c *compiler, elements []ast.Expr) []T {
	var values []T
	for _, e := range elements {
		v, ok := literal[T](e)
		if !ok {
			c.fail(e, "want a literal of the same type as the other elements")
		}
		values = append(values, v)
	}
	return values
}

func contained[T comparable](element expression[T], list []T) expression[bool] {
	return func(f *Facts) (bool, error) {
		v, err := element(f)
		return err == nil && slices.Contains(list, v), err
	}
}

func (c *compiler) text(e ast.Expr) expression[string] {
	function, args := c.call(e)
	switch function {
	case "":
		return leaf(c, e, textVariables)
	case operators.Conditional:
		return choose(c.bool(args[0]), c.text(args[1]), c.text(args[2]))
	}
	c.fail(e, "%s does not return a string", function)
	return nil
}

func (c *compiler) int(e ast.Expr) expression[int64] {
	function, args := c.call(e)
	switch function {
	case "":
		return leaf(c, e, intVariables)
	case operators.Conditional:
		return choose(c.bool(args[0]), c.int(args[1]), c.int(args[2]))
	case operators.Negate:
		return binary(constant(int64(0)), c.int(args[0]), calculate[operators.Subtract])
	case funcRate, funcRateAll:
		return c.rate(function, args[0])
	}
	if f := calculate[function]; f != nil {
		return binary(c.int(args[0]), c.int(args[1]), f)
	}
	c.fail(e, "%s does not return an int", function)
	return nil
}

// rate accepts only windows that the fold recognises as well: see NeedsOf.
func (c *compiler) rate(function string, window ast.Expr) expression[int64] {
	c.cost += rateCost
	minutes, ok := literal[int64](window)
	if !ok || minutes < 1 || minutes > MaxWindow || minutes > int64(c.needs.Window) {
		c.fail(window, "want the number of minutes as a literal, 1 to %d", MaxWindow)
		return nil
	}
	c.reads = append(c.reads, fmt.Sprintf("%s(%d)", function, minutes))
	get := Counts.Rate
	if function == funcRateAll {
		get = Counts.RateAll
	}
	return func(f *Facts) (int64, error) { return int64(get(f.Counts, int(minutes))), nil }
}

// leaf returns an expression for a literal or a variable.
func leaf[T any](c *compiler, e ast.Expr, variables []variable[T]) expression[T] {
	if v, ok := literal[T](e); ok {
		return constant(v)
	}
	if e.Kind() == ast.IdentKind {
		// A leading dot selects the outermost scope. There is only one.
		name := strings.TrimPrefix(e.AsIdent(), ".")
		for _, v := range variables {
			if v.name == name {
				if name == varFirstTime {
					c.reads = append(c.reads, name)
				}
				if name == varSubject {
					c.subject = true
					return func(f *Facts) (T, error) {
						if f.NoSubject {
							return v.get(f), errNoSubject
						}
						return v.get(f), nil
					}
				}
				return func(f *Facts) (T, error) { return v.get(f), nil }
			}
		}
	}
	c.fail(e, "want a literal, variable or call of the required type")
	return nil
}

func literal[T any](e ast.Expr) (v T, ok bool) {
	if e.Kind() == ast.LiteralKind {
		v, ok = e.AsLiteral().Value().(T)
	}
	return v, ok
}
