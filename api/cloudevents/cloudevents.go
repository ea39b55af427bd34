// Package cloudevents decodes CloudEvents 1.0, from HTTP messages and from JSON, into events of the
// chain. Payloads keep their bytes and are never re-encoded.
//
// It does no I/O and checks no policy. The server calls it for POST /v1/events, and programs that
// read files of CloudEvents call it through Decode. DecodeLine also reads plain events, the shorter form that
// `exonode submit` and that route accept.
//
// Producers may write values that an entry can't hold. If the entry's own field can't hold an
// attribute's value, the event keeps the value as an extension under the attribute's CloudEvents
// name. No producer's extension has such a name.
//
//	attribute        field         kept as an extension
//	type             Kind          if Kind(type) is another text, such as for OrderPlaced
//	time             ClientTime    at or before 1970, after 2262, leap seconds, no RFC 3339 time
//	priority         Priority      if it isn't 0 or 1, such as Notice
//	traceparent      Traceparent   if it isn't valid, such as all zeroes
//	subject          Subject       over 1,024 bytes, control characters
//	dataschema       DataSchema    over 1,024 bytes, control characters
//	datacontenttype  ContentType   if it isn't a media type, or isn't that of the data
//
// Extension names consist of 1 to 20 of a-z and 0-9. Attributes with other names go into the
// extension chain.OtherAttributes, a JSON object. Extensions are text, 32-bit integers and
// booleans. Other JSON values are kept as their JSON text. In text, an unprintable character is
// written as in JSON, such as \u000a. Text that exceeds chain.MaxExtensionValue is truncated and
// ends with a note about that.
//
// Data without a content type is application/json if it is JSON, and otherwise
// application/octet-stream.
//
// Only two groups of attributes can have invalid values: those that identify an event (type,
// source, id), and Exonode's own extension attributes. These are workspace, effect
// ("risk=0.3,privacy=0.1") and causes ("12,15"). In JSON, effect can also be an object, and causes
// an array or a number.
//
// Normative: CloudEvents 1.0.2, its JSON event format and its HTTP binding.
package cloudevents

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Media types of the structured modes.
const (
	ContentType      = "application/cloudevents+json"
	BatchContentType = "application/cloudevents-batch+json"
)

// MaxBatch is the maximum number of events in a batch.
const MaxBatch = 4096

// Mode is the way in which an HTTP message carries events.
type Mode uint8

// The modes.
const (
	Structured Mode = 1 // the body is the event
	Batched    Mode = 2 // the body is an array of events
	Binary     Mode = 3 // headers are attributes, the body is the data
)

// Result is one event of a message, or the error in it.
type Result struct {
	Event chain.Event
	Err   *api.Error
}

// builder collects the attributes of one event.
type builder struct {
	event   chain.Event
	seen    []string
	others  map[string]any // for chain.OtherAttributes
	hasData bool
	trial   chain.Event // for holds, which would otherwise allocate one per attribute
}

// Attribute values have the Go types string, int64 and bool, or json.RawMessage for any other JSON.

// attribute sets one context attribute or extension.
func (b *builder) attribute(name string, value any) *api.Error {
	if !isName(name) {
		switch lower := strings.ToLower(name); lower {
		case "workspace", "effect", "causes": // the event would have another meaning without it
			return bad(name, "write the attribute's name in lower case: "+lower)
		}
		return b.other(name, value)
	}
	if err := b.once(name); err != nil {
		return err
	}
	if slices.Contains(own, name) {
		text, ok := value.(string)
		switch {
		case ok:
		case name == "effect" || name == "causes":
			text = plain.Replace(textOf(value))
		default:
			return bad(name, "want a string")
		}
		return b.own(name, text)
	}
	if set, ok := optional[name]; ok {
		text := textOf(value)
		if text == "" {
			return nil // the same as leaving it out
		}
		if b.holds(set, text) {
			set(&b.event, text)
			return nil
		}
	}
	return b.extension(name, value)
}

