package cloudevents

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/textfile"
)

// Decode decodes one event in the JSON event format. An event that names no workspace gets the given
// one, or "default" if that is empty. Errors are *api.Error.
func Decode(text []byte, workspace string) (chain.Event, error) {
	e, err := decode(text, workspace)
	if err != nil {
		return chain.Event{}, err
	}
	return e, nil
}

// DecodeBatch decodes a JSON array of events. If an event is invalid, its Result has the error. The
// returned error is about the array itself.
func DecodeBatch(text []byte, workspace string) ([]Result, error) {
	array, err := validate(text)
	if err != nil {
		return nil, err
	}
	if array[0] != '[' {
		return nil, malformed("want a JSON array of events")
	}
	var values [][]byte
	for value := range elements(array) {
		if len(values) == MaxBatch {
			return nil, &api.Error{Code: api.TooLarge, Message: "the batch has more than " + strconv.Itoa(MaxBatch) + " events", Hint: "send several batches"}
		}
		values = append(values, value)
	}
	results := slices.Grow([]Result(nil), len(values))
	var b builder
	for _, value := range values {
		e, err := b.decode(value, workspace)
		results = append(results, Result{Event: e, Err: err})
	}
	return results, nil
}

func decode(text []byte, workspace string) (chain.Event, *api.Error) {
	value, err := validate(text)
	if err != nil {
		return chain.Event{}, err
	}
	return new(builder).decode(value, workspace)
}

// decode resets the builder, and decodes an event from valid JSON. The event shares no memory with either.
func (b *builder) decode(object []byte, workspace string) (chain.Event, *api.Error) {
	if object[0] != '{' {
		return chain.Event{}, malformed("want a JSON object")
	}
	*b = builder{seen: slices.Grow(b.seen[:0], 8)}
	var data, base64Data json.RawMessage
	count := 0
	for quoted, raw := range members(object) {
		count++
		if count > maxMembers {
			return chain.Event{}, errMembers()
		}
		var err *api.Error
		switch name := memberName(quoted); {
		case name == "data" && data == nil:
			data = bytes.Clone(raw)
		case name == "data_base64" && base64Data == nil:
			base64Data = raw
		case name == "data", name == "data_base64":
			err = bad(name, "the member appears twice")
		case string(raw) != "null": // null is the same as unset
			err = b.member(name, raw)
		case name == "workspace": // a customer's event would land in the default workspace
			err = b.own(name, "")
		}
		if err != nil {
			return chain.Event{}, err
		}
	}
	if err := b.data(data, base64Data); err != nil {
		return chain.Event{}, err
	}
	return b.finish(workspace)
}

// usualNames are the members that most events have.
var usualNames = []string{"specversion", "type", "source", "id", "workspace", "data", "datacontenttype", "subject", "time"}

// memberName is like unquoted, but allocates nothing for the usual names.
func memberName(quoted []byte) string {
	for _, name := range usualNames {
		if string(quoted[1:len(quoted)-1]) == name {
			return name
		}
	}
	return unquoted(quoted)
}

// member sets the attribute for a member that isn't null.
func (b *builder) member(name string, raw json.RawMessage) *api.Error {
	if raw[0] != '"' || !slices.Contains(own, name) {
		value, err := scalar(name, raw)
		if err != nil {
			return err
		}
		return b.attribute(name, value)
	}
	text, err := str(name, raw)
	if err != nil {
		return err
	}
	if err := b.once(name); err != nil {
		return err
	}
	return b.own(name, text)
}

// data sets the payload: the bytes of the JSON value, the text of a string if the content type
// isn't JSON, or the bytes that base64 encodes.
func (b *builder) data(data, base64Data json.RawMessage) *api.Error {
	hasData := data != nil && string(data) != "null"
	hasBase64 := base64Data != nil && string(base64Data) != "null"
	switch {
	case hasData && hasBase64:
		return bad("data", "both data and data_base64 are set")
	case hasBase64:
		text, err := str("data_base64", base64Data)
		if err != nil {
			return err
		}
		payload, cause := base64.StdEncoding.Strict().DecodeString(text)
		if cause != nil || strings.ContainsAny(text, "\r\n") {
			return bad("data_base64", "not base64 of RFC 4648, section 4")
		}
		b.event.Payload = payload
		b.hasData = true
	case hasData && isJSON(b.event.ContentType):
		b.event.Payload = data
		b.hasData = true
		b.event.ContentType = cmp.Or(b.event.ContentType, api.DefaultContentType)
	case hasData && data[0] != '"': // it is JSON, whatever its content type says
		b.event.Payload = data
		b.hasData = true
		declared := b.event.ContentType
		b.event.ContentType = api.DefaultContentType
		return b.extension("datacontenttype", declared)
	case hasData:
		text, err := str("data", data)
		if err != nil {
			return err
		}
		b.event.Payload = []byte(text)
		b.hasData = true
	}
	return nil
}

// scalar returns the value of an attribute that isn't null.
func scalar(name string, raw json.RawMessage) (any, *api.Error) {
	switch raw[0] {
	case 't', 'f':
		return raw[0] == 't', nil
	case '"':
		return unquoted(raw), nil
	}
	if n, err := strconv.ParseInt(string(raw), 10, 32); err == nil && string(raw) != "-0" {
		return n, nil
	}
	compact, err := marshal(raw)
	if err != nil {
		return nil, malformed("%s: %v", name, err)
	}
	return json.RawMessage(compact), nil
}

// marshal writes a value as JSON, without white space or HTML escapes.
func marshal(value any) (string, error) {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	err := enc.Encode(value)
	return strings.TrimSuffix(b.String(), "\n"), err
}

// str decodes a JSON string. It rejects escapes that don't encode a character (half of a surrogate
// pair), since encoding/json would silently replace them.
func str(name string, raw json.RawMessage) (string, *api.Error) {
	if raw[0] != '"' {
		return "", bad(name, "want a string")
	}
	if textfile.HalfSurrogate(raw) {
		return "", bad(name, "the string contains half of a surrogate pair")
	}
	return unquoted(raw), nil
}

func syntax(err error) *api.Error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return malformed("the JSON text ends too early")
	}
	if se, ok := errors.AsType[*json.SyntaxError](err); ok {
		return malformed("malformed JSON at byte %d: %s", se.Offset, textfile.Syntax(se))
	}
	return malformed("malformed JSON: %v", err)
}
