package cbor

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"unicode/utf8"
)

// Reader reads items in order. After the first error, all calls return zero values, and Err and
// Done return that error. So a caller can read a whole value and check once. A Reader must only be
// used by one goroutine.
type Reader struct {
	data []byte
	// text contains the same bytes as data, if the reader shares strings.
	text string
	off  int
	err  error
}

// NewReader returns a reader for data. It returns byte strings as parts of data, and text strings
// as copies.
func NewReader(data []byte) Reader { return Reader{data: data} }

// NewSharedReader returns a reader for data whose text strings are all parts of one copy of data.
// This takes a single allocation, but each string keeps the whole copy alive. Use strings.Clone for
// strings that outlive the others.
func NewSharedReader(data []byte) Reader { return NewTextReader(data, string(data)) }

// NewTextReader returns a reader for data whose text strings are parts of text. text must contain
// the same bytes as data.
func NewTextReader(data []byte, text string) Reader { return Reader{data: data, text: text} }

// Err returns the first error, a [*Error], or nil.
func (r *Reader) Err() error { return r.err }

// Done returns the first error. Remaining data is also an error.
func (r *Reader) Done() error {
	if r.err == nil && r.off < len(r.data) {
		r.Fail(r.off, "data after the end of the value")
	}
	return r.err
}

// Offset returns the position of the next item.
func (r *Reader) Offset() int { return r.off }

// Fail reports an error that the caller has found in the item at an offset. It has no effect after
// an earlier error.
func (r *Reader) Fail(offset int, reason string) {
	if r.err == nil {
		r.err = &Error{Offset: offset, Reason: reason}
		r.off = len(r.data)
	}
}

// Peek returns the type of the next item without reading it.
func (r *Reader) Peek() Type {
	if r.err != nil || r.off >= len(r.data) {
		return Invalid
	}
	switch b := r.data[r.off]; {
	case b == simpleFalse || b == simpleTrue:
		return Bool
	case b>>5 <= 5:
		return Type(b>>5) + Uint
	}
	return Invalid
}

// Uint reads an unsigned integer.
func (r *Reader) Uint() uint64 {
	if r.off < len(r.data) {
		if c := r.data[r.off]; c < 24 {
			r.off++
			return uint64(c)
		}
	}
	return r.head(majorUint)
}

// Int reads an integer that fits in an int64.
func (r *Reader) Int() int64 {
	start := r.off
	major := byte(majorUint)
	if r.Peek() == Negative {
		major = majorNeg
	}
	v := r.head(major)
	if v > math.MaxInt64 {
		r.Fail(start, "integer does not fit 64 bits with sign")
		return 0
	}
	if major == majorNeg && r.err == nil {
		return -1 - int64(v)
	}
	return int64(v)
}

// Bytes reads a byte string. The result is a part of the reader's data, with its capacity limited
// to its length.
func (r *Reader) Bytes() []byte {
	off, n := r.str(majorBytes)
	return r.data[off : off+n : off+n]
}

// Fixed reads a byte string of exactly len(dst) bytes into dst.
func (r *Reader) Fixed(dst []byte) {
	start := r.off
	off, n := r.str(majorBytes)
	if r.err == nil && n != len(dst) {
		r.Fail(start, fmt.Sprintf("byte string of %d bytes, want %d", n, len(dst)))
		return
	}
	copy(dst, r.data[off:off+n])
}

// Text reads a text string.
func (r *Reader) Text() string {
	off, n := r.validText()
	return r.textAt(off, n)
}

// TextBytes reads a text string as a part of the reader's data, without an
// allocation.
func (r *Reader) TextBytes() []byte {
	off, n := r.validText()
	return r.data[off : off+n : off+n]
}

func (r *Reader) textAt(off, n int) string {
	if r.text != "" {
		return r.text[off : off+n]
	}
	return string(r.data[off : off+n])
}

// validText reads a text string and returns its position.
func (r *Reader) validText() (off, n int) {
	start := r.off
	off, n = r.str(majorText)
	if !utf8.Valid(r.data[off : off+n]) {
		r.Fail(start, "text is not valid UTF-8")
		return 0, 0
	}
	return off, n
}

// Bool reads a boolean.
func (r *Reader) Bool() bool {
	if r.Peek() != Bool {
		r.mismatch(Bool)
		return false
	}
	r.off++
	return r.data[r.off-1] == simpleTrue
}

// Skip skips an item with everything in it. It only checks the lengths.
func (r *Reader) Skip() {
	// Local variables make the loop several times faster.
	data := r.data
	off := r.off
	for items := 1; items > 0; items-- {
		if off >= len(data) {
			r.Fail(len(data), "unexpected end of the data")
			return
		}
		start := off
		c := data[off]
		n := uint64(c & 0x1f)
		off++
		if n >= 24 {
			size := 1 << (n - 24)
			if size > 8 || size > len(data)-off {
				r.Fail(start, "bad length")
				return
			}
			n = 0
			for _, digit := range data[off : off+size] {
				n = n<<8 | uint64(digit)
			}
			off += size
		}
		switch major := c & 0xe0; {
		case major <= majorNeg, c == simpleFalse, c == simpleTrue:
		case major > majorMap:
			r.Fail(start, "unknown type of item")
			return
		case n > uint64(len(data)-off), items > len(data):
			r.Fail(start, "item goes beyond the end of the data")
			return
		case major <= majorText:
			off += int(n)
		case major == majorArray:
			items += int(n)
		default:
			items += 2 * int(n)
		}
	}
	r.off = off
}

// Array reads the head of an array and returns the number of items. The number is never larger than
// the remaining data allows.
func (r *Reader) Array() int { return r.count(majorArray, 1) }

