package catalog

import (
	"iter"
	"strings"
)

// ValidPattern reports whether name is a pattern of kinds: one or more words, followed by ".*".
func ValidPattern(name string) bool {
	prefix, ok := strings.CutSuffix(name, ".*")
	return ok && ValidName(prefix+".x")
}

// Covering yields the names under which a kind or a pattern can be registered, the most specific
// first: "order.eu.paid", "order.eu.*", "order.*". No pattern covers a built-in or reserved kind.
func Covering(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(name) {
			return
		}
		if _, builtIn := findKind(name); builtIn || Reserved(name) || !ValidName(name) && !ValidPattern(name) {
			return
		}
		for i := len(strings.TrimSuffix(name, ".*")) - 1; i > 0; i-- {
			if name[i] == '.' && !yield(name[:i]+".*") {
				return
			}
		}
	}
}

// BuiltInUnder returns a built-in kind whose name fits a pattern, or "". Such a pattern would
// mislead, since it doesn't apply to that kind.
func BuiltInUnder(pattern string) string {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		if i, _ := findKind(prefix); i < len(kinds) && strings.HasPrefix(kinds[i].Name, prefix) {
			return kinds[i].Name
		}
	}
	return ""
}
