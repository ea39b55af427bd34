package cloudevents

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/jsonscan"
	"github.com/exonode/exonode/internal/text/textfile"
)

// LineOptions has the values for the fields that an object leaves out.
type LineOptions struct {
	Workspace, Source, Kind string
	// Payloads makes the whole value the payload of an event.
	Payloads bool
}

// DecodeLine decodes one event from a JSON object: a CloudEvent, a plain event, or an entry as commands print it.
// The event shares line's memory. Errors are *api.Error.
func DecodeLine(line []byte, opt LineOptions) (chain.Event, error) {
	if !utf8.Valid(line) {
		return chain.Event{}, api.AsError(csvjson.NotUTF8())
	}
	if opt.Payloads {
		if err := json.Unmarshal(line, new(json.RawMessage)); err != nil {
			return chain.Event{}, &api.Error{Code: api.Malformed, Message: csvjson.JSONProblem(err)}
		}
		return chain.Event{Workspace: opt.Workspace, Source: opt.Source, Kind: opt.Kind, Payload: line}, nil
	}
	members, err := objectMembers(line)
	if err != nil {
		return chain.Event{}, err
	}
	if hasMember(members, "specversion") {
		return Decode(line, opt.Workspace)
	}
	decode := plainEvent
	if isEntry(members) {
		decode = entryEvent
	}
	ev, err := decode(members)
	if err != nil {
		return chain.Event{}, err
	}
	ev.Workspace = cmp.Or(ev.Workspace, opt.Workspace)
	ev.Source = cmp.Or(ev.Source, opt.Source)
	ev.Kind = cmp.Or(ev.Kind, opt.Kind)
	if ev.Kind == "" {
		return chain.Event{}, &api.Error{Code: api.BadField, Field: "kind", Message: "kind is missing", Hint: noKindHint}
	}
	return ev, nil
}

const noKindHint = `add "kind" to the event, or use ` + "`exonode submit --kind`" + `; a CloudEvent also needs "specversion"`

// maxMembers limits the members of an event, and of its extensions. The search for duplicates is only cheap for a few.
const maxMembers = 256

func errMembers() *api.Error {
	return &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the event has more than %d members", maxMembers), Hint: `put the payload into "data"`}
}

// member is one member of a JSON object, with its value's own bytes.
type member struct {
	name  string
	value json.RawMessage
}

func hasMember(members []member, name string) bool {
	return slices.ContainsFunc(members, func(m member) bool { return m.name == name })
}

// anyDepth makes a scanner accept as many levels as package json does. The catalog limits a payload's, and says so.
const anyDepth = -10_000

// objectMembers splits a JSON object. It refuses duplicate names, because readers differ in which one they
// use. The values share text's memory.
func objectMembers(text []byte) ([]member, error) {
	s := jsonscan.Scanner{Text: text}
	s.Space()
	if s.Peek() != '{' {
		_, err := json.NewDecoder(bytes.NewReader(text)).Token()
		return nil, malformed("not a JSON object: %s", csvjson.JSONProblem(err))
	}
	out := make([]member, 0, 8)
	err := s.Object(anyDepth, func(key []byte, _ bool) error {
		name := jsonscan.Unescape(key)
		if len(out) == maxMembers {
			return errMembers()
		}
		if hasMember(out, name) {
			return &api.Error{Code: api.BadField, Field: name, Message: fmt.Sprintf("duplicate member %q", name)}
		}
		from := s.Pos
		_, err := s.Value(anyDepth)
		out = append(out, member{name, text[from:s.Pos:s.Pos]})
		return err
	})
	if _, isSyntax := errors.AsType[*jsonscan.SyntaxError](err); isSyntax { // package json has better words for it
		described := json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage))
		return nil, malformed("%s", csvjson.JSONProblem(cmp.Or(described, err)))
	}
	if err != nil {
		return nil, err
	}
	if s.End() != nil {
		return nil, malformed("unexpected text after the object")
	}
	return out, nil
}