// Map reads the head of a map with unsigned integer keys. The caller reads a value each time Next
// returns true.
func (r *Reader) Map() Fields { return Fields{r: r, left: r.count(majorMap, 2)} }

// TextMap reads the head of a map with text keys. The caller reads a value each time Next returns
// true.
func (r *Reader) TextMap() Attributes { return Attributes{r: r, left: r.count(majorMap, 2)} }

// Fields iterates over a map with unsigned integer keys.
type Fields struct {
	r    *Reader
	left int
	min  uint64 // the smallest key that may follow
	key  uint64
	at   int
}

// Len returns the number of remaining pairs.
func (f *Fields) Len() int { return f.left }

// Next reads the next key. It returns false at the end of the map and after an error.
func (f *Fields) Next() bool {
	r := f.r
	// After an error, the offset is at the end of the data.
	if f.left > 0 && r.off < len(r.data) {
		if c := uint64(r.data[r.off]); c < 24 && c >= f.min {
			f.left--
			f.at = r.off
			f.key = c
			f.min = c + 1
			r.off++
			return true
		}
	}
	return f.next()
}

func (f *Fields) next() bool {
	if f.left == 0 || f.r.err != nil {
		return false
	}
	f.left--
	f.at = f.r.off
	f.key = f.r.Uint()
	if f.key < f.min || f.key == math.MaxUint64 && f.left > 0 {
		f.r.Fail(f.at, "map keys are not in ascending order")
	}
	f.min = f.key + 1
	return f.r.err == nil
}

// Key returns the current key.
func (f *Fields) Key() uint64 { return f.key }

// Unknown reports that the current key isn't part of the format.
func (f *Fields) Unknown() { f.r.Fail(f.at, fmt.Sprintf("unknown key %d", f.key)) }

// Attributes iterates over a map with text keys.
type Attributes struct {
	r    *Reader
	left int
	// The position of the key in the data. Plain numbers allow a Reader to stay on the stack.
	off, n int
	any    bool
}

// Len returns the number of remaining pairs.
func (a *Attributes) Len() int { return a.left }

// Next reads the next key. It returns false at the end of the map and after an error.
func (a *Attributes) Next() bool {
	if a.left == 0 || a.r.err != nil {
		return false
	}
	a.left--
	start := a.r.off
	off, n := a.r.validText()
	if a.any && a.r.err == nil {
		previous := a.r.data[a.off : a.off+a.n]
		key := a.r.data[off : off+n]
		if n < a.n || n == a.n && bytes.Compare(previous, key) >= 0 {
			a.r.Fail(start, "map keys are not in ascending order")
		}
	}
	a.off = off
	a.n = n
	a.any = true
	return a.r.err == nil
}

// Key returns the current key.
func (a *Attributes) Key() string { return a.r.textAt(a.off, a.n) }

// count reads the head of an array or map whose elements each have at least size bytes.
func (r *Reader) count(major byte, size int) int {
	start := r.off
	n := r.head(major)
	if n > uint64((len(r.data)-r.off)/size) {
		r.Fail(start, "more elements than data")
		return 0
	}
	return int(n)
}

// str reads the head of a string and skips its content. It returns the content's offset and length.
func (r *Reader) str(major byte) (off, n int) {
	start := r.off
	// Fast path: almost all strings are shorter than 256 bytes, so their head has one or two bytes.
	if start+1 < len(r.data) {
		n := int(r.data[start]) - int(major)
		if n >= 0 && n < 24 && n <= len(r.data)-start-1 {
			r.off = start + 1 + n
			return start + 1, n
		}
		if k := int(r.data[start+1]); n == 24 && k >= 24 && k <= len(r.data)-start-2 {
			r.off = start + 2 + k
			return start + 2, k
		}
	}
	v := r.head(major)
	if v > uint64(len(r.data)-r.off) {
		r.Fail(start, "string goes beyond the end of the data")
		return 0, 0
	}
	off = r.off
	r.off += int(v)
	return off, int(v)
}

// head reads the head of an item, which must have the given major type and the shortest form.
func (r *Reader) head(major byte) uint64 {
	if r.err != nil {
		return 0
	}
	if r.off >= len(r.data) {
		r.Fail(len(r.data), "unexpected end of the data")
		return 0
	}
	c := r.data[r.off]
	if c&0xe0 != major {
		r.mismatch(Type(major>>5) + Uint)
		return 0
	}
	info := c & 0x1f
	if info < 24 {
		r.off++
		return uint64(info)
	}
	return r.longHead(info)
}

func (r *Reader) longHead(info byte) uint64 {
	rest := r.data[r.off+1:]
	if info > 27 {
		r.Fail(r.off, "reserved or indefinite length")
		return 0
	}
	size := 1 << (info - 24)
	if len(rest) < size {
		r.Fail(r.off, "unexpected end of the data")
		return 0
	}
	var v, least uint64
	switch size {
	case 1:
		v = uint64(rest[0])
		least = 24
	case 2:
		v = uint64(binary.BigEndian.Uint16(rest))
		least = 1 << 8
	case 4:
		v = uint64(binary.BigEndian.Uint32(rest))
		least = 1 << 16
	case 8:
		v = binary.BigEndian.Uint64(rest)
		least = 1 << 32
	}
	if v < least {
		r.Fail(r.off, "integer or length is not in its shortest form")
		return 0
	}
	r.off += 1 + size
	return v
}

func (r *Reader) mismatch(want Type) {
	if r.err != nil {
		return
	}
	if r.off >= len(r.data) {
		r.Fail(len(r.data), "unexpected end of the data")
		return
	}
	r.Fail(r.off, fmt.Sprintf("%v, want %v", r.Peek(), want))
}
