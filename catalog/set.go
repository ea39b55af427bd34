package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Limits on what a chain may add to the catalog. They never change, since all replicas must
// make the same decisions.
const (
	// MaxKindName is the maximum size of a kind's or a gate's name, in bytes.
	MaxKindName = 128
	// MaxSchema is the maximum size of a registered kind's schema, in bytes.
	MaxSchema = 64 << 10
	// MaxAdditions is the maximum number of kinds that a chain can register,
	// including retired ones.
	MaxAdditions = 4096
	// MaxSchemas is the maximum total size of all registered schemas, in bytes.
	MaxSchemas = 4 << 20
)

// NoGate, given as the gate of a registration, removes the kind's gate. An empty gate leaves it
// as it is. No gate has this name.
const NoGate = "none"

// Errors of a Set.
var (
	// ErrUnknownKind: the kind is neither built in nor registered. Register it, or let the
	// policy accept unknown kinds.
	ErrUnknownKind = errors.New("unknown kind")
	// ErrRetiredKind: the kind was registered and then retired, so no policy accepts it. Use
	// its successor, or register it again.
	ErrRetiredKind = errors.New("retired kind")
	// ErrReservedKind: names under chain.* and governance.* are reserved for the cluster.
	// Choose another name.
	ErrReservedKind = errors.New("reserved kind")
	// ErrBadName: the name of a kind or gate must consist of lower-case words joined by dots.
	// Choose another name.
	ErrBadName = errors.New("bad name")
	// ErrLimit: the addition exceeds a limit. The text names it.
	ErrLimit = errors.New("catalog limit")
)

// Addition is a kind that a chain registered.
type Addition struct {
	// Kind is a kind's name, or a pattern such as "order.*". See Covering.
	Kind string
	// Gate is the gate that the kind passes, or passed until it was retired. "" means none.
	Gate string
	// Version is the schema's version. It starts at 1, or after that of the pattern that covered
	// the kind, and increases each time the kind is registered.
	Version uint64
	// Retired kinds are unknown until they are registered again.
	Retired bool
	// Schema is the JSON Schema of the payload, as it was registered.
	Schema []byte
}

// Set is the catalog of one chain: the built-in kinds and the kinds that the chain registered.
// It is a value: Register and Retire return a changed copy and don't modify the receiver. The
// zero Set has no additions. It is safe for concurrent use.
//
// Whether a Set accepts an addition depends only on the arguments and the constants above. It
// doesn't depend on the built-in kinds, which differ between versions of the program, or on whether
// a schema compiles: CheckRegister checks these before an addition is submitted. If a later version
// adds a built-in kind with the name of a registered one, the registered kind takes precedence.
type Set struct {
	additions []*addition // sorted by kind; never modified in place
	takeovers bool        // see WithTakeovers
}

// addition is an Addition with its compiled schema, shared by copies.
type addition struct {
	Addition
	compiled lazySchema
}

// NewSet returns the set with these additions, which must be sorted by kind, as
// returned by Additions.
func NewSet(additions []Addition) (Set, error) {
	var s Set
	for i, a := range additions {
		if i > 0 && additions[i-1].Kind >= a.Kind {
			return Set{}, fmt.Errorf("catalog: additions are not sorted at %q", a.Kind)
		}
		if a.Version == 0 {
			return Set{}, fmt.Errorf("catalog: addition %q has version 0", a.Kind)
		}
		if err := checkAddition(a.Kind, a.Gate, a.Schema); err != nil {
			return Set{}, err
		}
		s.additions = append(s.additions, &addition{Addition: a})
	}
	return s, s.checkSize()
}

// Same reports whether two sets are copies of the same value. It takes constant time.
func (s Set) Same(other Set) bool {
	n := len(s.additions)
	return s.takeovers == other.takeovers && n == len(other.additions) && (n == 0 || &s.additions[0] == &other.additions[0])
}

// Additions returns the additions sorted by kind. Callers must not change the
// schemas.
func (s Set) Additions() []Addition {
	list := make([]Addition, len(s.additions))
	for i, a := range s.additions {
		list[i] = a.Addition
	}
	return list
}

