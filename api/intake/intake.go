// Package intake is the one path from what other programs write to events: it splits their text into
// records, and maps each record. Imports, hooks, OTLP and CloudEvents all take it. It also says what to
// submit for a record that can't be read, and for one whose ID is taken. It submits nothing itself.
package intake

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/logtime"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/textfile"
)

// Source is the sender of one input or request.
type Source struct {
	// Mapping is nil if the sender's records are events already.
	Mapping *mapping.Mapping
	Origin  mapping.Origin
	// Family begins the kind of unreadable records if there is no Mapping.
	Family string
	// Stream names a file. Records without an ID get one from it, their position and their text.
	Stream string
	// Decode turns a record of a file into an event, if there is no Mapping.
	Decode func(text []byte) (chain.Event, error)
	// Unwrap, if not nil, returns the part of a message's payload that is at Origin.Inner, and a function that
	// puts another JSON value in its place.
	Unwrap func(payload []byte) (body []byte, wrap func([]byte) []byte)
	// TextRoom is the number of bytes that Text may still return.
	TextRoom int

	wrap func([]byte) []byte // that of the current message
	body string              // tells a delivery's places from those of others
}

// Item is a record, and what became of it.
type Item struct {
	// Event is incomplete if Err is set, but has its workspace and source, and its kind if that could be read.
	Event chain.Event
	Err   error
	// Identity is set for the records of a file.
	Identity mapping.Identity
	csvjson.Record

	place string // Origin.Place, unless it is the position
	line  bool   // Origin.Line
	// subject and time are those of the message around the record.
	subject string
	time    int64
}

// Records yields the records of a text, as events that begin as copies of base. in describes the input; the
// mapping adds its own settings. An error ends the sequence.
func (s *Source) Records(base chain.Event, text io.Reader, in csvjson.Split) iter.Seq2[*Item, error] {
	in = s.withLayout(in)
	return func(yield func(*Item, error) bool) {
		for r, err := range csvjson.Records(text, in) {
			it := &Item{Event: base, Record: r, subject: base.Subject, time: base.ClientTime}
			if err == nil {
				it.Err = s.read(it, in.Format)
			}
			if it.Err != nil && in.Keep {
				s.describe(it, in.Format)
			}
			if !yield(it, err) {
				return
			}
		}
	}
}

// withLayout adds the mapping's settings to those of an input.
func (s *Source) withLayout(in csvjson.Split) csvjson.Split {
	if s.Mapping != nil {
		in.Layout = s.Mapping.Layout()
		if !in.Certain {
			in.CheckHeader = s.checkHeader
		}
	}
	return in
}

// read turns a record into its event.
func (s *Source) read(it *Item, format string) error {
	ev := &it.Event
	var undecoded error
	if s.Mapping == nil && it.Flaw == nil {
		var decoded chain.Event
		decoded, undecoded = s.Decode(it.Text)
		if undecoded == nil { // which has checked the text
			*ev = decoded
			if ev.ID == "" {
				ev.ID = it.ID(s.Stream)
			}
			readTime(ev)
			return nil
		}
	}
	if flaw := it.Check(format); flaw != nil {
		return api.AsError(flaw)
	}
	if undecoded != nil {
		return undecoded
	}
	if len(it.Text) > largestPayload && bytes.Count(it.Text, []byte(",")) > maxElements {
		return &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the record has %d bytes, and more than %d elements", len(it.Text), maxElements)}
	}
	return s.mapRecord(it, format)
}

// A mapping takes hundreds of bytes for each member of an object that it reads. So it skips a record that has very many, if
// no node could accept that as a payload anyway.
const (
	largestPayload = 4 << 20
	maxElements    = 1 << 18
)

// mapRecord makes a valid record the payload of its event, and lets the mapping fill in the other fields.
func (s *Source) mapRecord(it *Item, format string) error {
	ev := &it.Event
	ev.Payload = it.Text
	if ev.ID != "" { // that of the message around the record
		it.place = strings.TrimSuffix(ev.ID+"/"+it.Place(), "/1")
		ev.ID = it.place
		ev.ContentType = ""
	}
	if format == csvjson.Lines {
		fields, err := s.Mapping.Fields(it.Text)
		if err != nil {
			return err
		}
		it.line = fields != nil
		if it.line {
			ev.Payload = fields
		} else {
			ev.ContentType = csvjson.ContentType
		}
	}
	if s.wrap != nil {
		if ev.ContentType == csvjson.ContentType {
			ev.Payload = csvjson.Quote(string(ev.Payload))
			ev.ContentType = ""
		}
		ev.Payload = s.wrap(ev.Payload)
		it.Former = nil
	}
	if ev.ID == "" && s.Mapping.File().IDFrom == "" {
		ev.ID = it.ID(s.Stream)
	}
	o := s.origin(it)
	if s.Stream != "" {
		o.Identity = &it.Identity
	}
	if it.Former == nil {
		return s.Mapping.Map(ev, o)
	}
	// A digest must be that of the former text, so that a repeated import adds nothing.
	former := *ev
	former.Payload = it.Former
	formerErr := s.Mapping.Map(&former, o)
	err := s.Mapping.Map(ev, o)
	ev.ID = former.ID
	return cmp.Or(formerErr, err)
}

