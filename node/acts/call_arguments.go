package acts

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
)

// object is a JSON object of a call, as it was sent and decoded.
type object struct {
	text    []byte
	members map[string]any
}

// readObject reads a field of a call or report. If it is absent or null, the object is empty.
func readObject(field string, text []byte) (object, error) {
	text = bytes.TrimSpace(text)
	if len(text) == 0 || string(text) == "null" {
		text = []byte("{}")
	}
	if text[0] != '{' || !utf8.Valid(text) || !json.Valid(text) { // Valid also limits the depth
		return object{}, &api.Error{Code: api.BadField, Field: field, Message: field + " must be a JSON object in UTF-8"}
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	value, err := readValue(d)
	if err != nil {
		return object{}, &api.Error{Code: api.BadField, Field: field, Message: fmt.Sprintf("%s: %v", field, err), Hint: "send each name once, since programs disagree on which value counts"}
	}
	members, _ := value.(map[string]any)
	return object{text, members}, nil
}

// readValue decodes like json.Unmarshal, but refuses an object that has a name twice.
func readValue(d *json.Decoder) (any, error) {
	token, err := d.Token()
	if _, nested := token.(json.Delim); !nested {
		return token, err
	}
	var list []any
	for d.More() {
		v, err := readValue(d)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	if _, err := d.Token(); err != nil || token == json.Delim('[') {
		return list, err
	}
	members := make(map[string]any, len(list)/2)
	for i := 0; i < len(list); i += 2 {
		name, _ := list[i].(string)
		if _, twice := members[name]; twice {
			return nil, fmt.Errorf("the name %.80q occurs twice in one object", name)
		}
		members[name] = list[i+1]
	}
	return members, nil
}

// reserved returns an error if a field has one of the members that the cluster adds.
func (o object) reserved(field string, further ...string) error {
	for _, name := range append(further, api.CallContext, api.CallOutcome) {
		if _, has := o.members[name]; has {
			return &api.Error{Code: api.BadField, Field: field, Message: fmt.Sprintf("%s has the member %s, which the cluster sets", field, name), Hint: "use another name"}
		}
	}
	return nil
}

// sameArguments reports whether the payload of a call's entry has these arguments, in any order and context.
func (o object) sameArguments(payload []byte) bool {
	recorded, err := readObject("", payload)
	delete(recorded.members, api.CallContext)
	return err == nil && reflect.DeepEqual(o.members, recorded.members)
}

// joined returns one object with the members of several, as they were written.
func joined(objects ...[]byte) []byte {
	var members [][]byte
	for _, o := range objects {
		if inside := bytes.TrimSpace(o[1 : len(o)-1]); len(inside) > 0 {
			members = append(members, inside)
		}
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(",")))
}
