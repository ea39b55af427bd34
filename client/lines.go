package client

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/plaintext"
)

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

const defaultMaxLine = 2 << 20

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
	if opt.MaxLine <= 0 {
		opt.MaxLine = defaultMaxLine
	}
	return func(yield func(chain.Event, error) bool) {
		in := newObjects(plaintext.Reader(r), opt.From, opt.MaxLine)
		next, isJSON := in.next, opt.From.Offset > 0
		if opt.Format == TextLines || opt.Format == CSVLines {
			table := &rows{objects: in, table: opt.Format == CSVLines, growing: opt.Growing}
			next, isJSON, opt.Payloads = table.next, true, true
		}
		var strays []piece // the lines before the first object
		for {
			p, err := next()
			atEnd := errors.Is(err, io.EOF)
			if err != nil && !atEnd {
				yield(chain.Event{}, fmt.Errorf("read line %d: %w", p.at.Line, err))
				return
			}
			if !atEnd && !isJSON && !p.isObject() {
				if problem := plaintext.Problem(p.text); problem != "" {
					yield(chain.Event{}, &FormatError{Problem: problem})
					return
				}
				if strays = append(strays, p); len(strays) < maxStrays {
					continue
				}
				atEnd = true
			}
			if atEnd {
				if len(strays) > 0 {
					yield(chain.Event{}, otherFormat(strays[0].text))
				}
				return
			}
			isJSON = true
			for _, p := range append(strays, p) {
				if !yield(p.read(&opt)) {
					return
				}
			}
			strays = nil
		}
	}
}

// isObject reports whether a piece is an object, if only a broken one.
func (p *piece) isObject() bool {
	return p.problem != nil || p.text[0] == '{' && !bytes.HasPrefix(p.text, []byte("{\x00"))
}

// read reports the position of a piece, and returns its event or a *LineError.
func (p *piece) read(opt *LineOptions) (chain.Event, error) {
	if opt.At != nil {
		opt.At(p.at.Line)
	}
	if opt.Position != nil {
		opt.Position(p.at)
	}
	ev, err := p.event(opt)
	if err != nil {
		return chain.Event{}, &LineError{Line: p.at.Line, ID: lineID(opt.Stream, p), Unfinished: p.unfinished, Err: err}
	}
	return ev, nil
}

// event decodes a piece.
func (p *piece) event(opt *LineOptions) (chain.Event, error) {
	if p.problem != nil {
		return chain.Event{}, p.problem
	}
	decode := DecodeLine
	if opt.Format == TextLines {
		decode = textEvent
	}
	ev, err := decode(p.text, *opt)
	if err != nil {
		return ev, p.locate(err)
	}
	if ev.ID == "" {
		ev.ID = lineID(opt.Stream, p)
	}
	return ev, nil
}

// textEvent returns the event whose payload is a line of text.
func textEvent(line []byte, opt LineOptions) (chain.Event, error) {
	if !utf8.Valid(line) {
		return chain.Event{}, errNotUTF8()
	}
	return chain.Event{Workspace: opt.Workspace, Source: opt.Source, Kind: opt.Kind, Payload: line, ContentType: "text/plain; charset=utf-8"}, nil
}

// locate adds the line number of a syntax error in an object that spans several lines.
func (p *piece) locate(err error) error {
	var syntax *json.SyntaxError
	if !bytes.Contains(p.text, []byte("\n")) || !errors.As(json.Unmarshal(p.text, new(json.RawMessage)), &syntax) {
		return err
	}
	line := p.at.Line + uint64(bytes.Count(p.text[:syntax.Offset], []byte("\n")))
	return &api.Error{Code: api.Malformed, Message: fmt.Sprintf("malformed JSON at line %d: %v", line, plaintext.Syntax(syntax))}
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

// lineID derives the id of an event that has none. An object that has its line to itself gets the
// same id as in released versions.
func lineID(stream string, p *piece) string {
	if stream == "" {
		return ""
	}
	h := sha256.New()
	b := binary.BigEndian.AppendUint64([]byte("exonode event line id 1\x00"), uint64(len(stream)))
	h.Write(binary.BigEndian.AppendUint64(append(b, stream...), p.at.Line))
	h.Write(p.text)
	if p.at.Object > 0 { // JSON text can't contain a NUL byte
		fmt.Fprintf(h, "\x00%d", p.at.Object)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