// once notes that the event has an attribute, and refuses a second one with that name.
func (b *builder) once(name string) *api.Error {
	if slices.Contains(b.seen, name) {
		return bad(name, "the attribute appears twice")
	}
	b.seen = append(b.seen, name)
	return nil
}

// plain turns compact JSON into the text of an attribute: [12,15] into 12,15, and {"risk":0.3} into risk=0.3.
var plain = strings.NewReplacer("[", "", "]", "", "{", "", "}", "", `"`, "", ":", "=")

// own lists the attributes that identify an event or decide how it is processed. Their values are
// never guessed.
var own = []string{"specversion", "type", "source", "id", "workspace", "effect", "causes"}

func (b *builder) own(name, text string) *api.Error {
	if text == "" && name == "workspace" { // a customer's event would land in the default workspace
		return bad(name, "the attribute is empty: give it a value, or omit it")
	}
	if text == "" && name != "specversion" {
		return nil // the same as leaving it out; finish reports the required ones
	}
	e := &b.event
	switch name {
	case "specversion":
		if text != "1.0" {
			return bad(name, fmt.Sprintf("version %q, want 1.0", text))
		}
	case "type":
		e.Kind = Kind(text)
		if e.Kind != text {
			return b.extension(name, text)
		}
	case "source":
		e.Source = text
	case "id":
		e.ID = text
	case "workspace":
		e.Workspace = text
	case "effect":
		effect, err := api.ParseEffect(text)
		if err != nil {
			return api.AsError(err)
		}
		e.DeclaredEffect = &effect
	case "causes":
		var err *api.Error
		e.Causes, err = parseCauses(text)
		return err
	}
	return nil
}

// optional has a function for each optional attribute with its own field. The function sets the
// field, and returns false if the text doesn't have the field's form.
var optional = map[string]func(e *chain.Event, text string) bool{
	"subject":    func(e *chain.Event, text string) bool { e.Subject = text; return true },
	"dataschema": func(e *chain.Event, text string) bool { e.DataSchema = text; return true },
	"datacontenttype": func(e *chain.Event, text string) bool {
		e.ContentType = text
		media, _ := parseMedia(text)
		return media != ""
	},
	"traceparent": func(e *chain.Event, text string) bool { e.Traceparent = text; return true },
	"time": func(e *chain.Event, text string) bool {
		t, err := ParseTime(text)
		e.ClientTime = t
		return err == nil && t > 0
	},
	"priority": func(e *chain.Event, text string) bool {
		if text == "1" {
			e.Priority = 1
		}
		return text == "0" || text == "1"
	},
}

// holds reports whether an event's field can hold a text, by the chain's own rules.
func (b *builder) holds(set func(*chain.Event, string) bool, text string) bool {
	b.trial = chain.Event{Workspace: "w", Source: "s", ID: "i", Kind: "k"}
	return set(&b.trial, text) && b.trial.Validate(0) == nil
}

// extension keeps an attribute as an extension.
func (b *builder) extension(name string, value any) *api.Error {
	e := &b.event
	// Reject this here, not later in the node: the search for duplicates is only cheap for few
	// attributes.
	if len(e.Extensions) == chain.MaxExtensions {
		return bad("extensions", fmt.Sprintf("more than %d extension attributes", chain.MaxExtensions))
	}
	switch value.(type) {
	case int64, bool:
	default:
		value = printable(textOf(value))
	}
	e.Extensions = append(e.Extensions, chain.Extension{Name: name, Value: value})
	return nil
}

// other keeps an attribute whose name an extension can't have.
func (b *builder) other(name string, value any) *api.Error {
	if _, ok := b.others[name]; ok {
		return bad(name, "the attribute appears twice")
	}
	if b.others == nil {
		b.others = make(map[string]any)
	}
	b.others[name] = value
	return nil
}

// textOf returns an attribute's value as text.
func textOf(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case json.RawMessage:
		return string(v)
	}
	return fmt.Sprint(value)
}

