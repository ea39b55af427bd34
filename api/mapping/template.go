package mapping

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api/intake/csvjson"
)

// The values of a template, besides paths.
const (
	digest       = "digest"
	place        = "place"
	lineDate     = "line:date"
	bracketDate  = "line:[date]"
	innerPrefix  = "inner:"
	headerPrefix = "header:"
)

// template is a parsed field of a Spec. It is nil if the field is empty.
type template []part

// part is a fixed text, or a list of values of which the first that exists counts.
type part struct {
	text   string
	values []string
}

func parseTemplate(text string) (t template, err error) {
	if text != "" && !strings.Contains(text, "{") {
		text = "{" + text + "}"
	}
	for text != "" {
		fixed, rest, opens := strings.Cut(text, "{")
		inner, rest, closes := strings.Cut(rest, "}")
		if opens != closes || strings.Contains(fixed, "}") || strings.Contains(inner, "{") {
			return nil, errors.New("its braces don't match")
		}
		t = append(t, part{text: fixed})
		text = rest
		if !opens {
			break
		}
		values := strings.Split(inner, "|")
		for i, v := range values {
			v = strings.TrimSpace(v)
			if !isValue(v) {
				return nil, fmt.Errorf("a path begins with a dot, as in .%s", v)
			}
			values[i] = v
		}
		t = append(t, part{values: values})
	}
	return t, nil
}

// isValue reports whether a template may have a name between its braces.
func isValue(name string) bool {
	switch name {
	case digest, place, lineDate, bracketDate:
		return true
	}
	isPath := strings.HasPrefix(strings.TrimPrefix(name, innerPrefix), ".")
	return isPath || isQuoted(name) || strings.HasPrefix(name, headerPrefix)
}

// isQuoted reports whether a value is a fixed text.
func isQuoted(value string) bool {
	return len(value) > 1 && value[0] == '\'' && value[len(value)-1] == '\''
}

// reads reports whether the name of one of the template's values has a prefix.
func (t template) reads(prefix string) bool {
	return slices.ContainsFunc(t, func(p part) bool {
		return slices.ContainsFunc(p.values, func(v string) bool { return strings.HasPrefix(v, prefix) })
	})
}

// fill returns the template's text, and names a value that the record lacks. If it lacks all of them, the
// text is empty.
func (t template) fill(r *record) (text, missing string) {
	found := false
	for _, p := range t {
		value := ""
		for _, name := range p.values {
			value = r.value(name)
			if value != "" {
				found = true
				break
			}
		}
		if value == "" && p.values != nil && !slices.Contains(p.values, "''") {
			missing = strings.Join(p.values, " or ")
		}
		text += p.text + value
	}
	if missing != "" && !found {
		text = ""
	}
	return text, missing
}

// record is what a template reads.
type record struct {
	Origin
	mapping *Mapping
	payload []byte
	top     map[string]json.RawMessage // the payload's members, once they are needed
	// below is the record in the inner field, once it is needed. depth counts the records around this one.
	below *record
	depth int
	// text is the line in the inner field of the record around this one, even if no pattern matches it.
	text string
}

// maxInner is how deeply records can wrap each other, as a shipper wraps a container's line.
const maxInner = 3

// value returns a value of a template, or "" if there is none. Numbers keep their digits.
func (r *record) value(name string) string {
	switch {
	case name == digest:
		return Digest(r.payload)
	case name == place:
		return r.Place
	case name == lineDate, name == bracketDate:
		return r.date(name == bracketDate)
	case strings.HasPrefix(name, innerPrefix):
		return r.inner().value(name[len(innerPrefix):])
	case isQuoted(name):
		return name[1 : len(name)-1]
	case strings.HasPrefix(name, headerPrefix) && r.Header != nil:
		return r.Header(strings.TrimSpace(name[len(headerPrefix):]))
	case name[0] != '.':
		return ""
	}
	if path, encoding, _ := strings.Cut(name, " as "); decoders[encoding] != nil {
		text := r.value(path)
		if text != "" {
			line, _ := r.line()
			text = decoders[encoding](text, line)
		}
		return text
	}
	if path, condition, ok := strings.Cut(name, " if ."); ok {
		if r.value("."+condition) == "" {
			return ""
		}
		name = path
	}
	for ; r.payload != nil; r = r.inner() {
		if text := textOf(r.at(name)); text != "" && !slices.Contains(r.mapping.blank, text) {
			return text
		}
	}
	return ""
}

