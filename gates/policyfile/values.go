package policyfile

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/celexpr"
)

// reader walks a document and collects its problems.
type reader struct {
	problems, doubts []Problem
	// gates has the gate of each known kind, or "".
	gates map[string]string
	// builtIn is set once the environment, and so the built-in values, are known.
	builtIn bool
	// places holds the document's items by the beginning of their Difference.Path. It is used
	// to find the line of a problem with the whole policy.
	places map[string]place
}

type place struct {
	node *yaml.Node
	path string
}

func (r *reader) problem(n *yaml.Node, path, format string, args ...any) {
	r.problems = append(r.problems, Problem{Line: n.Line, Path: path, Text: fmt.Sprintf(format, args...)})
}

// problemOf reports a problem with an item of the policy, which may be a built-in one.
func (r *reader) problemOf(name string, err error) {
	if at, ok := r.places[name]; ok {
		r.problem(at.node, at.path, "%v", err)
		return
	}
	r.problems = append(r.problems, Problem{Path: name, Text: err.Error()})
}

// effect reads one number for all dimensions, or a mapping of all five.
func (r *reader) effect(n *yaml.Node, path string) (e chain.Effect) {
	names := gates.Dimensions()
	if n.Kind == yaml.ScalarNode {
		v := r.decimal(n, path, gates.Scale)
		for i := range e {
			e[i] = v
		}
		return e
	}
	m := r.mapping(n, path, names[:]...)
	for i, name := range names {
		if v, ok := m.values[name]; ok {
			e[i] = r.decimal(v, m.pathOf(name), gates.Scale)
		} else if n.Kind == yaml.MappingNode {
			r.problem(n, m.pathOf(name), "missing: give one number, or all of %s", strings.Join(names[:], ", "))
		}
	}
	return e
}

// value reads a value of a document, and reports its problems.
type value[T any] = func(n *yaml.Node, path string) T

// item is a mapping of a document.
type item struct {
	place
	values map[string]*yaml.Node
}

// pathOf returns the path of one of the item's fields.
func (m item) pathOf(name string) string {
	if m.path == "" {
		return name
	}
	return m.path + "." + name
}

// optional reads a field if the item has it.
func optional[T any](m item, name string, into *T, read value[T]) {
	if n, ok := m.values[name]; ok {
		*into = read(n, m.pathOf(name))
	}
}

// required is like optional, but reports a missing field.
func required[T any](r *reader, m item, name string, into *T, read value[T]) {
	if m.values[name] == nil && m.node.Kind == yaml.MappingNode {
		r.problem(m.node, m.pathOf(name), "missing")
	}
	optional(m, name, into, read)
}

// mapping reads a mapping, and reports unknown and duplicate keys.
func (r *reader) mapping(n *yaml.Node, path string, known ...string) item {
	m := item{place{n, path}, map[string]*yaml.Node{}}
	if n.Kind != yaml.MappingNode {
		r.problem(n, path, "want a mapping")
		return m
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value := n.Content[i+1]
		name := m.pathOf(key.Value)
		switch {
		case n.Style == yaml.FlowStyle && i > 0 && value.Tag == "!!null" && !slices.Contains(known, key.Value):
			r.problem(key, name, "unknown field: between braces, a comma ends the previous value. Write numbers without commas, and put other values in quotes")
		case key.Kind != yaml.ScalarNode || !slices.Contains(known, key.Value):
			r.problem(key, name, "unknown field: want one of %s", strings.Join(known, ", "))
		case m.values[key.Value] != nil:
			r.problem(key, name, "is set twice")
		case value.Kind == yaml.AliasNode || value.Anchor != "":
			r.problem(value, name, "anchors and aliases are not allowed")
		default:
			m.values[key.Value] = value
		}
	}
	return m
}

func (r *reader) text(n *yaml.Node, path string) string {
	if n.Kind != yaml.ScalarNode || n.Tag != "!!str" {
		r.problem(n, path, "want text")
		return ""
	}
	return n.Value
}

func (r *reader) decimal(n *yaml.Node, path string, limit uint16) uint16 {
	if n.Kind != yaml.ScalarNode || n.Tag != "!!int" && n.Tag != "!!float" {
		r.problem(n, path, "want a number, without quotes")
		return 0
	}
	v, err := gates.ParseDecimal(n.Value, limit)
	if err != nil {
		r.problem(n, path, "%v", err)
	}
	return v
}

