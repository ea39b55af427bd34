package cloudevents

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/plaintext"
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

// byteOrderMark starts a text that some Windows programs write.
const byteOrderMark = "\ufeff"

// DecodeBatch decodes a JSON array of events. If an event is invalid, its Result has the error. The
// returned error is about the array itself.
func DecodeBatch(text []byte, workspace string) ([]Result, error) {
	var results []Result
	err := each(text, '[', "a JSON array of events", func(dec *json.Decoder) *api.Error {
		if len(results) == MaxBatch {
			return &api.Error{Code: api.TooLarge, Message: "the batch has more than " + strconv.Itoa(MaxBatch) + " events", Hint: "send several batches"}
		}
		var raw json.RawMessage
		if err := dec.Decode(&raw); err != nil {
			return syntax(err)
		}
		e, err := decode(raw, workspace)
		results = append(results, Result{Event: e, Err: err})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func decode(text []byte, workspace string) (chain.Event, *api.Error) {
	var b builder
	var data, base64Data json.RawMessage
	err := each(text, '{', "a JSON object", func(dec *json.Decoder) *api.Error {
		name, raw, err := member(dec)
		switch {
		case err != nil:
			return err
		case name == "data" && data == nil:
			data = raw
		case name == "data_base64" && base64Data == nil:
			base64Data = raw
		case name == "data", name == "data_base64":
			return bad(name, "the member appears twice")
		case string(raw) != "null": // null is the same as unset
			value, err := scalar(name, raw)
			if err != nil {
				return err
			}
			return b.attribute(name, value)
		}
		return nil
	})
	if err == nil {
		err = b.data(data, base64Data)
	}
	if err != nil {
		return chain.Event{}, err
	}
	return b.finish(workspace)
}

// each calls read for each element of a JSON array or object, which must be all of text. open is its
// first bracket, and want describes it.
func each(text []byte, open json.Delim, want string, read func(*json.Decoder) *api.Error) *api.Error {
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	if !utf8.Valid(text) {
		return malformed("the text is not valid UTF-8")
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	if token, err := dec.Token(); err != nil {
		return syntax(err)
	} else if token != open {
		return malformed("want %s", want)
	}
	for dec.More() {
		if err := read(dec); err != nil {
			return err
		}
	}
	if _, err := dec.Token(); err != nil { // the decoder accepts only the matching bracket
		return syntax(err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return malformed("unexpected data after the JSON text")
	}
	return nil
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
		b.event.Payload, b.hasData = payload, true
	case hasData && isJSON(b.event.ContentType):
		b.event.Payload, b.hasData = data, true
	case hasData && data[0] != '"': // it is JSON, whatever its content type says
		b.event.Payload, b.hasData = data, true
		declared := b.event.ContentType
		b.event.ContentType = api.DefaultContentType
		return b.extension("datacontenttype", declared)
	case hasData:
		text, err := str("data", data)
		if err != nil {
			return err
		}
		b.event.Payload, b.hasData = []byte(text), true
	}
	return nil
}

// member reads the next name and value of an object.
func member(dec *json.Decoder) (string, json.RawMessage, *api.Error) {
	token, err := dec.Token()
	if err != nil {
		return "", nil, syntax(err)
	}
	name, _ := token.(string) // the decoder accepts no other token here
	var raw json.RawMessage
	if err := dec.Decode(&raw); err != nil {
		return "", nil, syntax(err)
	}
	return name, raw, nil
}

// scalar returns the value of an attribute that isn't null.
func scalar(name string, raw json.RawMessage) (any, *api.Error) {
	switch raw[0] {
	case 't', 'f':
		return raw[0] == 't', nil
	case '"':
		if slices.Contains(own, name) {
			return str(name, raw)
		}
		var s string // with U+FFFD for half of a surrogate pair
		if err := json.Unmarshal(raw, &s); err != nil {
			return nil, malformed("%s: %v", name, err)
		}
		return s, nil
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
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return "", bad(name, "want a string")
	}
	if plaintext.HalfSurrogate(raw) {
		return "", bad(name, "the string contains half of a surrogate pair")
	}
	return s, nil
}

func syntax(err error) *api.Error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return malformed("the JSON text ends too early")
	}
	if se, ok := errors.AsType[*json.SyntaxError](err); ok {
		return malformed("malformed JSON at byte %d: %s", se.Offset, plaintext.Syntax(se))
	}
	return malformed("malformed JSON: %v", err)
}
