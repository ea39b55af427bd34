package facts

import (
	"math/big"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// Answer is the result of a condition. With this order, && is the minimum and || the maximum.
type Answer int8

// The answers. Unknown means that the result depends on a fact that is unknown or of another type.
const (
	No Answer = iota - 1
	Unknown
	Yes
)

func answer(holds bool) Answer {
	if holds {
		return Yes
	}
	return No
}

// Header has the fields of an event that conditions can read besides facts.
type Header struct{ Workspace, Source, Kind, Subject, Principal string }

// headerPrefix starts the names of a Header's fields. All other names are those of facts.
const headerPrefix = "event."

// HeaderNames returns the names of a Header's fields in conditions.
func HeaderNames() []string {
	return []string{"event.workspace", "event.source", "event.kind", "event.subject", "event.principal"}
}

// Condition is a parsed condition. It is never modified.
type Condition struct {
	// op is one of these:
	//
	//   - "||", "&&" or "!", with operands.
	//   - "in", whose operands compare name with each literal.
	//   - "exists" or "all", whose operand is evaluated for each element of name.
	//   - "has", with a name.
	//   - An operator or search that compares name with literal.
	op            string
	operands      []*Condition
	name, literal string
	// variable is the number of the exists or all whose element name starts at, counted from the outermost one.
	// It is 0 for the payload. written is name as the condition has it.
	variable int
	written  string
	// payload is set if name starts with "data", and that stands for the payload itself.
	payload bool
	// pattern is set for "matches". It compiles on first use, since the fold must not depend on package regexp.
	pattern func() (*syntax.Prog, error)
	// result is the name under which a verdict keeps the result. Like extended, it is set only at the top.
	result   string
	extended bool
}

// Extended reports whether the condition needs more than the first form of the language: see Parse.
func (c *Condition) Extended() bool { return c.extended }

// ReadsHeader reports whether the condition names a field of the Header.
func (c *Condition) ReadsHeader() bool {
	return c.header() || slices.ContainsFunc(c.operands, (*Condition).ReadsHeader)
}

// subjectName is the name of a Header's subject in conditions.
const subjectName = headerPrefix + "subject"

// ReadsSubject reports whether the condition names the subject.
func (c *Condition) ReadsSubject() bool {
	return c.header() && c.name == subjectName || slices.ContainsFunc(c.operands, (*Condition).ReadsSubject)
}

// ReadsWorkspace reports whether the condition names the workspace.
func (c *Condition) ReadsWorkspace() bool {
	return c.header() && c.name == headerPrefix+"workspace" || slices.ContainsFunc(c.operands, (*Condition).ReadsWorkspace)
}

// header reports whether name is a field of the Header.
func (c *Condition) header() bool { return c.variable == 0 && strings.HasPrefix(c.name, headerPrefix) }

func (h *Header) field(name string) string {
	return []string{h.Workspace, h.Source, h.Kind, h.Subject, h.Principal}[slices.Index(HeaderNames(), name)]
}

// Eval evaluates the condition for an event, without its payload. If s has the condition's result, that is the
// answer. Otherwise it follows from the facts, by which matches, has, exists and all are unknown.
func (c *Condition) Eval(h *Header, s Set) Answer { return c.evalKnown(h, s, true) }

// EvalWithoutSubject is like Eval, but takes the subject as unknown.
func (c *Condition) EvalWithoutSubject(h *Header, s Set) Answer { return c.evalKnown(h, s, false) }

func (c *Condition) evalKnown(h *Header, s Set, subjectKnown bool) Answer {
	if result, ok := s.result(c); ok {
		return result
	}
	return c.eval(func(name string) string {
		if !strings.HasPrefix(name, headerPrefix) {
			return s.Value(name)
		}
		if name == subjectName && !subjectKnown {
			return ""
		}
		return quote(h.field(name))
	})
}

func (c *Condition) eval(value func(name string) string) Answer {
	switch c.op {
	case "!":
		return -c.operands[0].eval(value)
	case "&&":
		return min(c.operands[0].eval(value), c.operands[1].eval(value))
	case "||":
		return max(c.operands[0].eval(value), c.operands[1].eval(value))
	case "in":
		result := No
		for _, operand := range c.operands {
			result = max(result, operand.eval(value))
		}
		return result
	case "matches", "has", "exists", "all":
		return Unknown
	}
	return compare(value(c.name), c.op, c.literal)
}

var (
	// orders maps each operator to the results of a comparison for which it holds.
	orders   = map[string][]int{"==": {0}, "!=": {-1, 1}, "<": {-1}, "<=": {-1, 0}, ">": {1}, ">=": {0, 1}}
	searches = map[string]func(text, part string) bool{"startsWith": strings.HasPrefix, "endsWith": strings.HasSuffix, "contains": strings.Contains}
)

func compare(value, op, literal string) Answer {
	holds := func(order int) Answer { return answer(slices.Contains(orders[op], order)) }
	text, isText := unquote(value)
	if want, ok := unquote(literal); ok {
		switch search := searches[op]; {
		case !isText:
			return Unknown
		case search != nil:
			return answer(search(text, want))
		}
		return holds(strings.Compare(text, want))
	}
	if isText && !grouped.MatchString(text) { // amounts are often written as strings, to keep their digits
		value = text
	}
	if want, ok := readDecimal(literal); ok {
		if got, ok := readDecimal(value); ok {
			return holds(got.compare(&want))
		}
	}
	if boolean(literal) && boolean(value) {
		return holds(strings.Compare(value, literal))
	}
	return Unknown
}

// grouped matches texts such as "5.000", which means five thousand in many countries.
var grouped = regexp.MustCompile(`^-?[1-9][0-9]{0,2}\.[0-9]{3}$`)

func boolean(text string) bool { return text == "true" || text == "false" }

// number returns the exact value of a decimal number, or nil.
func number(text string) *big.Rat {
	if !numberForm.MatchString(text) {
		return nil
	}
	r, _ := new(big.Rat).SetString(text)
	return r
}

// comparisons returns the parts of the condition that read a name.
func (c *Condition) comparisons() (all []*Condition) {
	if c.written != "" && c.op != "in" {
		all = append(all, c)
	}
	for _, operand := range c.operands {
		all = append(all, operand.comparisons()...)
	}
	return all
}

// Reads returns the names of the payload's fields that the condition reads, sorted. For exists and all, that
// is the name of the list.
func (c *Condition) Reads() (names []string) {
	for _, comparison := range c.comparisons() {
		if comparison.variable == 0 && !comparison.header() {
			names = append(names, comparison.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// maxWork limits Never: the combinations of values that it tries, times the comparisons in each, times the length
// of the longest value.
const maxWork = 100_000

// Never reports whether no single values can make the condition hold. It tries values on each side of each
// literal. If there are too many, or the condition does more than compare, it returns false.
func (c *Condition) Never() bool {
	comparisons := c.comparisons()
	longest := 1
	var names []string
	candidates := make(map[string][]string)
	for _, comparison := range comparisons {
		if orders[comparison.op] == nil {
			return false
		}
		if candidates[comparison.name] == nil {
			names = append(names, comparison.name)
		}
		for _, value := range around(comparison.literal) {
			candidates[comparison.name] = append(candidates[comparison.name], value)
			longest = max(longest, len(value))
		}
	}
	trials := 1
	for _, name := range names {
		trials *= len(candidates[name])
		if trials > maxWork/len(comparisons)/longest {
			return false
		}
	}
	for trial := range trials {
		values := make(map[string]string)
		for _, name := range names {
			values[name] = candidates[name][trial%len(candidates[name])]
			trial /= len(candidates[name])
		}
		if c.eval(func(name string) string { return values[name] }) == Yes {
			return false
		}
	}
	return true
}

// around returns a literal and its neighbours.
func around(literal string) []string {
	if boolean(literal) {
		return []string{"true", "false"}
	}
	n := number(literal)
	if n == nil {
		return []string{literal, quote("\x00")}
	}
	const places = 12
	step := big.NewRat(1, 1e12)
	return []string{literal, new(big.Rat).Sub(n, step).FloatString(places), new(big.Rat).Add(n, step).FloatString(places)}
}