func (r *reader) flag(n *yaml.Node, path string) bool {
	if n.Kind != yaml.ScalarNode || n.Tag != "!!bool" {
		r.problem(n, path, "want true or false, without quotes")
		return false
	}
	return strings.EqualFold(n.Value, "true")
}

func (r *reader) norm(n *yaml.Node, path string) uint16 { return r.decimal(n, path, gates.MaxNorm) }

// count reads a number of approvals.
func (r *reader) count(n *yaml.Node, path string) int {
	v, err := strconv.Atoi(n.Value)
	if n.Kind != yaml.ScalarNode || n.Tag != "!!int" || err != nil || v < 1 || v > gates.MaxApprovals {
		r.problem(n, path, "want an integer of 1 to %d", gates.MaxApprovals)
	}
	return v
}

// sound returns a function like read. If read reports problems, it returns otherwise, which is a valid
// value. So later checks of the whole item report only problems of their own.
func sound[T any](r *reader, otherwise T, read value[T]) value[T] {
	return func(n *yaml.Node, path string) T {
		before := len(r.problems)
		v := read(n, path)
		if len(r.problems) == before {
			return v
		}
		return otherwise
	}
}

// oneOf reads one of two or more known names.
func oneOf[T ~string](r *reader, known ...T) value[T] {
	return func(n *yaml.Node, path string) T {
		if name := T(n.Value); n.Kind == yaml.ScalarNode && slices.Contains(known, name) {
			return name
		}
		last := len(known) - 1
		r.problem(n, path, "want %s or %s", joined(known[:last]), known[last])
		return ""
	}
}

// name reads the name of a gate, a kind or a rule.
func (r *reader) name(n *yaml.Node, path string) string {
	before := len(r.problems)
	name := r.text(n, path)
	if !catalog.ValidName(name) && len(r.problems) == before {
		r.problem(n, path, "want two or more words joined by dots, such as tool.burst, each of a-z, 0-9, _ and -")
	}
	return name
}

func (r *reader) workspace(n *yaml.Node, path string) string {
	name := r.text(n, path)
	if name != "" && !gates.ValidWorkspace(name) {
		r.problem(n, path, "bad workspace name %.80q", name)
	}
	return name
}

// set reads a list without duplicates, and sorts it.
func set[T ~string](r *reader, read value[T]) value[[]T] {
	return func(n *yaml.Node, path string) []T {
		if n.Kind != yaml.SequenceNode {
			r.problem(n, path, "want a list")
			return nil
		}
		var list []T
		for i, item := range n.Content {
			name := read(item, fmt.Sprintf("%s[%d]", path, i))
			if slices.Contains(list, name) && name != "" {
				r.problem(item, fmt.Sprintf("%s[%d]", path, i), "is listed twice")
			}
			list = append(list, name)
		}
		slices.Sort(list)
		return list
	}
}

// condition reads a rule's condition, and joins the lines of a block, since conditions in a
// policy have only one line.
func (r *reader) condition(n *yaml.Node, path string) string {
	before := len(r.problems)
	text := r.text(n, path)
	if len(r.problems) > before {
		return ""
	}
	if n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		lines := strings.FieldsFunc(text, func(c rune) bool { return c == '\n' })
		for i := range lines {
			lines[i] = strings.TrimSpace(lines[i])
		}
		if strings.Contains(text, "//") && (len(lines) > 1 || n.Style&yaml.FoldedStyle != 0) {
			// The comment would swallow the next lines.
			r.problem(n, path, "has a // comment in a block of lines: write the condition in one line, in quotes")
			return ""
		}
		text = strings.Join(lines, " ")
	}
	// The other fields are valid, so Check reports only problems of the condition.
	rule := gates.Rule{ID: "a.rule", Branch: gates.Executive, Severity: gates.Warning, When: text}
	if err := rule.Check(); err != nil {
		r.problem(n, path, "%s", strings.TrimPrefix(err.Error(), "when "))
		if text == "" || len(text) > gates.MaxCondition {
			return ""
		}
	}
	_, err := celexpr.Compile(celexpr.Profile, text)
	var wrong *celexpr.Error
	if errors.As(err, &wrong) {
		all := append([]*celexpr.Error{wrong}, wrong.More...)
		slices.SortStableFunc(all, func(a, b *celexpr.Error) int { return a.Column - b.Column })
		for _, err := range all {
			r.problem(n, path, "%v", err)
		}
	} else if err != nil {
		r.problem(n, path, "%v", err)
	}
	for _, gate := range celexpr.GatesOf(text) {
		if err := gates.CheckGate(gate); err != nil {
			r.problem(n, path, "%v", err)
		}
	}
	return text
}
