package client

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/exonode/exonode/api"
)

// LinePosition is where an object begins in the text that EventLines reads.
type LinePosition struct {
	Line   uint64 `json:"line"`             // starting at 1
	Object uint64 `json:"object,omitempty"` // among the objects that begin on the line, starting at 0
	Offset int64  `json:"offset"`           // in bytes of the decoded text
	Arrays int    `json:"arrays,omitempty"` // number of open JSON arrays
	Header string `json:"header,omitempty"` // the row that names the columns of a table
}

// objects splits a text into its top-level JSON objects. There may be one per line, several on one
// line, one over several lines, or arrays of them. It keeps one object in memory.
//
// It only matches brackets, so an object that it returns may be malformed.
type objects struct {
	r     *bufio.Reader
	limit int          // the maximum size of an object
	at    LinePosition // of the next byte
	end   error        // the error that ended r; a growing file may have more data later
}

// piece is an object, or a line that contains something else.
type piece struct {
	at      LinePosition
	text    []byte
	problem error // if set, text is empty
	// unfinished means that the input ends within the piece.
	unfinished bool
}

func newObjects(r io.Reader, from LinePosition, limit int) *objects {
	from.Line = cmp.Or(from.Line, 1)
	return &objects{r: bufio.NewReaderSize(r, limit+64<<10), limit: limit, at: from}
}

// next returns the next piece, or an error of the reader. It doesn't read beyond the end of an
// object, since no more data may arrive in a pipe.
func (o *objects) next() (piece, error) {
	first, err := o.separators()
	p := piece{at: o.at}
	if errors.Is(err, io.EOF) && o.at.Arrays > 0 {
		o.at.Arrays = 0
		p.unfinished = true
		p.problem = &api.Error{Code: api.Malformed, Message: "the input ends within a JSON array", Hint: "check whether the input is complete"}
		return p, nil
	}
	if err != nil {
		return p, err
	}
	o.at.Object++
	if first != '{' {
		return o.line(p)
	}
	return o.object(p)
}

// separators skips what may stand between objects, and returns the byte that follows. A log that
// was truncated while its writer continued contains NUL bytes.
func (o *objects) separators() (byte, error) {
	for {
		b, err := o.more(0)
		if err != nil {
			return 0, err
		}
		switch b[0] {
		case '[':
			o.at.Arrays++
			o.take(1)
		case ']':
			o.at.Arrays = max(o.at.Arrays-1, 0)
			o.take(1)
		case ' ', '\t', '\r', '\n', ',', 0, 0x1e: // 0x1e precedes each text in RFC 7464
			o.take(len(b) - len(bytes.TrimLeft(b, " \t\r\n,\x00\x1e")))
		case '#', '/', 0xef:
			mark, comment := o.startsWith("\ufeff"), o.startsWith("#") || o.startsWith("//")
			switch {
			case mark: // of an appended file
				o.take(len("\ufeff"))
			case comment:
				if _, err := o.line(piece{}); err != nil {
					return 0, err
				}
			default:
				return b[0], nil
			}
		default:
			return b[0], nil
		}
	}
}

// object reads an object. If the object breaks off, as after a crash of its writer, it only reads
// the line.
func (o *objects) object(p piece) (piece, error) {
	var depth nesting
	for n := 0; ; {
		b, err := o.more(n)
		read, state := depth.follow(b[n:])
		n += read
		atEnd := errors.Is(err, io.EOF)
		switch {
		case state == notJSON, atEnd && breaksOff(b):
			return o.line(p)
		case n > o.limit:
			return o.skip(p, &depth, n, state)
		case state == complete, atEnd:
			p.text, p.unfinished = bytes.Clone(b[:n]), atEnd
			o.take(n)
			return p, nil
		case err != nil:
			return p, err
		}
	}
}