// plainEvent builds an event from the members of a plain object.
func plainEvent(members []member) (chain.Event, error) {
	var ev chain.Event
	var data, base64Data json.RawMessage
	var at *string
	var actor string
	texts := map[string]*string{
		"kind": &ev.Kind, "workspace": &ev.Workspace, "source": &ev.Source, "id": &ev.ID, "subject": &ev.Subject,
		"content_type": &ev.ContentType, "data_schema": &ev.DataSchema, "traceparent": &ev.Traceparent,
	}
	for _, m := range members {
		isEmpty := string(m.value) == "null" || string(m.value) == `""`
		if isEmpty && m.name == "workspace" { // a customer's event would land in the default workspace
			return ev, badMember(m, "it is empty: give it a value, or omit it")
		}
		if string(m.value) == "null" {
			continue // null means that the field isn't set
		}
		var err error
		switch m.name {
		case "schema_version":
			err = decodeMember(m, &ev.SchemaVersion, "a whole number")
		case "priority":
			err = decodeMember(m, &ev.Priority, "0 or 1")
		case "causes":
			ev.Causes, err = decodeCauses(m)
		case "time":
			at = new(string)
			err = text(m, at)
		case "effect":
			ev.DeclaredEffect, err = plainEffect(m)
		case "actor", chain.ActorExtension:
			err = plainActor(m, &actor)
		case "extensions":
			ev.Extensions, err = plainExtensions(m)
		case "data":
			data = m.value
		case "data_base64":
			base64Data = m.value
		default:
			if field, ok := texts[m.name]; ok {
				err = text(m, field)
			} else {
				err = unknownMember(m)
			}
		}
		if err != nil {
			return ev, err
		}
	}
	if extension := ev.Actor(); actor != "" && actor != extension {
		if extension != "" {
			return ev, badMember(member{name: "actor"}, "the extension "+chain.ActorExtension+" names another actor")
		}
		ev.SetActor(actor)
	}
	if at != nil {
		// The first instant of 1970 means "no time". SetTime keeps what ClientTime can't hold.
		if t, err := ParseTime(*at); err == nil && t >= 0 {
			ev.ClientTime = t
		} else if err := SetTime(&ev, *at); err != nil {
			return ev, badMember(member{name: "time"}, err.Error())
		}
	}
	return ev, plainPayload(&ev, data, base64Data)
}

// usual maps names that other formats use to those of plain events. It is in lower case, without "_", "-"
// and "@".
var usual = map[string]string{
	"kind": "kind", "type": "kind", "eventtype": "kind", "event": "kind",
	"id": "id", "eventid": "id", "uuid": "id",
	"time": "time", "timestamp": "time", "ts": "time", "datetime": "time", "date": "time",
	"data": "data", "message": "data", "msg": "data", "payload": "data", "body": "data",
	"contenttype": "content_type", "datacontenttype": "content_type", "dataschema": "data_schema",
	"schemaversion": "schema_version", "database64": "data_base64",
	"actor": "actor", "actorid": "actor", "user": "actor", "userid": "actor",
	"source": "source", "subject": "subject", "workspace": "workspace", "effect": "effect", "causes": "causes",
	"priority": "priority", "traceparent": "traceparent", "extensions": "extensions",
}

func unknownMember(m member) error {
	e := &api.Error{
		Code: api.BadField, Field: m.name, Message: fmt.Sprintf("unknown member %q", m.name),
		Hint: `put the payload into "data", and other attributes into "extensions"; if each object is a payload, use ` + "`exonode submit --data-lines`",
	}
	if name := usual[strings.NewReplacer("_", "", "-", "", "@", "").Replace(strings.ToLower(m.name))]; name != "" {
		e.Message += fmt.Sprintf(": a plain event has %q instead", name)
	}
	if bytes.HasPrefix(m.value, []byte("[")) {
		e.Hint = fmt.Sprintf("if these are the events, extract them with `jq -c '.[%q][]'`", m.name)
	}
	return e
}

func plainPayload(ev *chain.Event, data, base64Data json.RawMessage) error {
	switch {
	case data != nil && base64Data != nil:
		return badMember(member{name: "data"}, "the event also has data_base64")
	case base64Data != nil:
		var encoded string
		m := member{"data_base64", base64Data}
		if err := text(m, &encoded); err != nil {
			return err
		}
		payload, err := base64.StdEncoding.Strict().DecodeString(encoded)
		if err != nil || strings.ContainsAny(encoded, "\r\n") {
			return badMember(m, "not base64 of RFC 4648, section 4")
		}
		ev.Payload = payload
	case data != nil && jsonType(ev.ContentType):
		ev.Payload = bytes.Clone(data)
	case data != nil:
		var s string
		m := member{"data", data}
		if err := text(m, &s); err != nil {
			return badMember(m, "with content_type "+ev.ContentType+" it must be a string; use data_base64 for binary data")
		}
		ev.Payload = []byte(s)
	}
	return nil
}

