// Package facts evaluates conditions on payloads, and reads the few fields that a policy declares as facts.
// Verdicts hold those facts and each condition's result, so they can be evaluated again after the payload is redacted.
//
// The fold uses this package, so what it accepts and returns is frozen. That is why it doesn't use
// the CEL library, as package celexpr does. It is pure. Package gates calls it.
package facts

import (
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Max is the number of facts that a verdict has room for.
const Max = 16

// maxName is the maximum size of a fact's name, in bytes. It leaves room for the value.
const maxName = 48

var (
	nameForm = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_-]*(\.[A-Za-z_][A-Za-z0-9_-]*)*$`)
	// The exponent is limited, since numbers are compared exactly.
	numberForm = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]{1,3})?$`)
)

// ValidName reports whether a name can be that of a fact, such as amount or payee.country.
func ValidName(name string) bool {
	return len(name) <= maxName && nameForm.MatchString(name) && !strings.HasPrefix(name, headerPrefix)
}

// Set holds facts as sorted lines of the form name=value. A value is a JSON number, string or
// boolean. It is empty if the fact is unknown. The results of conditions are lines of the same form: see ResultName.
type Set string

// Read returns the facts with the given names. A fact is unknown if the payload lacks it, if its
// value is of another type or too long for a verdict, or if programs could disagree about it.
func Read(payload []byte, names []string) Set {
	if len(names) == 0 {
		return ""
	}
	objects := map[string]map[string][]byte{"": object(payload)}
	return build(names, func(name string) string { return scalar(lookup(objects, name)) })
}

// lookup returns the text of the member at a path, or nil. Some JSON decoders ignore case, and
// would take "Amount" for "amount". So it returns nil if an object has both. objects has the members
// of the objects that were read, by the start of their members' paths, so that each is read once.
func lookup(objects map[string]map[string][]byte, path string) []byte {
	at := strings.LastIndexByte(path, '.') + 1
	members, read := objects[path[:at]]
	if !read {
		members = object(lookup(objects, path[:at-1]))
		objects[path[:at]] = members
	}
	name := path[at:]
	for other := range members {
		if other != name && strings.EqualFold(other, name) {
			return nil
		}
	}
	return members[name]
}

// object returns the members of a JSON object, or nil if the text is anything else.
func object(text []byte) map[string][]byte {
	members, err := catalog.ReadObject(text)
	if err != nil {
		return nil
	}
	return members
}

// scalar returns JSON text as the value of a fact.
func scalar(text []byte) string {
	if len(text) > 8*chain.MaxVerdictName { // too long even without its escapes
		return ""
	}
	if s, err := catalog.ReadString(text); err == nil && chain.Printable(s) {
		return quote(s)
	}
	if s := string(text); s == "true" || s == "false" || numberForm.MatchString(s) {
		return s
	}
	return ""
}

var (
	escape   = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	unescape = strings.NewReplacer(`\\`, `\`, `\"`, `"`)
)

func quote(s string) string { return `"` + escape.Replace(s) + `"` }

func unquote(value string) (string, bool) {
	if len(value) < 2 || value[0] != '"' {
		return "", false
	}
	return unescape.Replace(value[1 : len(value)-1]), true
}

func build(names []string, value func(name string) string) Set {
	lines := make([]string, len(names))
	for i, name := range names {
		lines[i] = name + "=" + value(name)
		if len(lines[i]) > chain.MaxVerdictName {
			lines[i] = name + "="
		}
	}
	slices.Sort(lines)
	return Set(strings.Join(lines, "\n"))
}

// Only returns the facts with the given names. Those that s lacks are unknown.
func (s Set) Only(names []string) Set { return build(names, s.Value) }

// All returns the name and value of each fact. It leaves out the results of conditions.
func (s Set) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for name, value := range s.lines() {
			if !strings.HasPrefix(name, chain.ResultPrefix) && !yield(name, value) {
				return
			}
		}
	}
}

// lines returns the name and value of each fact and result.
func (s Set) lines() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(string(s)) {
			if name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "="); !yield(name, value) {
				return
			}
		}
	}
}

// Value returns the value of a fact, or "" if it is unknown.
func (s Set) Value(name string) string {
	for other, value := range s.lines() {
		if other == name {
			return value
		}
	}
	return ""
}

// Admits reports whether other has the same value for each of its facts and results that s knows.
func (s Set) Admits(other Set) bool {
	for name, value := range other.lines() {
		if known := s.Value(name); known != "" && known != value {
			return false
		}
	}
	return true
}

// Of returns the facts and results in a verdict, which may be nil.
func Of(v *chain.Verdict) Set {
	if v == nil {
		return ""
	}
	var lines []string
	for _, c := range v.Counts {
		if strings.Contains(c.Name, "=") {
			lines = append(lines, c.Name)
		}
	}
	return Set(strings.Join(lines, "\n"))
}

// Seal adds the facts and results to a verdict.
func (s Set) Seal(v *chain.Verdict) {
	if s == "" {
		return
	}
	for line := range strings.SplitSeq(string(s), "\n") {
		v.Counts = append(v.Counts, chain.Count{Name: line})
	}
	slices.SortFunc(v.Counts, func(a, b chain.Count) int { return strings.Compare(a.Name, b.Name) })
}
