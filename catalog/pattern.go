package catalog

import (
	"iter"
	"sort"
	"strings"
)

// ValidPattern reports whether name is a pattern of kinds: one or more words, followed by ".*".
func ValidPattern(name string) bool {
	prefix, ok := strings.CutSuffix(name, ".*")
	return ok && ValidName(prefix+".x")
}

// Covering yields the names under which a kind or a pattern can be registered, the most specific
// first: "order.eu.paid", "order.eu.*", "order.*". For a built-in or reserved kind it yields no pattern,
// since a policy's patterns don't cover those. A Set's patterns can: see Set.WithTakeovers.
func Covering(name string) iter.Seq[string] { return covering(name, builtInOrReserved) }

func builtInOrReserved(name string) bool {
	_, builtIn := findKind(name)
	return builtIn || Reserved(name)
}

// covering is Covering for any rule about the kinds that no pattern covers.
func covering(name string, exempt func(string) bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(name) {
			return
		}
		if exempt(name) || !ValidName(name) && !ValidPattern(name) {
			return
		}
		for i := len(strings.TrimSuffix(name, ".*")) - 1; i > 0; i-- {
			if name[i] == '.' && !yield(name[:i]+".*") {
				return
			}
		}
	}
}

// BuiltInUnder returns a built-in kind whose name fits a pattern, or "". In a policy, such a pattern
// would mislead, since it doesn't apply to that kind.
func BuiltInUnder(pattern string) string {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		i := sort.Search(len(kinds), func(i int) bool { return kinds[i].Name >= prefix })
		if i < len(kinds) && strings.HasPrefix(kinds[i].Name, prefix) {
			return kinds[i].Name
		}
	}
	return ""
}
