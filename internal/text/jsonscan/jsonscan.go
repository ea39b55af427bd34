// Package jsonscan walks over JSON text without building values, which is several times faster than encoding/json.
// It doesn't check that the text is UTF-8. Packages catalog and api/cloudevents check payloads and requests with it.
package jsonscan

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxDepth is the maximum nesting depth of arrays and objects in a payload. The payload itself
// is the first level.
const maxDepth = 64

// A Scanner walks over JSON text (RFC 8259) without building values. Its methods
// start at the first byte of a value and leave Pos after its last byte. The first
// error ends the walk.
type Scanner struct {
	Text []byte
	Pos  int
}

// Token is the type of a value. The zero Token means that there is no value.
type Token uint8

// The types of values.
const (
	String Token = 1 + iota
	Integer
	Number // with a fraction or an exponent
	Boolean
	Array
	Object
	Null
)

var tokenNames = [...]string{"nothing", "string", "integer", "number", "boolean", "array", "object", "null"}

// String returns the type's name in JSON Schema.
func (t Token) String() string { return tokenNames[t] }

// Valid is json.Valid, but several times faster for valid text that isn't nested deeply.
func Valid(text []byte) bool {
	s := Scanner{Text: text}
	s.Space()
	_, err := s.Value(1)
	return err == nil && s.End() == nil || json.Valid(text)
}

// SyntaxError reports malformed JSON.
type SyntaxError struct {
	Offset int
	What   string
}

// Error implements error.
func (e *SyntaxError) Error() string { return fmt.Sprintf("%s at offset %d", e.What, e.Offset) }

func (s *Scanner) fail(what string) error {
	if s.Pos >= len(s.Text) {
		return &SyntaxError{Offset: s.Pos, What: "unexpected end"}
	}
	return &SyntaxError{Offset: s.Pos, What: what}
}

// Peek returns the next byte, or 0 at the end.
func (s *Scanner) Peek() byte {
	if s.Pos < len(s.Text) {
		return s.Text[s.Pos]
	}
	return 0
}

// Space skips white space.
func (s *Scanner) Space() {
	for s.Pos < len(s.Text) {
		switch s.Text[s.Pos] {
		case ' ', '\t', '\n', '\r':
			s.Pos++
		default:
			return
		}
	}
}

// End returns an error unless only white space is left.
func (s *Scanner) End() error {
	s.Space()
	if s.Pos < len(s.Text) {
		return s.fail("text after the value")
	}
	return nil
}

// Value reads any value. depth is its nesting level, which is 1 for the payload itself.
func (s *Scanner) Value(depth int) (Token, error) {
	switch c := s.Peek(); c {
	case '"':
		_, _, err := s.Str()
		return String, err
	case '{':
		return Object, s.Object(depth, func(_ []byte, _ bool) error {
			_, err := s.Value(depth + 1)
			return err
		})
	case '[':
		return Array, s.Array(depth, func(int) error {
			_, err := s.Value(depth + 1)
			return err
		})
	case 't':
		return Boolean, s.literal("true")
	case 'f':
		return Boolean, s.literal("false")
	case 'n':
		return Null, s.literal("null")
	default:
		if c == '-' || isDigit(c) {
			return s.number()
		}
		return 0, s.fail("no value")
	}
}

// Object reads an object. It calls member before each value, and member must read that value.
// key is the raw text between the quotes, and escaped reports whether it contains escapes.
func (s *Scanner) Object(depth int, member func(key []byte, escaped bool) error) error {
	if depth > maxDepth {
		return s.fail("nesting too deep")
	}
	s.Pos++ // {
	s.Space()
	if s.Peek() == '}' {
		s.Pos++
		return nil
	}
	for {
		s.Space()
		if s.Peek() != '"' {
			return s.fail("no object key")
		}
		key, escaped, err := s.Str()
		if err != nil {
			return err
		}
		s.Space()
		if s.Peek() != ':' {
			return s.fail("no colon after an object key")
		}
		s.Pos++
		s.Space()
		if err := member(key, escaped); err != nil {
			return err
		}
		s.Space()
		switch s.Peek() {
		case ',':
			s.Pos++
		case '}':
			s.Pos++
			return nil
		default:
			return s.fail("no comma or brace after an object member")
		}
	}
}

