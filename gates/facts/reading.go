package facts

import (
	"context"
	"slices"
	"strings"
)

// Reading evaluates conditions on one payload. It reads the values of each name once, so that a comparison costs
// only nanoseconds per value: a payload can have 500,000 values, and a condition 500 comparisons.
//
// A comparison with a list holds if it holds for an element. Voters check the results of a Reading that
// NewReading returned, so they are frozen.
type Reading struct {
	ctx     context.Context
	header  *Header
	payload *document // nil unless it is JSON
	// strict is set for a policy, and not for a search.
	strict bool
	// fields has the values of the names that start at the payload.
	fields map[string][]value
	// tests has the prepared literals of comparisons.
	tests map[*Condition][]test
	// elements has the current element of each enclosing exists and all.
	elements []place
	// work is what comparisons have cost so far.
	work int

	// Only a search has these. raw is the payload, even if it isn't JSON. For doubt and lenient, see unknown.
	raw     []byte
	doubt   outcome
	lenient bool
	// guesses is set for Likely.
	guesses bool
	// uncached is set for a search with one comparison, which gains nothing from fields and tests.
	uncached bool
}

// The costs of a Reading, in about nanoseconds, and their limit for a policy. Beyond it, comparisons are unknown.
const (
	stepWork    = 32  // per value that is passed or compared, besides 1 per byte
	readWork    = 512 // per name that is looked up, and per value that is decoded
	patternWork = 12  // per instruction that a pattern runs
	maxReading  = 1 << 30
)

// NewReading returns a Reading for a policy. It gives the same answers as Eval does for single values. It never takes
// something for false that the program which acts on the payload could take for true. So these are unknown:
//
//   - A field that is missing, null, an object or of another type than the literal.
//   - A field that its object has twice, or in another case.
//   - The negation of a comparison that holds for some elements of a list, but not for all. With a list of allowed
//     programs, !(programs in ['ls']) must not be false for ["ls", "rm"].
func NewReading(h *Header, payload []byte) *Reading {
	return &Reading{ctx: context.Background(), header: h, payload: readDocument(payload, true), strict: true}
}

// Answer evaluates a condition. If the answer is Unknown, doubt says why, as in "amount is missing".
func (r *Reading) Answer(c *Condition) (a Answer, doubt string) {
	o := r.eval(c, false)
	if o.answer == Unknown {
		doubt = o.name + " " + o.flaw
	}
	return o.answer, doubt
}

// Facts returns the facts with the given names. A fact is unknown unless it is a single value that fits a verdict.
func (r *Reading) Facts(names []string) Set {
	return build(names, func(name string) string {
		if r.payload == nil {
			return ""
		}
		if at := r.places(&Condition{name: name}); len(at) == 1 && at[0].to > 0 {
			return scalar(r.payload.text[at[0].from:at[0].to])
		}
		return ""
	})
}

// Finds reports whether the condition holds for an event and its JSON payload. It is more generous
// than a policy, because a search must not miss what a person would call a match:
//
//   - A number or boolean equals the text that it is written as: 4711 is "4711".
//   - For a list, != holds if no element is equal.
//
// If the result depends on a field that the payload lacks, the condition doesn't hold.
func (c *Condition) Finds(h *Header, payload []byte) bool {
	found, _ := c.FindsContext(context.Background(), h, payload)
	return found
}

// FindsContext is like Finds, but gives up when ctx ends.
func (c *Condition) FindsContext(ctx context.Context, h *Header, payload []byte) (bool, error) {
	found, err := c.Search(ctx, h, payload)
	return found.Answer == Yes, err
}

// outcome is an answer. For Unknown, it has the name of a field, and what is wrong with that.
type outcome struct {
	answer     Answer
	name, flaw string
}

func (o outcome) not() outcome { return outcome{-o.answer, o.name, o.flaw} }

func (o outcome) or(other outcome) outcome {
	if other.answer > o.answer {
		return other
	}
	return o
}

func (o outcome) and(other outcome) outcome { return o.not().or(other.not()).not() }

// eval evaluates a condition. negated is set within an odd number of negations.
func (r *Reading) eval(c *Condition, negated bool) outcome {
	switch c.op {
	case "!":
		return r.eval(c.operands[0], !negated).not()
	case "&&", "||":
		o := r.eval(c.operands[0], negated)
		if c.op == "&&" && o.answer != No {
			return o.and(r.eval(c.operands[1], negated))
		} else if c.op == "||" && o.answer != Yes {
			return o.or(r.eval(c.operands[1], negated))
		}
		return o
	}
	switch {
	case r.exhausted():
		return outcome{Unknown, c.written, isTooMuch}
	case r.payload == nil && !c.header():
		return r.unknown(c, r.textFlaw(c), negated)
	case c.op == "has":
		return r.has(c, negated)
	case c.op == "exists", c.op == "all":
		return r.each(c, negated)
	case c.op == "!=":
		return r.compare(c, "==", !negated).not()
	}
	return r.compare(c, c.op, negated)
}

func (r *Reading) exhausted() bool {
	if !r.strict {
		return r.ctx.Err() != nil
	}
	if r.payload != nil {
		r.work += r.payload.work
		r.payload.work = 0
	}
	return r.work > maxReading
}

