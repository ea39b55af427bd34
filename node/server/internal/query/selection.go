package query

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Selection is a selection in a request's body. A value may be a number, such as a preview's chain_size, and the
// filter person may be a list.
type Selection map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (s *Selection) UnmarshalJSON(text []byte) error {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(text, &members); err != nil {
		return fmt.Errorf("the selection is not an object: %w", err)
	}
	*s = make(Selection, len(members))
	for name, raw := range members {
		var value string
		var number json.Number
		var list []string
		switch {
		case json.Unmarshal(raw, &value) == nil:
		case json.Unmarshal(raw, &number) == nil:
			value = number.String()
		case name == "person" && json.Unmarshal(raw, &list) == nil:
			value = strings.Join(list, "\n")
		default:
			return fmt.Errorf("%.40q in the selection is neither a text nor a number", name)
		}
		(*s)[name] = value
	}
	return nil
}
