// Package statecodec encodes and decodes the folded state. A type lists its fields once, in a method
// that takes a [Coder], and that method serves both directions:
//
//	func (n *note) code(c *codec.Coder) {
//		c.Uint(&n.sequence)
//		c.Text(&n.principal, &n.text)
//		c.Check(n.check)
//	}
//
// Each value has exactly one encoding: [Decode] encodes its result again, and rejects the data if
// the bytes differ. So a method needs no checks for trailing bytes, longer forms of a number or
// parts that are present but empty.
//
// Encoding never writes through the pointers that it is given, so it can run on a shared state.
// The package reads no clock, does no I/O and uses no maps. Packages gates and fsm call it.
package statecodec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"
)

// Format says how values are written. Both formats are frozen.
type Format uint8

const (
	// Compact writes numbers and booleans as the uvarints of encoding/binary. A string or list
	// starts with its length.
	Compact Format = iota
	// CBOR is the deterministic CBOR that package chain/cbor describes.
	CBOR
)

// CBOR's major types, and its simple value for false.
const (
	majorUint   = 0 << 5
	majorNeg    = 1 << 5
	majorBytes  = 2 << 5
	majorText   = 3 << 5
	majorArray  = 4 << 5
	majorMap    = 5 << 5
	majorSimple = 7 << 5
	simpleFalse = 20
)

var (
	errShort     = errors.New("the data ends early")
	errCanonical = errors.New("the data is not in canonical form")
)

// Coder either encodes or decodes the values that its methods point to. After the first error, it
// decodes zeros.
type Coder struct {
	format   Format
	decoding bool
	data     []byte // the output so far, or the remaining input
	mapAt    int    // offset of the map's head in the output
	err      error
}

// Encode appends the values that code lists to b.
func Encode(b []byte, format Format, code func(*Coder)) []byte {
	c := Coder{format: format, data: b}
	code(&c)
	return c.data
}

// Decode fills the values that code lists, which must start out empty. It accepts only what Encode
// writes, and keeps no reference to data.
func Decode(data []byte, format Format, code func(*Coder)) error {
	c := Coder{format: format, decoding: true, data: data}
	code(&c)
	if c.err != nil {
		return fmt.Errorf("byte %d: %w", len(data)-len(c.data), c.err)
	}
	if !bytes.Equal(Encode(make([]byte, 0, len(data)), format, code), data) {
		return errCanonical
	}
	return nil
}

// Check calls f when decoding, unless there was an error. f validates the values decoded so far, or
// derives other fields from them. Decode's error wraps the error of f.
func (c *Coder) Check(f func() error) {
	if c.decoding && c.err == nil {
		c.err = f()
	}
}

// Require fails decoding with the given reason unless ok is true.
func (c *Coder) Require(ok bool, reason string) {
	if !ok {
		c.Check(func() error { return errors.New(reason) })
	}
}

// Uint codes unsigned integers.
func (c *Coder) Uint(values ...*uint64) {
	for _, v := range values {
		Bounded(c, v, math.MaxUint64)
	}
}

// Uint63 codes unsigned integers that fit an int64, such as sequences.
func (c *Coder) Uint63(values ...*uint64) {
	for _, v := range values {
		Bounded(c, v, math.MaxInt64)
	}
}

// Int codes signed integers. Only CBOR can decode negative ones.
func (c *Coder) Int(values ...*int64) {
	for _, v := range values {
		if c.format == CBOR && (*v < 0 || c.peek()&0xe0 == majorNeg) {
			set(c, v, ^int64(c.head(majorNeg, uint64(^*v), math.MaxInt64)))
		} else {
			Bounded(c, v, math.MaxInt64)
		}
	}
}

// Bounded codes an integer from 0 to limit.
func Bounded[T uint16 | uint64 | int64](c *Coder, v *T, limit T) {
	set(c, v, T(c.head(majorUint, uint64(*v), uint64(limit))))
}

// Bool codes a boolean.
func (c *Coder) Bool(v *bool) {
	var no uint64
	if c.format == CBOR {
		no = simpleFalse
	}
	n := no
	if *v {
		n++
	}
	set(c, v, c.head(majorSimple, n, no+1) > no)
}

// Text codes strings. In CBOR, they must be valid UTF-8.
func (c *Coder) Text(values ...*string) {
	for _, v := range values {
		n := c.head(majorText, uint64(len(*v)), math.MaxInt64)
		if c.decoding {
			*v = string(c.take(n))
			c.Require(c.format != CBOR || utf8.ValidString(*v), "a text is not valid UTF-8")
		} else {
			c.data = append(c.data, *v...)
		}
	}
}

// Bytes codes a byte string.
func (c *Coder) Bytes(v *[]byte) {
	n := c.head(majorBytes, uint64(len(*v)), math.MaxInt64)
	if c.decoding {
		*v = append([]byte{}, c.take(n)...)
	} else {
		c.data = append(c.data, *v...)
	}
}

// Fixed codes a byte string of a fixed size, such as a hash. Compact omits the size.
func (c *Coder) Fixed(v []byte) {
	n := uint64(len(v))
	if c.format == CBOR {
		c.head(majorBytes, n, n)
	}
	if c.decoding {
		copy(v, c.take(n))
	} else {
		c.data = append(c.data, v...)
	}
}

// Unlimited is the limit of a list that only the size of the data bounds.
const Unlimited = math.MaxInt