// describe gives a record with stray bytes the workspace, kind, subject and time that it would have without them.
func (s *Source) describe(it *Item, format string) {
	mended := Item{Event: it.Event, Record: csvjson.Record{At: it.At, Text: it.Mended}}
	if !utf8.Valid(it.Text) {
		mended.Text = bytes.ToValidUTF8(it.Text, []byte("\ufffd"))
	}
	if mended.Text != nil {
		_ = s.read(&mended, format) // it sets what it can
		it.Event.Workspace = mended.Event.Workspace
		it.Event.Kind = mended.Event.Kind
		it.Event.Subject = mended.Event.Subject
		it.Event.ClientTime = mended.Event.ClientTime
	}
}

// Place returns the line of a record, and its number on that line if it isn't the first.
func (it *Item) Place() string {
	if it.place != "" {
		return it.place
	}
	line := strconv.FormatUint(it.At.Line, 10)
	if it.At.Object > 0 {
		line += "." + strconv.FormatUint(it.At.Object+1, 10)
	}
	return line
}

func (s *Source) origin(it *Item) mapping.Origin {
	o := s.Origin
	o.Place = s.body + it.Place()
	o.Line = it.line && o.Inner == ""
	return o
}

// readTime gives a CloudEvent its time, if its sender didn't write that as RFC 3339 asks.
func readTime(ev *chain.Event) {
	if text, kept := keptTime(ev); kept && ev.ClientTime == 0 {
		if at, err := logtime.Parse(text, logtime.Options{}); err == nil && at > 0 {
			ev.ClientTime = at
		}
	}
}

func keptTime(ev *chain.Event) (string, bool) {
	i := slices.IndexFunc(ev.Extensions, func(x chain.Extension) bool { return x.Name == "time" })
	if i < 0 {
		return "", false
	}
	return fmt.Sprint(ev.Extensions[i].Value), true
}

// Text decodes a body like a file: it can have a byte order mark, be in UTF-16, or be compressed.
func (s *Source) Text(body []byte) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.Reader(bytes.NewReader(body)), int64(s.TextRoom)+1))
	if len(text) > s.TextRoom {
		return nil, &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the decoded text has more than %d bytes", s.TextRoom), Hint: "send smaller batches"}
	}
	s.TextRoom -= len(text)
	if err != nil { // it only looks compressed
		return body, nil
	}
	return text, nil
}

// Delivery returns the records of a request's body, as events that begin as copies of base. name stands for
// the body's type, as a file's name does. Everything in the body is in one of the items, whether it can be read
// or not. room is the number of records that the request may still have, and is lowered.
func (s *Source) Delivery(base chain.Event, name string, body []byte, room *int) ([]*Item, error) {
	format := s.formatOf(name, body)
	in := csvjson.Split{Format: format, Max: len(body), Keep: true, Whole: true, Certain: format != csvjson.CSV}
	if base.ID == "" && strings.Contains(s.Mapping.File().IDFrom, "place") {
		s.body = mapping.Digest(body)[:16] + "/"
	}
	var items []*Item
	roomAtFirst := *room
	number := s.Mapping.Numbering()
	for it, err := range s.Records(base, bytes.NewReader(body), in) {
		if err != nil { // only the beginning of a table has these
			return []*Item{wholeBody(base, body, err)}, nil
		}
		if it.Err == nil && format == csvjson.JSON && it.Text[0] != '{' {
			it.Err = &api.Error{Code: api.Malformed, Message: "the record is not a JSON object"}
		} else if it.Err == nil {
			number(&it.Event)
		}
		items = append(items, it)
		*room -= costOf(&it.Record)
		if s.wrap != nil && len(items) > 1 {
			*room -= len(it.Event.Payload) / wrapCost
		}
		if *room < 0 {
			return nil, errNoRoom(len(items))
		}
		if len(items) == manyRecords {
			if err := s.checkRoom(body, in, roomAtFirst); err != nil {
				return nil, err
			}
		}
	}
	if items != nil {
		return items, nil
	}
	// Only an empty list, or lines that the mapping skips, may leave nothing.
	switch format {
	case csvjson.CSV:
		items = append(items, wholeBody(base, body, errors.New("the table has only one row, which counts as its header")))
	case csvjson.JSON:
		if err := json.NewDecoder(bytes.NewReader(body)).Decode(new(json.RawMessage)); err != nil {
			items = append(items, wholeBody(base, body, errors.New("the body is not JSON")))
		}
	}
	return items, nil
}

