package cloudevents

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
)

// headerPrefix is the prefix of each attribute's header in binary mode, as net/http writes it.
const headerPrefix = "Ce-"

// ModeOf returns the mode of a message with these headers. The error is an *api.Error with Field
// "content-type".
func ModeOf(h http.Header) (Mode, error) {
	media, params := parseMedia(h.Get("Content-Type"))
	var mode Mode
	switch {
	case media == ContentType:
		mode = Structured
	case media == BatchContentType:
		mode = Batched
	case strings.HasPrefix(media, "application/cloudevents"):
		return 0, badType(media + " is not supported: only the JSON event format is")
	case h.Get(headerPrefix+"Specversion") != "":
		return Binary, nil
	default:
		return 0, &api.Error{
			Code:    api.Malformed,
			Field:   "content-type",
			Message: "the request is not a CloudEvent",
			Hint: "use content type " + ContentType + " or " + BatchContentType + ", or the headers ce-specversion, ce-type, ce-source and ce-id; " +
				"send a plain event as application/json, without ce- headers and without a mapping",
		}
	}
	switch charset := strings.ToLower(params["charset"]); charset {
	case "", "utf-8", "utf8", "us-ascii":
	default:
		return 0, badType("charset " + charset + " is not supported: use utf-8")
	}
	return mode, nil
}

// HasAttributes reports whether a message has a header of the binary mode.
func HasAttributes(h http.Header) bool {
	for key := range h {
		if strings.HasPrefix(key, headerPrefix) {
			return true
		}
	}
	return false
}

func badType(message string) *api.Error {
	return &api.Error{Code: api.Malformed, Field: "content-type", Message: message}
}

// FromHTTP decodes the events of a message: one in the modes Structured and Binary, any number in
// Batched. Events share the memory of body, and get the given workspace if they name none. The error is
// an *api.Error about the message as a whole.
func FromHTTP(h http.Header, body []byte, workspace string) (Mode, []Result, error) {
	mode, err := ModeOf(h)
	if err != nil {
		return 0, nil, err
	}
	switch mode {
	case Batched:
		results, err := DecodeBatch(body, workspace)
		return mode, results, err
	case Structured:
		e, err := decode(body, workspace)
		return mode, []Result{{Event: e, Err: err}}, nil
	default:
		return mode, []Result{fromBinary(h, body, workspace)}, nil
	}
}

func fromBinary(h http.Header, body []byte, workspace string) Result {
	var b builder
	contentType := h.Get("Content-Type")
	if contentType != "" {
		if err := b.attribute("datacontenttype", contentType); err != nil {
			return Result{Err: err}
		}
	}
	for key, values := range h {
		name, ok := strings.CutPrefix(key, headerPrefix)
		if !ok {
			continue
		}
		name = strings.ToLower(name)
		if name == "datacontenttype" && contentType != "" {
			continue // in binary mode, Content-Type takes precedence
		}
		values = slices.Compact(slices.Clone(values))
		if len(values) != 1 && slices.Contains(own, name) {
			return Result{Err: bad(name, "the header appears twice")}
		}
		if err := b.attribute(name, unescape(strings.Join(values, ", "))); err != nil {
			return Result{Err: err}
		}
	}
	if len(body) != 0 {
		b.event.Payload = body
		b.hasData = true
	}
	e, err := b.finish(workspace)
	return Result{Event: e, Err: err}
}

// unescape decodes a header's value as specified in section 3.1.3.2 of the HTTP binding: first a
// double-quoted string, then one round of percent-decoding. Many producers don't encode their
// values. So if a value isn't encoded correctly, it is used as it is, as Latin-1 if it isn't UTF-8.
func unescape(value string) string {
	if inner, ok := unquote(value); ok {
		value = inner
	}
	if decoded, err := url.PathUnescape(value); err == nil && utf8.ValidString(decoded) {
		return decoded
	}
	if utf8.ValidString(value) {
		return value
	}
	runes := make([]rune, len(value))
	for i := range len(value) {
		runes[i] = rune(value[i])
	}
	return string(runes)
}

// unquote decodes s if all of it is one quoted-string as defined in RFC 9110.
func unquote(s string) (string, bool) {
	if !strings.HasPrefix(s, `"`) {
		return "", false
	}
	var out strings.Builder
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '"':
			return out.String(), i == len(s)-1
		case '\\':
			i++
			if i == len(s) {
				return "", false
			}
		}
		out.WriteByte(s[i])
	}
	return "", false
}
