package cloudevents

import (
	"bytes"
	"encoding/json"
	"iter"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/jsonscan"
)

// A text is validated once. The other functions in this file then split it without decoding or
// copying anything. They must get only valid JSON.

// byteOrderMark starts a text that some Windows programs write.
const byteOrderMark = "\ufeff"

// validate returns the JSON value that is all of text, without white space before it.
func validate(text []byte) ([]byte, *api.Error) {
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	if !utf8.Valid(text) {
		return nil, malformed("the text is not valid UTF-8")
	}
	if jsonscan.Valid(text) {
		return bytes.TrimLeft(text, " \t\r\n"), nil
	}
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage)); err != nil {
		return nil, syntax(err)
	}
	return nil, malformed("unexpected data after the JSON text")
}

// elements yields the elements of an array.
func elements(array []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for value, rest := next(array[1:]); value != nil && yield(value); {
			value, rest = next(rest)
		}
	}
}

// members yields the names of an object, still in quotes, and their values.
func members(object []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		var value []byte
		for name, rest := next(object[1:]); name != nil; name, rest = next(rest) {
			value, rest = next(rest)
			if !yield(name, value) {
				return
			}
		}
	}
}

// next returns the next name or value within an array or object, or nil at its closing bracket.
func next(text []byte) (value, rest []byte) {
	for separates(text[0]) {
		text = text[1:]
	}
	end := 0
	switch text[0] {
	case ']', '}':
		return nil, nil
	case '"':
		end = stringEnd(text, 0)
	case '[', '{':
		end = bracketEnd(text)
	default:
		for !separates(text[end]) && text[end] != ']' && text[end] != '}' {
			end++
		}
	}
	return text[:end], text[end:]
}

// separates reports whether c is white space, a comma or a colon.
func separates(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

// stringEnd returns the index after the string that starts at an index.
func stringEnd(text []byte, start int) int {
	i := start + 1
	quote := i + bytes.IndexByte(text[i:], '"')
	if text[quote-1] != '\\' {
		return quote + 1
	}
	// That quote may be escaped.
	for ; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i + 1
}

// bracketEnd returns the length of the array or object that text starts with.
func bracketEnd(text []byte) int {
	for i, depth := 0, 0; ; i++ {
		switch text[i] {
		case '"':
			i = stringEnd(text, i) - 1
		case '[', '{':
			depth++
		case ']', '}':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
}

// unquoted decodes a string. Half of a surrogate pair becomes U+FFFD.
func unquoted(raw []byte) string {
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1])
	}
	var s string
	_ = json.Unmarshal(raw, &s) // it is a valid string
	return s
}
