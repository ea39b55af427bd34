package client

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/textfile"
)

// LineFormat is the format of the text that EventLines reads.
type LineFormat string

// The formats. Except for JSON, they imply LineOptions.Payloads, and blank lines are skipped.
const (
	// JSONLines is the default.
	JSONLines LineFormat = csvjson.JSON
	// TextLines makes each line a payload of type text/plain, without its line ending.
	TextLines LineFormat = csvjson.Lines
	// CSVLines makes each row a JSON object of strings. The first row names the columns, and shows
	// whether commas, semicolons, tabs or bars separate them.
	CSVLines LineFormat = csvjson.CSV
)

// LinePosition is where an object begins in the text that EventLines reads.
type LinePosition struct {
	Line   uint64 `json:"line"`             // starting at 1
	Object uint64 `json:"object,omitempty"` // among the objects that begin on the line, starting at 0
	Offset int64  `json:"offset"`           // in bytes of the decoded text
	Arrays int    `json:"arrays,omitempty"` // number of open JSON arrays
	Header string `json:"header,omitempty"` // the row that names the columns of a table

	// Only `exonode submit` sets the others, for records within an object and records of several lines.
	Wrapper string `json:"wrapper,omitempty"`
	Outer   int    `json:"outer,omitempty"`
	Lines   int    `json:"lines,omitempty"`
}

// LineOptions defines how lines become events.
type LineOptions struct {
	// Workspace and Source are the defaults for events without them.
	Workspace, Source string
	// Kind is the default for plain events without one.
	Kind string
	// Payloads makes each object the payload of an event of kind Kind, whatever its members are.
	Payloads bool
	// Format is the format of the text. "" means JSONLines.
	Format LineFormat
	// Growing means that the writer may not be done. A last line or row without a line feed is then
	// Unfinished. JSON needs no such option, since its brackets show where an object ends.
	Growing bool
	// Stream names the input. EventLines derives the ids of events that have none from Stream, the
	// line number and the text. So reading the same input again gives the same ids. If Stream is
	// "", these ids stay empty.
	Stream string
	// MaxLine is the maximum size of an event in bytes. 0 means 2 MiB.
	MaxLine int
	// At, if not nil, is called with the number of the line that an event begins on, from 1, before the
	// event or its error is yielded.
	At func(line uint64)
	// Position, if not nil, is called like At. Later, EventLines can read on from that event, if r begins
	// there and From is its position.
	Position func(LinePosition)
	// From is the position at which r begins. The zero value is the beginning of the input.
	From LinePosition
}

// EventLines reads events from a text of JSON objects: CloudEvents 1.0, which have "specversion", or plain
// events. It expects one object per line, and also reads objects that span lines or share one, and arrays
// of objects. The text may be in UTF-8, or in UTF-16 with a byte order mark, and compressed with gzip.
//
// LineOptions.Format selects CSV or plain text instead.
//
// EventLines yields a *LineError in place of an event that it can't read, and goes on with the next one. A
// *FormatError or an error of r ends the sequence.
//
// A plain event has the member kind, and optionally workspace, source, id, subject, data or data_base64,
// content_type, data_schema, schema_version, effect ({"risk": 0.3}), causes ([12, 15]), priority, time
// (RFC 3339), traceparent and extensions ({"name": value}). Its payload is the value of data, byte for
// byte. If content_type isn't a JSON type, data must be a string, and the payload is its text.
func EventLines(r io.Reader, opt LineOptions) iter.Seq2[chain.Event, error] {
	split := csvjson.Split{Format: string(opt.Format), From: csvjson.Position(opt.From), Max: cmp.Or(max(opt.MaxLine, 0), csvjson.DefaultMax), Growing: opt.Growing}
	return func(yield func(chain.Event, error) bool) {
		for r, err := range csvjson.Records(textfile.Reader(r), split) {
			if other, ok := errors.AsType[*csvjson.FormatError](err); ok {
				yield(chain.Event{}, (*FormatError)(other))
				return
			} else if err != nil {
				yield(chain.Event{}, fmt.Errorf("read line %d: %w", r.At.Line, err))
				return
			}
			if opt.At != nil {
				opt.At(r.At.Line)
			}
			if opt.Position != nil {
				opt.Position(LinePosition(r.At))
			}
			ev, err := eventOf(&r, opt)
			if err != nil {
				ev = chain.Event{}
				err = &LineError{Line: r.At.Line, ID: r.ID(opt.Stream), Unfinished: r.Unfinished, Err: err}
			} else if ev.ID == "" {
				ev.ID = r.ID(opt.Stream)
			}
			if !yield(ev, err) {
				return
			}
		}
	}
}

// eventOf decodes a record.
func eventOf(r *csvjson.Record, opt LineOptions) (chain.Event, error) {
	var undecoded error
	if r.Flaw == nil && opt.Format != TextLines && opt.Format != CSVLines {
		var ev chain.Event
		ev, undecoded = DecodeLine(r.Text, opt)
		if undecoded == nil {
			return ev, nil
		}
	}
	if flaw := r.Check(string(opt.Format)); flaw != nil { // it also knows the line of a syntax error
		return chain.Event{}, api.AsError(flaw)
	}
	ev := chain.Event{Workspace: opt.Workspace, Source: opt.Source, Kind: opt.Kind, Payload: r.Text}
	if opt.Format == TextLines {
		ev.ContentType = csvjson.ContentType
	}
	return ev, undecoded
}

// FormatError reports an input that isn't JSON.
type FormatError struct {
	// Problem describes the input, such as "is CSV, not JSON".
	Problem string
	// Command is a shell command that submits the input, or "". It calls the input FILE, and
	// the kind of the events KIND.
	Command string
}

// Error implements error.
func (e *FormatError) Error() string {
	if e.Command == "" {
		return "the input " + e.Problem
	}
	return "the input " + e.Problem + ": to submit it, use `" + e.Command + "`"
}

// LineError reports which line of the input isn't an event, and why.
type LineError struct {
	Line uint64 // the first line of the event, starting at 1
	// ID is derived from Stream, the line number and the text, like the ids of events that have
	// none.
	ID string
	// Unfinished means that the input ends within the event. Its writer may not be done yet.
	Unfinished bool
	Err        error
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns Err.
func (e *LineError) Unwrap() error { return e.Err }

// DecodeLine decodes one event from a JSON object: a CloudEvent, or a plain event as EventLines describes
// it. It uses the defaults and Payloads of opt. The event shares line's memory. Errors are *api.Error.
func DecodeLine(line []byte, opt LineOptions) (chain.Event, error) {
	return cloudevents.DecodeLine(line, cloudevents.LineOptions{Workspace: opt.Workspace, Source: opt.Source, Kind: opt.Kind, Payloads: opt.Payloads})
}
