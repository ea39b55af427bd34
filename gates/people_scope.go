package gates

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/catalog"
)

// Scope is what a grant covers.
type Scope struct {
	Workspace string
	// Kind is a prefix that ends at a dot: "agent" covers agent.spawn.
	Kind   string
	Source string
}

// Covers reports whether s covers everything that other covers. An empty part means everything.
func (s Scope) Covers(other Scope) bool {
	return (s.Workspace == "" || s.Workspace == other.Workspace) &&
		(s.Source == "" || s.Source == other.Source) &&
		(s.Kind == "" || strings.HasPrefix(other.Kind, s.Kind) && (len(other.Kind) == len(s.Kind) || other.Kind[len(s.Kind)] == '.'))
}

// meets reports whether s and other overlap.
func (s Scope) meets(other Scope) bool {
	return s.Covers(Scope{
		Workspace: cmp.Or(other.Workspace, s.Workspace), Kind: cmp.Or(other.Kind, s.Kind), Source: cmp.Or(other.Source, s.Source),
	})
}

func (s Scope) compare(other Scope) int {
	return cmp.Or(cmp.Compare(s.Workspace, other.Workspace), cmp.Compare(s.Kind, other.Kind), cmp.Compare(s.Source, other.Source))
}

// Check returns an error that says why s can't be the scope of a grant.
func (s Scope) Check() error {
	switch {
	case s.Workspace != "" && !ValidWorkspace(s.Workspace):
		return fmt.Errorf("bad workspace name %.80q", s.Workspace)
	case catalog.ValidPattern(s.Kind):
		return fmt.Errorf("bad kind prefix %q: write kind=%s, which includes %[1]s", s.Kind, strings.TrimSuffix(s.Kind, ".*"))
	case s.Kind != "" && !catalog.ValidName(s.Kind+".x"):
		return fmt.Errorf("bad kind prefix %.140q", s.Kind)
	case len(s.Source) > maxSource || !utf8.ValidString(s.Source) || strings.ContainsFunc(s.Source, func(c rune) bool { return c <= ' ' || c == 0x7f }):
		return fmt.Errorf("bad source %.80q: a scope has no white space in it", s.Source)
	}
	return nil
}

// String returns the scope as text, such as "workspace=prod kind=agent source=ci". "" means
// everything.
func (s Scope) String() string {
	return selector(scopeParts, []string{s.Workspace, s.Kind, s.Source})
}

// ParseScope parses the result of String.
func ParseScope(text string) (Scope, error) {
	v, err := parseSelector(scopeParts, text)
	s := Scope{Workspace: v[0], Kind: v[1], Source: v[2]}
	if err == nil {
		err = s.Check()
	}
	return s, err
}

// The parts of the scopes of grants and suspensions, in the order of their text.
var (
	scopeParts      = []string{"workspace", "kind", "source"}
	suspensionParts = []string{"workspace", "gate"}
)

func selector(names, values []string) string {
	var parts []string
	for i, v := range values {
		if v != "" {
			parts = append(parts, names[i]+"="+v)
		}
	}
	return strings.Join(parts, " ")
}

// parseSelector reads what selector writes, and nothing else.
func parseSelector(names []string, text string) (values []string, err error) {
	values = make([]string, len(names))
	rest := text
	for i, name := range names {
		if after, ok := strings.CutPrefix(rest, name+"="); ok {
			values[i], rest, _ = strings.Cut(after, " ")
		}
	}
	if selector(names, values) != text {
		return values, fmt.Errorf("bad scope %.200q: want some of %s, in this order, as in %s=prod", text, strings.Join(names, ", "), names[0])
	}
	return values, nil
}
