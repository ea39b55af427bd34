package facts

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
)

// This file evaluates conditions for searches. The fold doesn't use it, so it isn't frozen.

// maxNumber is the size of the longest value that a search compares as a number.
const maxNumber = 256

var (
	// subscript matches an index or a quoted name in brackets.
	subscript = regexp.MustCompile(`\[(?:([0-9]+)|'([^']*)'|"([^"]*)")\]`)
	// searchName matches the name at the start of a text.
	searchName = regexp.MustCompile(`^[$@_\pL](?:\.?[-$@_\pL\pM\pN]|` + subscript.String() + `)*`)
)

// ParseSearch is like Parse, for conditions that only Finds evaluates. It can name any field, as in
// größe, @type, items[0].sku and data["first name"]. Texts have the order of their bytes, which suits dates.
func ParseSearch(text string) (*Condition, error) { return parse(text, true) }

// Finds reports whether the condition holds for an event and its JSON payload. It is more generous
// than Eval, because a search must not miss what a person would call a match:
//
//   - A name may start with "data.", which stands for the payload.
//   - Values may have any length.
//   - A number or boolean equals the text that it is written as: 4711 is "4711".
//   - A comparison with a list holds if it holds for an element. != holds if no element is equal.
//
// If the result depends on a field that the payload lacks, the condition doesn't hold.
func (c *Condition) Finds(h *Header, payload []byte) bool {
	s := search{header: h, payload: payload}
	return s.eval(c) == Yes
}

// search is one call of Finds.
type search struct {
	header  *Header
	payload []byte
	// values are those of the last name. The comparisons of "in" share them.
	name   string
	values []string
}

func (s *search) eval(c *Condition) Answer {
	switch {
	case c.op == "!":
		return -s.eval(c.operands[0])
	case c.op == "&&":
		return min(s.eval(c.operands[0]), s.eval(c.operands[1]))
	case c.op == "||":
		return max(s.eval(c.operands[0]), s.eval(c.operands[1]))
	case c.op == "!=":
		return -s.eval(&Condition{op: "==", name: c.name, literal: c.literal})
	case strings.HasPrefix(c.name, headerPrefix):
		return c.Eval(s.header, "")
	case c.name != s.name:
		s.name, s.values = c.name, appendValues(s.values[:0], s.payload, strings.TrimPrefix(c.name+".", "data."))
	}
	result := No
	for _, value := range s.values {
		result = max(result, findValue(value, c.op, c.literal))
	}
	return result
}

// appendValues appends the values at a path in a JSON text, in the form of facts: "" is unknown. Each
// name in the path ends with a dot.
func appendValues(values []string, text []byte, path string) []string {
	switch text = bytes.TrimSpace(text); {
	case bytes.HasPrefix(text, []byte("[")):
		if elements, err := catalog.ReadArray(text); err == nil {
			first, rest, _ := strings.Cut(path, ".")
			if i, err := strconv.ParseUint(first, 10, 31); err == nil && int(i) < len(elements) {
				return appendValues(values, elements[i], rest)
			} else if err == nil {
				break
			}
			for _, element := range elements {
				values = appendValues(values, element, path)
			}
			return values
		}
	case path != "":
		// A member's own name may have dots, as in {"http.method": "GET"}.
		members := anyObject(text)
		for i, c := range path {
			if member := members[path[:i]]; c == '.' && member != nil {
				return appendValues(values, member, path[i+1:])
			}
		}
	case bytes.HasPrefix(text, []byte(`"`)):
		var s string
		if json.Unmarshal(text, &s) == nil {
			return append(values, quote(s))
		}
	default:
		return append(values, scalar(text))
	}
	return append(values, "")
}

// anyObject is like object, but also reads those that only kinds without a schema accept. Of two
// members with the same name, the last counts.
func anyObject(text []byte) map[string][]byte {
	members := object(text)
	var raw map[string]json.RawMessage
	if members == nil && json.Unmarshal(text, &raw) == nil {
		members = make(map[string][]byte, len(raw))
		for name, member := range raw {
			members[name] = member
		}
	}
	return members
}

// findValue is like compare, but values of different types are unequal, not unknown.
func findValue(value, op, literal string) Answer {
	result := Unknown
	switch wantsText := literal[0] == '"'; {
	case value == "":
		return Unknown
	case wantsText && value[0] != '"':
		result = compare(quote(value), op, literal)
	case wantsText || len(value) <= maxNumber:
		result = compare(value, op, literal)
	}
	if result == Unknown && op == "==" {
		return No
	}
	return result
}
