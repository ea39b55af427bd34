// Package catalog holds the event kinds and the gates as data: what a kind's
// payload must contain, which gate it passes, and the effect of each gate.
//
// The source is catalog/data. The tables, the constants (KindAgentSpawn,
// GateAgentSpawn) and the payload types (AgentSpawn) are generated from it. A Set
// adds the kinds that a chain registered. The leader validates payloads with it
// before it accepts an event. Clients use the constants and payload types.
//
// Chains outlive binaries, so a released kind's payload only changes with a new
// version of its schema. The package does no I/O, doesn't know policy and
// compiles to WebAssembly.
package catalog

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/exonode/exonode/internal/text/jsonscan"
)

//go:generate go run ./internal/gen

// SystemWorkspace is the workspace that only nodes write to.
const SystemWorkspace = "system"

// Kind is the type of an event.
type Kind struct {
	// Name is the kind's name: lower-case words joined by dots, such as "agent.spawn".
	Name string
	// Subsystem is the group that a built-in kind belongs to. It is "" for registered kinds.
	Subsystem string
	// Item is the compliance item that the kind covers, or "" if there is none.
	Item string
	// Gate is the gate that an event of this kind passes, or "" if there is none.
	Gate string
	// SchemaVersion is the version of the payload's schema, starting at 1.
	SchemaVersion uint64
	// Fields lists the known fields of the payload, which is a JSON object. Other fields are
	// allowed. The list is empty for registered kinds. Callers must not change it.
	Fields []Field
	// Schema is the JSON Schema of a registered kind's payload. It is nil for built-in kinds.
	// Callers must not change it.
	Schema []byte
}

// Field is one field of a payload.
type Field struct {
	Name string
	Type Type
	// Elem is the type of an array's elements. If it is 0, they aren't checked.
	Elem Type
	// Optional fields may be absent. If present, they have Type.
	Optional bool
}

// Type is a JSON type.
type Type uint8

// The types. An integer is a JSON number without a fraction or exponent that fits into an
// int64. Every integer is also a number.
const (
	TypeString Type = 1 + iota
	TypeInteger
	TypeNumber
	TypeBoolean
	TypeArray
	TypeObject
)

// String returns the type's name in JSON Schema.
func (t Type) String() string {
	if t < TypeString || t > TypeObject {
		return "unknown"
	}
	return t.token().String()
}

// token returns the token of a valid type. Both lists have the same order.
func (t Type) token() jsonscan.Token { return jsonscan.Token(t) }

// fits reports whether a value with a token has the type.
func (t Type) fits(got jsonscan.Token) bool {
	return got != jsonscan.Null && got == t.token() || got == jsonscan.Integer && t == TypeNumber
}

// Gate is a named check on an action.
type Gate struct {
	Name string
	// Effect is the minimum effect of an event that passes the gate, in ten-thousandths: risk,
	// fairness, privacy, novelty, security.
	Effect  [5]uint16
	Purpose string
}

// Lookup returns a built-in kind.
func Lookup(kind string) (Kind, bool) {
	i, ok := findKind(kind)
	if !ok {
		return Kind{}, false
	}
	return kinds[i], true
}

// kindPlaces has the index of each built-in kind.
var kindPlaces = sync.OnceValue(func() map[string]int {
	places := make(map[string]int, len(kinds))
	for i := range kinds {
		places[kinds[i].Name] = i
	}
	return places
})

func findKind(name string) (int, bool) {
	i, ok := kindPlaces()[name]
	return i, ok
}

// Kinds returns the built-in kinds, sorted by name.
func Kinds() []Kind { return slices.Clone(kinds[:]) }

// LookupGate returns a gate.
func LookupGate(name string) (Gate, bool) {
	i, ok := slices.BinarySearchFunc(gates[:], name, func(g Gate, name string) int { return strings.Compare(g.Name, name) })
	if !ok {
		return Gate{}, false
	}
	return gates[i], true
}

// Gates returns the gates, sorted by name.
func Gates() []Gate { return slices.Clone(gates[:]) }

// Reserved reports whether events of a kind are only allowed in workspace
// system.
func Reserved(kind string) bool {
	return strings.HasPrefix(kind, "chain.") || strings.HasPrefix(kind, "governance.")
}

// List is an array in a payload; nil is the empty array.
type List[T any] []T

// MarshalJSON implements json.Marshaler.
func (l List[T]) MarshalJSON() ([]byte, error) {
	if l == nil {
		return []byte("[]"), nil
	}
	return json.Marshal([]T(l))
}

// Object is a JSON object in a payload, as text; nil is the empty object.
type Object json.RawMessage

// MarshalJSON implements json.Marshaler.
func (o Object) MarshalJSON() ([]byte, error) {
	if o == nil {
		return []byte("{}"), nil
	}
	return o, nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *Object) UnmarshalJSON(text []byte) error {
	*o = slices.Clone(text)
	return nil
}