// printable returns text in a form that an extension can hold.
func printable(text string) string {
	if !chain.Printable(text) {
		var b strings.Builder
		for _, r := range text {
			if c := string(r); chain.Printable(c) {
				b.WriteString(c)
			} else {
				fmt.Fprintf(&b, `\u%04x`, r)
			}
		}
		text = b.String()
	}
	if len(text) > chain.MaxExtensionValue {
		note := fmt.Sprintf("... [cut off: %d bytes]", len(text))
		text = strings.ToValidUTF8(text[:chain.MaxExtensionValue-len(note)], "") + note
	}
	return text
}

// finish checks that the required attributes are set, and fills in the defaults.
func (b *builder) finish(workspace string) (chain.Event, *api.Error) {
	e := b.event
	for _, required := range [...]struct{ name, value string }{{"type", e.Kind}, {"source", e.Source}, {"id", e.ID}} {
		if required.value == "" {
			return chain.Event{}, bad(required.name, "the attribute is missing or empty")
		}
	}
	if !slices.Contains(b.seen, "specversion") {
		return chain.Event{}, bad("specversion", "the attribute is missing")
	}
	if len(b.others) > 0 {
		text, err := marshal(b.others)
		if err != nil {
			return chain.Event{}, malformed("%v", err)
		}
		if err := b.extension(chain.OtherAttributes, text); err != nil {
			return chain.Event{}, err
		}
		e = b.event
	}
	e.Workspace = cmp.Or(e.Workspace, workspace, api.DefaultWorkspace)
	if b.hasData && e.ContentType == "" {
		e.ContentType = api.DefaultContentType
		if len(e.Payload) > 0 && !(utf8.Valid(e.Payload) && json.Valid(e.Payload)) {
			e.ContentType = "application/octet-stream"
		}
	}
	slices.SortFunc(e.Extensions, func(x, y chain.Extension) int { return strings.Compare(x.Name, y.Name) })
	return e, nil
}

func parseCauses(text string) ([]uint64, *api.Error) {
	var causes []uint64
	for part := range strings.SplitSeq(text, ",") {
		if len(causes) == chain.MaxCauses {
			return nil, bad("causes", fmt.Sprintf("more than %d causes", chain.MaxCauses))
		}
		n, err := strconv.ParseUint(strings.TrimSpace(part), 10, 64)
		if err != nil {
			return nil, bad("causes", fmt.Sprintf("%q is not a sequence: write them as \"12,15\"", part))
		}
		causes = append(causes, n)
	}
	slices.Sort(causes)
	return slices.Compact(causes), nil
}

// isName reports whether an extension can have an attribute's name. CloudEvents allows longer ones.
func isName(name string) bool {
	valid := name != "" && len(name) <= chain.MaxExtensionName &&
		!strings.ContainsFunc(name, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })
	// These aren't extensions: the specification reserves data, and the last one is ours.
	return valid && name != "data" && name != chain.OtherAttributes
}

func bad(field, message string) *api.Error {
	return &api.Error{Code: api.BadField, Field: field, Message: fmt.Sprintf("%s: %s", field, message)}
}

func malformed(format string, args ...any) *api.Error {
	return &api.Error{Code: api.Malformed, Message: fmt.Sprintf(format, args...)}
}

// parseMedia returns a content type's media type, in lower case, and its parameters. Both are empty
// if it isn't one.
func parseMedia(contentType string) (media string, params map[string]string) {
	if contentType == api.DefaultContentType || contentType == ContentType {
		return contentType, nil
	}
	media, params, err := mime.ParseMediaType(contentType)
	if err != nil && !errors.Is(err, mime.ErrInvalidMediaParameter) {
		return "", nil
	}
	return media, params
}

// isJSON reports whether a content type declares JSON, as the JSON event format defines it: none, the
// subtype json, or a suffix +json.
func isJSON(contentType string) bool {
	media, _ := parseMedia(contentType)
	_, subtype, _ := strings.Cut(media, "/")
	return contentType == "" || subtype == "json" || strings.HasSuffix(subtype, "+json")
}