// plainActor reads a string, or a whole number such as a user's key in a database.
func plainActor(m member, actor *string) error {
	if *actor != "" {
		return badMember(m, "the event has both actor and "+chain.ActorExtension)
	}
	if len(bytes.Trim(m.value, "0123456789")) == 0 {
		*actor = string(m.value)
		return nil
	}
	return text(m, actor)
}

// plainEffect reads {"risk": 0.3, "privacy": 0.1}, or "risk=0.3,privacy=0.1".
func plainEffect(m member) (*chain.Effect, error) {
	var s string
	if m.value[0] == '{' {
		members, err := objectMembers(m.value)
		if err != nil {
			return nil, err
		}
		parts := make([]string, len(members))
		for i, x := range members {
			parts[i] = x.name + "=" + string(x.value)
		}
		s = strings.Join(parts, ",")
		if s == "" {
			return new(chain.Effect), nil
		}
	} else if err := text(m, &s); err != nil {
		return nil, badMember(m, `want {"risk": 0.3} or "risk=0.3"`)
	}
	e, err := api.ParseEffect(s)
	if err != nil {
		return nil, err
	}
	return &e, nil
}

func plainExtensions(m member) ([]chain.Extension, error) {
	if m.value[0] != '{' {
		return nil, badMember(m, "want an object")
	}
	members, err := objectMembers(m.value)
	if err != nil {
		return nil, err
	}
	var out []chain.Extension
	for _, x := range members {
		full := member{"extensions." + x.name, x.value}
		e := chain.Extension{Name: x.name}
		switch x.value[0] {
		case '"':
			var s string
			if err := text(full, &s); err != nil {
				return nil, err
			}
			e.Value = s
		case 't', 'f':
			e.Value = x.value[0] == 't'
		case '{', '[', 'n':
			return nil, badMember(full, "want a string, a 32-bit integer or a boolean")
		default:
			var n int32
			if err := decodeMember(full, &n, "a 32-bit integer (send another number as a string)"); err != nil {
				return nil, err
			}
			e.Value = int64(n)
		}
		out = append(out, e)
	}
	slices.SortFunc(out, func(a, b chain.Extension) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// jsonType reports whether data with a content type is a JSON value. The default type is JSON.
func jsonType(contentType string) bool {
	media, _, err := mime.ParseMediaType(contentType)
	return contentType == "" || err == nil && (strings.HasSuffix(media, "/json") || strings.HasSuffix(media, "+json"))
}

// text reads a JSON string. It refuses an escape of half a surrogate pair, which encoding/json
// would silently replace.
func text(m member, into *string) error {
	if m.value[0] != '"' {
		return badMember(m, "want a string")
	}
	*into = jsonscan.Unescape(m.value[1 : len(m.value)-1])
	if textfile.HalfSurrogate(m.value) {
		return badMember(m, "the string has half a surrogate pair")
	}
	return nil
}

func decodeMember(m member, into any, want string) error {
	if err := json.Unmarshal(m.value, into); err != nil {
		return badMember(m, "want "+want)
	}
	return nil
}

// decodeCauses refuses a null among the sequences, which package json would turn into entry 0.
func decodeCauses(m member) (causes []uint64, _ error) {
	const want = "an array of sequences"
	if bytes.Count(m.value, []byte(",")) >= maxMembers { // the node enforces the exact limit
		return nil, badMember(m, fmt.Sprintf("more than %d causes", chain.MaxCauses))
	}
	var given []*uint64
	if err := decodeMember(m, &given, want); err != nil {
		return nil, err
	}
	for _, sequence := range given {
		if sequence == nil {
			return nil, badMember(m, "want "+want)
		}
		causes = append(causes, *sequence)
	}
	return causes, nil
}

func badMember(m member, problem string) error {
	return &api.Error{Code: api.BadField, Field: m.name, Message: m.name + ": " + problem}
}