// Register returns s with a kind added or replaced. The result retains schema. If Register
// fails, it returns s unchanged.
func (s Set) Register(kind, gate string, schema []byte) (Set, error) {
	if err := checkAddition(kind, gate, schema); err != nil {
		return s, err
	}
	a := &addition{Addition: Addition{Kind: kind, Gate: gate, Version: s.Version(kind) + 1, Schema: schema}}
	i, found := s.find(kind)
	list := slices.Clone(s.additions)
	if found {
		list[i] = a
	} else {
		list = slices.Insert(list, i, a)
	}
	next := Set{additions: list, takeovers: s.takeovers}
	if err := next.checkSize(); err != nil {
		return s, err
	}
	return next, nil
}

// Retire returns s with a registered kind retired: events of this kind are rejected. Built-in
// kinds can't be retired.
func (s Set) Retire(kind string) (Set, error) {
	i, found := s.find(kind)
	switch {
	case !found:
		return s, fmt.Errorf("catalog: retire %q: %w", kind, ErrUnknownKind)
	case s.additions[i].Retired:
		return s, fmt.Errorf("catalog: retire %q: %w", kind, ErrRetiredKind)
	}
	list := slices.Clone(s.additions)
	// Drop the schema: entries name its version, and the catalog.register entry still has it.
	// Keep the gate, so that retiring a kind doesn't remove its gate.
	list[i] = &addition{Addition: Addition{Kind: kind, Gate: list[i].Gate, Version: list[i].Version, Retired: true, Schema: []byte("{}")}}
	return Set{additions: list, takeovers: s.takeovers}, nil
}

// Lookup returns a kind by its name. It returns false if the kind is unknown or retired.
func (s Set) Lookup(kind string) (Kind, bool) {
	if a := s.resolve(kind); a != nil {
		return a.asKind(kind), !a.Retired
	}
	return Lookup(kind)
}

// GateOf returns the gate that events of a kind pass, or passed until it was
// retired. "" means none.
func (s Set) GateOf(kind string) string {
	if a := s.resolve(kind); a != nil {
		return a.Gate
	}
	k, _ := Lookup(kind)
	return k.Gate
}

// Version returns the version of the registration that covers a kind, even if it is retired, or 0.
// The next registration has a higher one. The versions of a built-in kind are counted apart.
func (s Set) Version(kind string) uint64 {
	if a := s.nearest(kind, true); a != nil {
		return a.Version
	}
	return 0
}

// Retired reports whether a kind was registered and then retired.
func (s Set) Retired(kind string) bool {
	a := s.resolve(kind)
	return a != nil && a.Retired
}

