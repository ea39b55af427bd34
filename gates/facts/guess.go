package facts

import (
	"context"
	"regexp"
	"strings"
	"unicode"
)

// This file settles some of the comparisons that a search leaves undecided. Like search.go, it isn't frozen.

// Likely reports whether the condition holds if its thresholds read numbers as people write them, such as "1,250.00". It
// assumes nothing else. An equality may say whose entry it is, so only a certain answer satisfies it.
func (c *Condition) Likely(ctx context.Context, h *Header, payload []byte) (bool, error) {
	r := Reading{ctx: ctx, header: h, payload: readDocument(payload, false), raw: payload, guesses: true}
	holds := r.eval(c, false).answer == Yes
	return holds && ctx.Err() == nil, ctx.Err()
}

// IsThreshold reports whether the whole condition is one comparison such as amount > 100.
func (c *Condition) IsThreshold() bool {
	t := newTest(c.op, c.literal)
	return t.isThreshold()
}

func (t *test) isThreshold() bool {
	ordering := t.op == "<" || t.op == "<=" || t.op == ">" || t.op == ">="
	return ordering && t.literal.isNumber
}

// guess is like on, for a value that on can't compare.
func (t *test) guess(v *value) Answer {
	if v.flaw != "" || !t.isThreshold() {
		return Unknown
	}
	n, ok := readWritten(v.text)
	if !ok {
		return Unknown
	}
	return t.results[1+n.compare(&t.literal.number)]
}

// writtenForms match a number's whole part and its fraction. The first that matches applies, so "1,250" and "1.250" are
// both 1250. If a field has customers' numbers, reading them as fractions would mistake one customer for another.
var writtenForms = []*regexp.Regexp{
	regexp.MustCompile(`^([1-9][0-9]{0,2}(?:,[0-9]{2,3})*,[0-9]{3})(?:\.([0-9]+))?$`),
	regexp.MustCompile(`^([1-9][0-9]{0,2}(?:\.[0-9]{3})+)(?:,([0-9]+))?$`),
	regexp.MustCompile(`^([1-9][0-9]{0,2}(?:['’\p{Zs}][0-9]{3})+)(?:[.,]([0-9]+))?$`),
	regexp.MustCompile(`^([0-9]+)(?:[.,]([0-9]+))?$`),
}

// readWritten returns the usual meaning of a number with separators, spaces or a currency symbol.
func readWritten(text string) (decimal, bool) {
	if len(text) > maxNumber {
		return decimal{}, false
	}
	around := func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Sc, r) }
	text = strings.TrimFunc(text, around)
	sign := ""
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		sign = "-"
		text = rest
	} else {
		text = strings.TrimPrefix(text, "+")
	}
	text = strings.TrimFunc(text, around)
	for _, form := range writtenForms {
		if parts := form.FindStringSubmatch(text); parts != nil {
			whole := strings.Join(strings.FieldsFunc(parts[1], func(r rune) bool { return r < '0' || r > '9' }), "")
			return readDecimal(sign + whole + "." + parts[2] + "0")
		}
	}
	return decimal{}, false
}