// path returns the name of a condition in the form that document.find takes.
func (c *Condition) path() string {
	switch {
	case c.payload:
		return strings.TrimPrefix(c.name+".", "data.")
	case c.name == "":
		return ""
	}
	return c.name + "."
}

// places returns the places that the name of a condition leads to.
func (r *Reading) places(c *Condition) []place {
	r.work += readWork
	if c.variable > 0 {
		return r.payload.find(nil, r.elements[c.variable-1], c.path())
	}
	return r.payload.find(nil, r.payload.root(), c.path())
}

// flaw returns why a place has nothing to look at, or "".
func (r *Reading) flaw(at place) string {
	switch {
	case at == missing:
		return isMissing
	case at == ambiguous:
		return isAmbiguous
	case at == inString:
		return isInString
	case r.payload.starts(at, 'n'):
		return isNull
	}
	return ""
}

// has holds if a field is there, and not null.
func (r *Reading) has(c *Condition, negated bool) outcome {
	o := outcome{answer: No}
	for _, at := range r.places(c) {
		switch flaw := r.flaw(at); flaw {
		case "":
			return outcome{answer: Yes}
		case isAmbiguous, isInString:
			o = r.unknown(c, flaw, negated)
		}
	}
	return o
}

// each evaluates exists or all. A single value counts as a list of one.
func (r *Reading) each(c *Condition, negated bool) outcome {
	decisive := Yes
	join := outcome.or
	if c.op == "all" {
		decisive = No
		join = outcome.and
	}
	o := outcome{answer: -decisive}
	for _, list := range r.places(c) {
		if flaw := r.flaw(list); flaw != "" {
			o = join(o, r.unknown(c, flaw, negated))
			continue
		}
		if r.payload.starts(list, '[') {
			list.from++
		}
		for from, to := range r.payload.within(list.from, list.to) {
			r.elements = append(r.elements, place{from, to})
			o = join(o, r.eval(c.operands[0], negated))
			r.elements = r.elements[:len(r.elements)-1]
			if o.answer == decisive {
				return o
			} else if r.exhausted() {
				return outcome{Unknown, c.written, isTooMuch}
			}
		}
	}
	return o
}

// values returns the distinct values at the name of a condition.
func (r *Reading) values(c *Condition) []value {
	if c.header() {
		return []value{{text: r.composed(r.header.field(c.name)), isText: true}}
	}
	if known, ok := r.fields[c.path()]; ok && c.variable == 0 {
		return known
	}
	var all []place
	for _, at := range r.places(c) {
		all = r.payload.flatten(all, at)
	}
	var texts []string
	var values []value
	for _, at := range all {
		flaw := r.flaw(at)
		if r.payload.starts(at, '{') {
			flaw = isObject
		}
		if flaw == "" {
			texts = append(texts, string(r.payload.text[at.from:at.to]))
			r.work += readWork + 8*(at.to-at.from)
		} else if values == nil || !r.strict && doubtful(flaw) {
			values = []value{{flaw: flaw}}
		}
	}
	slices.Sort(texts)
	for _, text := range slices.Compact(texts) {
		v := readValue(text)
		v.text = r.composed(v.text)
		values = append(values, v)
	}
	if c.variable == 0 && !r.uncached {
		if r.fields == nil {
			r.fields = make(map[string][]value)
		}
		r.fields[c.path()] = values
	}
	return values
}

// testsOf returns the tests of a comparison, or nil if its pattern is not valid.
func (r *Reading) testsOf(c *Condition, op string) []test {
	if tests, ok := r.tests[c]; ok {
		return tests
	}
	tests := []test{newTest(op, c.literal)}
	if op == "in" {
		tests = tests[:0]
		for _, one := range c.operands {
			tests = append(tests, newTest("==", one.literal))
		}
	}
	if c.pattern != nil {
		program, err := c.pattern()
		if err != nil {
			return nil
		}
		m := newMatcher(program)
		tests[0].search = func(text, _ string) bool { return m.matches(r, text) }
	}
	if r.uncached {
		return tests
	}
	if r.tests == nil {
		r.tests = make(map[*Condition][]test)
	}
	r.tests[c] = tests
	return tests
}

// compare evaluates a comparison, a search or "in" for each value of a name.
func (r *Reading) compare(c *Condition, op string, negated bool) outcome {
	tests := r.testsOf(c, op)
	if tests == nil {
		return outcome{Unknown, c.written, isUnmatched}
	}
	best := outcome{answer: No}
	worst := Yes
	values := r.values(c)
	careful := r.strict && negated
	for i := 0; i < len(values) && (best.answer != Yes || careful); i++ {
		o := outcome{answer: No}
		for k := range tests {
			answer, flaw := tests[k].on(&values[i], r.strict)
			if answer == Unknown && r.guesses {
				answer = tests[k].guess(&values[i])
			}
			o = o.or(outcome{answer, c.written, flaw})
		}
		if o.answer == Unknown {
			o = r.unknown(c, o.flaw, negated)
		}
		r.work += len(tests)*stepWork + len(values[i].text)
		if (r.strict || c.pattern != nil) && r.exhausted() {
			return outcome{Unknown, c.written, isTooMuch}
		}
		best = best.or(o)
		worst = min(worst, o.answer)
	}
	if careful && best.answer == Yes && worst != Yes {
		return outcome{Unknown, c.written, isMixed}
	}
	return best
}
