package mapping

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/plaintext"
)

// Split returns the records of a delivery, byte for byte. The body has JSON objects, or arrays of them.
// If the Spec has Each, the records are in that array of each object. More than limit records are an
// error. Errors are *api.Error.
func (m *Mapping) Split(body []byte, limit int) ([][]byte, error) {
	malformed := func(format string, args ...any) error {
		return &api.Error{Code: api.Malformed, Message: fmt.Sprintf(format, args...), Hint: "send JSON objects in UTF-8"}
	}
	if !utf8.Valid(body) {
		return nil, malformed("the body is not UTF-8")
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return nil, malformed("the body is empty")
	}
	var records [][]byte
	for values := json.NewDecoder(bytes.NewReader(body)); ; {
		var value json.RawMessage
		if err := values.Decode(&value); errors.Is(err, io.EOF) {
			return records, nil
		} else if err != nil {
			return nil, malformed("the body is not JSON: %v", plaintext.JSONError(err, body))
		}
		if m.each != "" {
			if value = (&record{payload: value}).at(m.each); value == nil || value[0] != '[' {
				return nil, malformed("the body has no array at %s", m.each)
			}
		}
		elements := json.NewDecoder(bytes.NewReader(value))
		if value[0] == '[' {
			_, _ = elements.Token() // value is valid JSON
		}
		for elements.More() {
			var one json.RawMessage
			if err := elements.Decode(&one); err != nil || one[0] != '{' {
				return nil, malformed("record %d is not a JSON object", len(records)+1)
			}
			if records = append(records, one); len(records) > limit {
				return nil, &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the body has more than %d records", limit), Hint: "send smaller batches"}
			}
		}
	}
}