// Array reads an array. It calls element before each element, and element must
// read it.
func (s *Scanner) Array(depth int, element func(i int) error) error {
	if depth > maxDepth {
		return s.fail("nesting too deep")
	}
	s.Pos++ // [
	s.Space()
	if s.Peek() == ']' {
		s.Pos++
		return nil
	}
	for i := 0; ; i++ {
		s.Space()
		if err := element(i); err != nil {
			return err
		}
		s.Space()
		switch s.Peek() {
		case ',':
			s.Pos++
		case ']':
			s.Pos++
			return nil
		default:
			return s.fail("no comma or bracket after an array element")
		}
	}
}

func (s *Scanner) literal(word string) error {
	for i := range len(word) {
		if s.Peek() != word[i] {
			return s.fail("no value")
		}
		s.Pos++
	}
	return nil
}

// number reads a number. It returns Integer if there is no fraction or exponent.
func (s *Scanner) number() (Token, error) {
	kind := Integer
	if s.Peek() == '-' {
		s.Pos++
	}
	if s.Peek() == '0' {
		s.Pos++
	} else if err := s.digits(); err != nil {
		return 0, err
	}
	if s.Peek() == '.' {
		kind = Number
		s.Pos++
		if err := s.digits(); err != nil {
			return 0, err
		}
	}
	if c := s.Peek(); c == 'e' || c == 'E' {
		kind = Number
		s.Pos++
		if c := s.Peek(); c == '+' || c == '-' {
			s.Pos++
		}
		if err := s.digits(); err != nil {
			return 0, err
		}
	}
	return kind, nil
}

// digits reads at least one digit.
func (s *Scanner) digits() error {
	if !isDigit(s.Peek()) {
		return s.fail("no digit")
	}
	for isDigit(s.Peek()) {
		s.Pos++
	}
	return nil
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// Str reads a string and returns the raw text between its quotes.
func (s *Scanner) Str() (raw []byte, escaped bool, err error) {
	s.Pos++ // "
	start := s.Pos
	for s.Pos < len(s.Text) {
		switch c := s.Text[s.Pos]; {
		case c == '"':
			raw = s.Text[start:s.Pos]
			s.Pos++
			return raw, escaped, nil
		case c == '\\':
			escaped = true
			s.Pos++
			if err := s.escape(); err != nil {
				return nil, false, err
			}
		case c < ' ':
			return nil, false, s.fail("control character in a string")
		default:
			s.Pos += plainBytes(s.Text[s.Pos:])
		}
	}
	return nil, false, s.fail("")
}

// plainBytes counts the bytes before the first quote, backslash or control character.
func plainBytes(text []byte) int {
	for i, c := range text {
		if c == '"' || c == '\\' || c < ' ' {
			return i
		}
	}
	return len(text)
}

// escape reads the rest of an escape sequence after the backslash.
func (s *Scanner) escape() error {
	switch s.Peek() {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		s.Pos++
		return nil
	case 'u':
		s.Pos++
		for range 4 {
			if _, ok := hexDigit(s.Peek()); !ok {
				return s.fail("no hexadecimal digit")
			}
			s.Pos++
		}
		return nil
	}
	return s.fail("unknown escape")
}

func hexDigit(c byte) (rune, bool) {
	switch {
	case isDigit(c):
		return rune(c - '0'), true
	case 'a' <= c && c <= 'f':
		return rune(c-'a') + 10, true
	case 'A' <= c && c <= 'F':
		return rune(c-'A') + 10, true
	}
	return 0, false
}

// Unescape decodes the raw text that Str returned. Like encoding/json, it replaces an unpaired
// surrogate by U+FFFD.
func Unescape(raw []byte) string {
	out := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); {
		if raw[i] != '\\' {
			out = append(out, raw[i])
			i++
			continue
		}
		i += 2
		switch c := raw[i-1]; c {
		case 'b', 'f', 'n', 'r', 't':
			out = append(out, "\b\f\n\r\t"[strings.IndexByte("bfnrt", c)])
		case 'u':
			r := hex4(raw[i:])
			i += 4
			if utf16.IsSurrogate(r) {
				low := rune(utf8.RuneError)
				if i+6 <= len(raw) && raw[i] == '\\' && raw[i+1] == 'u' {
					low = hex4(raw[i+2:])
				}
				r = utf16.DecodeRune(r, low)
				if r != utf8.RuneError {
					i += 6
				}
			}
			out = utf8.AppendRune(out, r)
		default: // ", \ and /
			out = append(out, c)
		}
	}
	return string(out)
}

func hex4(digits []byte) (r rune) {
	for _, c := range digits[:4] {
		d, _ := hexDigit(c)
		r = r<<4 | d
	}
	return r
}