// manyRecords is the number of records after which a delivery is counted before more of it is mapped. A record of two
// bytes takes more than a kilobyte as an event.
const manyRecords = 4096

// checkRoom returns an error if a body's records need more than room. It keeps none of them.
func (s *Source) checkRoom(body []byte, in csvjson.Split, room int) error {
	records := 0
	for r := range csvjson.Records(bytes.NewReader(body), s.withLayout(in)) {
		records++
		room -= costOf(&r)
		if room < 0 {
			return errNoRoom(records)
		}
	}
	return nil
}

// costOf returns the number of records that one counts as. Each row of a table repeats the names of the columns.
func costOf(r *csvjson.Record) int { return 1 + max(len(r.Text)-len(r.Raw), 0)/wrapCost }

func errNoRoom(record int) *api.Error {
	return &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the request exceeds its limit at record %d", record), Hint: "send smaller batches"}
}

// HashedID reports whether the ID of a hook's record has a hash: that of the record, or that of the whole body, which the
// value place contains. A mapping such as {.id|digest} gives only some records such an ID.
func (s *Source) HashedID(it *Item) bool {
	id := it.Event.ID
	switch {
	case s.Mapping.File().IDFrom == "", s.PlacedID(it):
		return true
	case !s.Mapping.IDReadsDigest():
		return false
	case it.Former != nil:
		return strings.Contains(id, mapping.Digest(it.Former))
	}
	return strings.Contains(id, mapping.Digest(it.Event.Payload))
}

// PlacedID reports whether the ID of a hook's record has the value place.
func (s *Source) PlacedID(it *Item) bool {
	return s.body != "" && strings.Contains(it.Event.ID, s.body)
}

// formatOf returns the format of a request's body. It is text only if the mapping expects that: otherwise, broken
// JSON would pass for a line.
func (s *Source) formatOf(name string, body []byte) string {
	head := body[:min(len(body), HeadSize)]
	if opensObject.Match(head) { // whatever type its sender gave it
		name = ""
	}
	format := s.Mapping.Format(name, head)
	f := s.Mapping.File()
	expectsText := f.Format != "" || f.Pattern != ""
	if format == "" || format == csvjson.Lines && !expectsText {
		return csvjson.JSON
	}
	return format
}

var opensObject = regexp.MustCompile(`^[\s\[]*\{\s*"`)

// wrapCost is the size of a payload that counts as one more record, if a message or a header is repeated for its records.
const wrapCost = 1 << 10

// wholeBody returns the item for a body that can't be split.
func wholeBody(base chain.Event, body []byte, err error) *Item {
	if _, ok := errors.AsType[*api.Error](err); !ok {
		err = &api.Error{Code: api.Malformed, Message: err.Error()}
	}
	return &Item{Event: base, Err: err, Record: csvjson.Record{At: csvjson.Position{Line: 1}, Raw: body}}
}

// Message returns the records of an event that its sender has described already, as in OTLP and CloudEvents. err
// is the reason why that event is incomplete, or nil. With a Mapping, its payload is read like a delivery, and
// the event supplies what the mapping doesn't.
func (s *Source) Message(ev chain.Event, err error, room *int) ([]*Item, error) {
	one := &Item{Event: ev, Err: err, Record: csvjson.Record{Raw: ev.Payload}, place: ev.ID}
	readTime(&one.Event)
	if s.Mapping == nil {
		return []*Item{one}, nil
	}
	one.Event.Kind = ""
	if err != nil { // the mapping decides the kind
		return []*Item{one}, nil
	}
	cloudevents.Keep(&one.Event, "type", ev.Kind)
	one.subject = one.Event.Subject
	one.time = one.Event.ClientTime
	body := ev.Payload
	within := *s
	if s.Unwrap != nil {
		body, within.wrap = s.Unwrap(ev.Payload)
	} else if body, err = s.Text(body); err != nil {
		return nil, err
	}
	name := NameFor(ev.ContentType)
	if !s.hasRecords(name, body) { // the mapping reads the message's other attributes
		one.Err = s.Mapping.Map(&one.Event, s.origin(one))
		return []*Item{one}, nil
	}
	return within.Delivery(one.Event, name, body, room)
}

// hasRecords reports whether a message's body is meant for the mapping. A log's plain message, for example, is not.
func (s *Source) hasRecords(name string, body []byte) bool {
	text := bytes.TrimSpace(body)
	switch {
	case len(text) == 0:
		return false
	case s.formatOf(name, body) != csvjson.JSON:
		return true
	case text[0] != '{' && text[0] != '[':
		return false
	}
	return s.Unwrap == nil || isJSON(text)
}

// isJSON reports whether a text is a JSON value, or begins like JSON lines.
func isJSON(text []byte) bool {
	first, rest, _ := bytes.Cut(text, []byte("\n"))
	return json.Valid(text) || opensObject.Match(rest) && json.Valid(first)
}
