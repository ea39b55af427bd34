package catalog

import (
	"unicode/utf8"

	"github.com/exonode/exonode/internal/text/jsonscan"
)

// ReadObject returns the text of each value in a JSON object, by key. Unlike encoding/json,
// it matches keys exactly and rejects duplicate keys, so that all readers interpret a
// payload the same way.
func ReadObject(text []byte) (map[string][]byte, error) {
	s, err := newReader(text, '{', "not an object")
	if err != nil {
		return nil, err
	}
	members := map[string][]byte{}
	err = s.Object(1, func(name []byte, escaped bool) error {
		key := str(name, escaped)
		if _, ok := members[key]; ok {
			return &jsonscan.SyntaxError{Offset: s.Pos, What: "an object key twice"}
		}
		members[key], err = rawValue(s, 2)
		return err
	})
	if err != nil {
		return nil, err
	}
	return members, s.End()
}

// ReadArray returns the text of each element of a JSON array.
func ReadArray(text []byte) ([][]byte, error) {
	s, err := newReader(text, '[', "not an array")
	if err != nil {
		return nil, err
	}
	var elements [][]byte
	err = s.Array(1, func(int) error {
		e, err := rawValue(s, 2)
		elements = append(elements, e)
		return err
	})
	if err != nil {
		return nil, err
	}
	return elements, s.End()
}

// ReadString returns the value of a JSON string.
func ReadString(text []byte) (string, error) {
	s, err := newReader(text, '"', "not a string")
	if err != nil {
		return "", err
	}
	raw, escaped, err := s.Str()
	if err != nil {
		return "", err
	}
	return str(raw, escaped), s.End()
}

func newReader(text []byte, first byte, otherwise string) (*jsonscan.Scanner, error) {
	if !utf8.Valid(text) {
		return nil, &jsonscan.SyntaxError{What: "not UTF-8"}
	}
	s := &jsonscan.Scanner{Text: text}
	s.Space()
	if s.Peek() != first {
		return nil, &jsonscan.SyntaxError{Offset: s.Pos, What: otherwise}
	}
	return s, nil
}

// rawValue reads a value and returns its text.
func rawValue(s *jsonscan.Scanner, depth int) ([]byte, error) {
	start := s.Pos
	_, err := s.Value(depth)
	return s.Text[start:s.Pos], err
}