// Digest returns the hash that a template calls digest.
func Digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}

// textOf returns the text of a string, a number or a boolean, and otherwise "".
func textOf(raw json.RawMessage) string {
	switch {
	case raw == nil || strings.IndexByte("{[n", raw[0]) >= 0:
		return ""
	case raw[0] != '"':
		return string(raw)
	case bytes.IndexByte(raw, '\\') < 0:
		return string(raw[1 : len(raw)-1])
	}
	var text string
	_ = json.Unmarshal(raw, &text) // it is a valid string
	return text
}

// inner returns the record within this one. Its payload is nil if there is none.
func (r *record) inner() *record {
	if r.below != nil {
		return r.below
	}
	m := r.mapping
	r.below = &record{mapping: m, depth: r.depth + 1}
	if r.Line || r.depth == maxInner {
		return r.below
	}
	for _, path := range slices.Concat(alternatives(r.Inner), m.inner) {
		raw := r.at(path)
		text := strings.TrimRight(textOf(raw), "\r\n")
		switch {
		case raw != nil && raw[0] == '{':
			r.below.payload = raw
		case strings.HasPrefix(text, "{") && json.Valid([]byte(text)):
			r.below.payload = []byte(text)
		case text == "":
		case m.split.Columns != nil && (m.table == nil || m.table.MatchString(text)):
			r.below.payload = csvjson.Row([]byte(text), m.split.Columns)
		default:
			r.below.payload = m.groups(text)
			r.below.text = cmp.Or(r.below.text, text)
			r.below.Line = r.below.payload != nil
			if r.below.Line {
				r.below.text = text
			}
		}
		if r.below.payload != nil {
			break
		}
	}
	return r.below
}

// jqPath removes what jq needs around names and indexes.
var jqPath = strings.NewReplacer(`.["`, ".", `["`, ".", "[", ".", "]", "", `"`, "")

// at returns the JSON value at a path, or nil.
func (r *record) at(path string) json.RawMessage {
	if isArray(r.payload) {
		return findBelow(r.payload, jqPath.Replace(path)[1:])
	}
	if r.top == nil {
		r.top = members(r.payload)
	}
	if v, ok := r.top[path[1:]]; ok { // a column such as "size [kB]"
		return v
	}
	return find(r.top, jqPath.Replace(path)[1:])
}

// find follows a path. Names can contain dots, as in Falco's "proc.name".
func find(in map[string]json.RawMessage, path string) json.RawMessage {
	if v, ok := in[path]; ok {
		return v
	}
	for i, c := range path {
		if inner, ok := in[path[:i]]; ok && c == '.' {
			if v := findBelow(inner, path[i+1:]); v != nil {
				return v
			}
		}
	}
	return nil
}

func isArray(text []byte) bool { return len(text) > 0 && text[0] == '[' }

// findBelow is find for a JSON text. It walks through an array, whose elements would take a hundred times their size in
// a map.
func findBelow(text []byte, path string) json.RawMessage {
	if !isArray(text) {
		return find(members(text), path)
	}
	first, rest, deeper := strings.Cut(path, ".")
	index, err := strconv.Atoi(first)
	if err != nil || index < 0 || strconv.Itoa(index) != first {
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(text))
	_, _ = d.Token() // the opening bracket
	var element json.RawMessage
	for range index + 1 {
		if !d.More() || d.Decode(&element) != nil {
			return nil
		}
	}
	if deeper {
		return findBelow(element, rest)
	}
	return element
}

// members returns the members of an object, or the elements of an array by their indexes.
func members(text []byte) map[string]json.RawMessage {
	m := make(map[string]json.RawMessage)
	var list []json.RawMessage
	if json.Unmarshal(text, &m) != nil && json.Unmarshal(text, &list) == nil {
		for i, v := range list {
			m[strconv.Itoa(i)] = v
		}
	}
	return m
}

// fields returns a hint with the names that a path can begin with, or "".
func (r *record) fields() string {
	names := slices.Sorted(maps.Keys(r.top))
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("its fields are %.300q", "."+strings.Join(names, ", ."))
}
