// Package fields reads the fields of a JSON object for the fold. It accepts the same bytes in every
// version, which encoding/json doesn't promise. It is pure. Packages gates and fsm call it.
package fields

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	"github.com/exonode/exonode/catalog"
)

// Reader reads the fields of one object. Absent fields are zero, unless a method says that it
// requires them. Read all fields, then check Err once.
type Reader struct {
	// Members has the JSON text of each field.
	Members map[string][]byte
	// Err is the first error. It names the field.
	Err error
}

// Read returns a Reader for an object. If the text isn't one, the Reader has no fields and an Err.
func Read(text []byte) *Reader {
	members, err := catalog.ReadObject(text)
	if err != nil {
		return &Reader{Err: err}
	}
	return &Reader{Members: members}
}

// Fail records an error about a field, unless err is nil or there is an earlier error.
func (r *Reader) Fail(name string, err error) {
	if r.Err == nil && err != nil {
		r.Err = fmt.Errorf("%s: %w", name, err)
	}
}

// Has reports whether the object has a field.
func (r *Reader) Has(name string) bool {
	_, ok := r.Members[name]
	return ok
}

// Require records an error if one of the fields is absent.
func (r *Reader) Require(names ...string) {
	for _, name := range names {
		if !r.Has(name) {
			r.Fail(name, errors.New("is missing"))
		}
	}
}

// Value reads a field with a parser.
func Value[T any](r *Reader, name string, parse func([]byte) (T, error)) (v T) {
	if text, ok := r.Members[name]; ok {
		var err error
		v, err = parse(text)
		r.Fail(name, err)
	}
	return v
}

// Text reads a string.
func (r *Reader) Text(name string) string { return Value(r, name, catalog.ReadString) }

// List reads an array, and returns the JSON text of its elements.
func (r *Reader) List(name string) [][]byte { return Value(r, name, catalog.ReadArray) }

// Texts reads an array of strings.
func Texts[T ~string](r *Reader, name string) (texts []T) {
	for _, element := range r.List(name) {
		s, err := catalog.ReadString(element)
		r.Fail(name, err)
		texts = append(texts, T(s))
	}
	return texts
}

// Objects reads an array of objects.
func Objects[T any](r *Reader, name string, read func(*Reader) T) (list []T) {
	for i, element := range r.List(name) {
		object := Read(element)
		list = append(list, read(object))
		r.Fail(fmt.Sprintf("%s[%d]", name, i), object.Err)
	}
	return list
}

// Number reads an integer from 0 to math.MaxInt64, which is required.
func (r *Reader) Number(name string) uint64 {
	r.Require(name)
	// In base ten, ParseUint accepts neither "+" nor "_", so it accepts no more than JSON does.
	return Value(r, name, func(text []byte) (uint64, error) { return strconv.ParseUint(string(text), 10, 63) })
}

// Integer reads an integer from 0 to limit.
func (r *Reader) Integer(name string, limit int64) int64 {
	return Value(r, name, func(text []byte) (int64, error) {
		n, err := strconv.ParseInt(string(text), 10, 64)
		if err == nil && (n < 0 || n > limit) {
			err = fmt.Errorf("out of range: %d is not in 0 to %d", n, limit)
		}
		return n, err
	})
}

// Hex reads bytes in lower-case hexadecimal.
func (r *Reader) Hex(name string) []byte {
	text := r.Text(name)
	b, err := hex.DecodeString(text)
	if err == nil && hex.EncodeToString(b) != text {
		err = errors.New("not in lower case")
	}
	r.Fail(name, err)
	return b
}

// Hex32 reads 32 bytes in lower-case hexadecimal, such as a hash or key. They are required.
func (r *Reader) Hex32(name string) (v [32]byte) {
	b := r.Hex(name)
	if len(b) != len(v) {
		r.Fail(name, fmt.Errorf("%d bytes, want %d", len(b), len(v)))
	}
	copy(v[:], b)
	return v
}