// Kinds returns every kind that events can have, and the registered patterns, sorted by name.
func (s Set) Kinds() []Kind {
	var list []Kind
	for _, k := range kinds {
		if a := s.resolve(k.Name); a == nil {
			list = append(list, k)
		} else if a.Kind != k.Name {
			list = append(list, a.asKind(k.Name))
		}
	}
	for _, a := range s.additions {
		if !a.Retired {
			list = append(list, a.asKind(a.Kind))
		}
	}
	slices.SortFunc(list, func(a, b Kind) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Validate checks an event's payload. The error is a *FieldError, or wraps
// ErrUnknownKind or ErrRetiredKind.
func (s Set) Validate(kind, contentType string, payload []byte) error {
	if a := s.resolve(kind); a != nil {
		if a.Retired {
			return fmt.Errorf("catalog: %w: %q", ErrRetiredKind, kind)
		}
		return a.validate(contentType, payload)
	}
	i, ok := findKind(kind)
	if !ok {
		return fmt.Errorf("catalog: %w: %q", ErrUnknownKind, kind)
	}
	return kinds[i].Validate(contentType, payload)
}

// resolve returns the addition that applies to a kind or a pattern, or nil.
func (s Set) resolve(kind string) *addition {
	a := s.nearest(kind, true)
	if a != nil && a.Retired && s.takeovers {
		if _, builtIn := findKind(kind); builtIn { // it is never retired
			return s.nearest(kind, false)
		}
	}
	return a
}

// nearest returns the most specific addition that covers a kind or a pattern, or nil. Usually a retired one
// counts too, so that retiring a kind doesn't move it to the gate of a wider pattern.
func (s Set) nearest(kind string, retired bool) *addition {
	if len(s.additions) == 0 {
		return nil
	}
	exempt := builtInOrReserved
	if s.takeovers {
		exempt = fixed
	}
	for name := range covering(kind, exempt) {
		if i, found := s.find(name); found && (retired || !s.additions[i].Retired) {
			return s.additions[i]
		}
	}
	return nil
}

func (s Set) find(kind string) (int, bool) {
	return slices.BinarySearchFunc(s.additions, kind, func(a *addition, kind string) int {
		return strings.Compare(a.Kind, kind)
	})
}

func (s Set) checkSize() error {
	if len(s.additions) > MaxAdditions {
		return fmt.Errorf("catalog: %w: more than %d registered kinds", ErrLimit, MaxAdditions)
	}
	total := 0
	for _, a := range s.additions {
		total += len(a.Schema)
	}
	if total > MaxSchemas {
		return fmt.Errorf("catalog: %w: more than %d bytes of registered schemas", ErrLimit, MaxSchemas)
	}
	return nil
}

func (a *addition) asKind(name string) Kind {
	if a.Retired {
		return Kind{}
	}
	return Kind{Name: name, Gate: a.Gate, SchemaVersion: a.Version, Schema: a.Schema}
}

// checkAddition checks the form of an addition. Apart from the total size, replicas
// check nothing else.
func checkAddition(kind, gate string, schema []byte) error {
	switch {
	case !ValidName(kind) && !ValidPattern(kind):
		return fmt.Errorf("catalog: kind %q: %w", kind, ErrBadName)
	case Reserved(kind):
		return fmt.Errorf("catalog: kind %q: %w", kind, ErrReservedKind)
	case gate != "" && !ValidName(gate):
		return fmt.Errorf("catalog: gate %q: %w", gate, ErrBadName)
	case len(schema) > MaxSchema:
		return fmt.Errorf("catalog: %w: schema of %q has %d bytes, at most %d", ErrLimit, kind, len(schema), MaxSchema)
	}
	return nil
}

// CheckRegister checks a registration before a node submits it: the name is allowed, the
// gate exists and the schema compiles. The error is a *FieldError about the payload of
// catalog.register.
func (s Set) CheckRegister(kind, gate string, schema []byte) error {
	wrong := func(field, want, got string) error {
		return &FieldError{Kind: KindCatalogRegister, Field: field, Want: want, Got: got}
	}
	_, registered := s.find(kind)
	switch {
	case !ValidName(kind) && !ValidPattern(kind):
		return wrong("kind", "lower-case dotted words, at most 128 bytes", "another form")
	case Reserved(kind):
		return wrong("kind", "a name outside chain.* and governance.*", "a reserved one")
	case registered:
	case fixed(kind):
		return wrong("kind", "a name that Exonode doesn't rely on in your workspaces", "one that its audits read")
	case !s.takeovers && s.TakesOver(kind) != nil:
		return wrong("kind", "a name without built-in kinds, until all nodes are upgraded", "one that covers "+s.TakesOver(kind)[0])
	}
	if _, ok := LookupGate(gate); gate != "" && !ok {
		return wrong("gate", "a gate of the catalog, or the empty string", "an unknown one")
	}
	_, tooMuch, err := compileSchema(schema)
	if err != nil {
		return wrong("schema", "a JSON Schema", err.Error())
	}
	if tooMuch != nil {
		return wrong("schema", "a schema that is quick to check", tooMuch.Error())
	}
	if _, err := s.Register(kind, gate, schema); err != nil {
		return wrong("schema", "an addition within the limits", err.Error())
	}
	return nil
}

// ValidName reports whether name has the form of a kind's or a gate's name: at least
// two words, joined by dots, of lower-case letters, digits, "_" and "-". Each word
// starts with a letter or digit. The name has at most MaxKindName bytes.
func ValidName(name string) bool {
	if len(name) > MaxKindName {
		return false
	}
	words := 0
	start := true
	for i := range len(name) {
		switch c := name[i]; {
		case 'a' <= c && c <= 'z' || '0' <= c && c <= '9':
			if start {
				words++
			}
			start = false
		case start:
			return false
		case c == '.':
			start = true
		case c != '_' && c != '-':
			return false
		}
	}
	return words >= 2 && !start
}