// List codes a list of at most limit elements. Each element must take at least one byte.
func List[E any](c *Coder, list *[]E, limit int, code func(*E, *Coder)) {
	n := int(c.head(majorArray, uint64(len(*list)), uint64(limit)))
	for i := 0; i < n && c.err == nil; i++ {
		if c.decoding {
			*list = append(*list, *new(E))
		}
		code(&(*list)[i], c)
	}
}

// Sorted codes a list whose elements are in ascending order, without duplicates.
func Sorted[E any](c *Coder, list *[]E, limit int, compare func(a, b E) int, code func(*E, *Coder)) {
	List(c, list, limit, code)
	for i := 1; c.decoding && c.err == nil && i < len(*list); i++ {
		c.Require(compare((*list)[i-1], (*list)[i]) < 0, "a list is not sorted, or has an element twice")
	}
}

// String codes an element of a list of strings.
func String(v *string, c *Coder) { c.Text(v) }

// Pointer turns the code for a value into the code for a pointer to it, which must not be nil when
// encoding.
func Pointer[E any](code func(*E, *Coder)) func(**E, *Coder) {
	return func(p **E, c *Coder) {
		if c.decoding {
			*p = new(E)
		}
		code(*p, c)
	}
}

// Section codes an optional part in the Compact format: its tag, its size and its values. It writes
// nothing unless present is true, so a new section doesn't change the encodings that don't use it.
// Sections come last, and their tags are distinct and below 128. Decoding ignores present.
func (c *Coder) Section(tag byte, present bool, code func(*Coder)) {
	if !c.has(tag, present) {
		return
	}
	c.head(majorUint, uint64(tag), uint64(tag))
	if c.decoding {
		c.Uint(new(uint64)) // Decode's comparison checks the size
		code(c)
		return
	}
	start := len(c.data)
	code(c)
	c.data = slices.Insert(c.data, start, binary.AppendUvarint(nil, uint64(len(c.data)-start))...)
}

// Tuple starts a CBOR array of n values, which the caller codes next.
func (c *Coder) Tuple(n uint64) { c.head(majorArray, n, n) }

// Map starts a CBOR map, which must be the outermost value. The caller codes its fields with Key and
// Optional, in ascending order of their keys. Keys range from 0 to 22.
func (c *Coder) Map() {
	c.mapAt = len(c.data)
	c.head(majorMap, 0, 23)
}

// Key starts a field of the map. It returns c, with which the caller codes the field's value.
func (c *Coder) Key(key byte) *Coder {
	c.Require(c.has(key, true), "a field is missing")
	c.head(majorUint, uint64(key), uint64(key))
	if !c.decoding {
		c.data[c.mapAt]++ // the head contains the number of fields
	}
	return c
}

// Optional starts a field of the map if it is present, and reports whether the caller must code its
// value. Decoding ignores present.
func (c *Coder) Optional(key byte, present bool) bool {
	present = c.has(key, present)
	if present {
		c.Key(key)
	}
	return present
}

// has reports whether the section or field with the given key comes next.
func (c *Coder) has(key byte, present bool) bool {
	if c.decoding {
		return c.peek() == key
	}
	return present
}

// peek returns the next byte of the input, or 0xff if there is none.
func (c *Coder) peek() byte {
	if !c.decoding || c.err != nil || len(c.data) == 0 {
		return 0xff
	}
	return c.data[0]
}

// head encodes and returns v, or decodes a number of at most limit. Only CBOR uses the major type.
func (c *Coder) head(major byte, v, limit uint64) uint64 {
	switch {
	case !c.decoding && c.format == Compact:
		c.data = binary.AppendUvarint(c.data, v)
		return v
	case !c.decoding:
		c.data = appendHead(c.data, major, v)
		return v
	case c.format == Compact:
		var size int
		v, size = binary.Uvarint(c.data)
		c.Require(size > 0, "a number ends early or is too large")
		c.take(uint64(size))
	default:
		v = c.readHead(major)
	}
	c.Require(v <= limit, "a number or length is above its limit")
	if c.err != nil {
		return 0
	}
	return v
}

// appendHead appends the head of a CBOR item. Numbers from 24 on follow in 1, 2, 4 or 8 bytes.
// It repeats package chain/cbor, because packages in internal may not import chain.
func appendHead(b []byte, major byte, v uint64) []byte {
	if v < 24 {
		return append(b, major|byte(v))
	}
	info := byte(24)
	size := 1
	for size < 8 && v>>(8*size) != 0 {
		info++
		size = 2 * size
	}
	return append(append(b, major|info), binary.BigEndian.AppendUint64(nil, v)[8-size:]...)
}

func (c *Coder) readHead(major byte) (v uint64) {
	info := c.peek() ^ major
	c.take(1)
	c.Require(info < 28, "an item has the wrong type")
	if info < 24 || c.err != nil {
		return uint64(info)
	}
	for _, b := range c.take(1 << (info - 24)) {
		v = v<<8 | uint64(b)
	}
	return v
}

// take removes n bytes from the input and returns them.
func (c *Coder) take(n uint64) (b []byte) {
	if c.err == nil && n > uint64(len(c.data)) {
		c.err = errShort
	}
	if c.err == nil {
		b = c.data[:n]
		c.data = c.data[n:]
	}
	return b
}

// set stores a decoded value. It does nothing when encoding.
func set[T any](c *Coder, to *T, v T) {
	if c.decoding {
		*to = v
	}
}