// skip skips an object that is too large. Its first n bytes are buffered.
func (o *objects) skip(p piece, depth *nesting, n int, state nestingState) (piece, error) {
	p.problem = o.tooLarge()
	for state == incomplete {
		o.take(n)
		b, err := o.more(0)
		if errors.Is(err, io.EOF) {
			p.unfinished = true
			return p, nil
		} else if err != nil {
			return p, err
		}
		n, state = depth.follow(b)
	}
	o.take(n)
	return p, nil
}

// breaksOff reports whether an object without an end is a broken line, followed by other objects.
func breaksOff(b []byte) bool {
	_, rest, _ := bytes.Cut(b, []byte("\n"))
	return bytes.HasPrefix(bytes.TrimLeft(rest, " \t\r\n"), []byte("{"))
}

func (o *objects) tooLarge() error {
	return &api.Error{
		Code: api.TooLarge, Message: fmt.Sprintf("the event has more than %d bytes", o.limit),
		Hint: "if one object holds many events, extract them first, for example with `jq -c '.events[]'`",
	}
}

// line reads the rest of the line.
func (o *objects) line(p piece) (piece, error) {
	o.at.Arrays = 0 // an earlier bracket may have belonged to other text
	for n := 0; ; {
		b, err := o.more(n)
		text, _, whole := bytes.Cut(b, []byte("\n"))
		if len(text) > o.limit {
			p.problem = o.tooLarge()
		}
		switch {
		case whole, errors.Is(err, io.EOF):
			if p.problem == nil {
				p.text = bytes.Clone(text)
			}
			p.unfinished = !whole
			o.take(len(text))
			return p, nil
		case err != nil:
			return p, err
		case p.problem != nil:
			o.take(len(b))
			n = 0
		default:
			n = len(b)
		}
	}
}

// more returns the buffered data, after reading more than the n bytes that the caller has seen. An
// error means that there is no more data.
func (o *objects) more(n int) ([]byte, error) {
	if o.end == nil {
		_, o.end = o.r.Peek(n + 1)
	}
	b, _ := o.r.Peek(o.r.Buffered()) // can't fail
	if len(b) > n {
		return b, nil
	}
	return b, o.end
}

func (o *objects) startsWith(s string) bool {
	b, err := o.more(0)
	for err == nil && len(b) < len(s) && string(b) == s[:len(b)] {
		b, err = o.more(len(b))
	}
	return bytes.HasPrefix(b, []byte(s))
}

// take consumes n buffered bytes, and advances the position.
func (o *objects) take(n int) {
	b, _ := o.r.Peek(n)
	if lines := bytes.Count(b, []byte("\n")); lines > 0 {
		o.at.Line += uint64(lines)
		o.at.Object = 0
	}
	o.at.Offset += int64(n)
	_, _ = o.r.Discard(n)
}

// nesting finds the end of an object.
type nesting struct {
	open            []byte // the open brackets
	last            byte   // the last byte except white space
	inText, escaped bool
}

type nestingState int

const (
	incomplete nestingState = iota
	complete
	notJSON
)

// maxNesting has the same value as in encoding/json.
const maxNesting = 10000

// follow continues in b. It returns the number of bytes that belong to the object.
func (d *nesting) follow(b []byte) (int, nestingState) {
	for i, c := range b {
		if d.inText {
			switch {
			case c == '\n':
				return i, notJSON
			case d.escaped:
				d.escaped = false
			case c == '\\':
				d.escaped = true
			case c == '"':
				d.inText = false
			}
			continue
		}
		inArray := len(d.open) > 0 && d.open[len(d.open)-1] == '['
		switch c {
		case ' ', '\t', '\r', '\n':
			continue
		case '"':
			d.inText = true
		case '{', '[':
			// After a broken line, the next line starts like this.
			if len(d.open) > 0 && d.last != ':' && d.last != '[' && (d.last != ',' || !inArray) || len(d.open) == maxNesting {
				return i, notJSON
			}
			d.open = append(d.open, c)
		case '}', ']':
			if inArray != (c == ']') {
				return i, notJSON
			}
			if d.open = d.open[:len(d.open)-1]; len(d.open) == 0 {
				return i + 1, complete
			}
		}
		d.last = c
	}
	return len(b), incomplete
}
