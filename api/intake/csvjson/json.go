package csvjson

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"sync"
)

// objects splits a text into its top-level JSON objects. There may be one per line, several on one
// line, one over several lines, or arrays of them. It keeps one object in memory.
//
// It only matches brackets, so an object that it returns may be malformed.
type objects struct {
	Split
	r   *bufio.Reader
	at  Position // of the next byte
	end error    // the error that ended r; a growing file may have more data later
	// With Keep, kept has the bytes that were taken for the next record, and cut counts those beyond MaxRaw.
	kept []byte
	cut  int64
	// elementEnd is the line on which an element of an array has ended, until a comma follows.
	elementEnd uint64
	// wasted counts the bytes that were read for objects that then broke off.
	wasted int64
}

// next returns the next record, or an error of the reader. It doesn't read beyond the end of an
// object, since no more data may arrive in a pipe.
func (o *objects) next() (Record, error) {
	for {
		first, err := o.separators()
		// A line that isn't JSON, such as "[INFO] started", includes what looked like separators.
		o.kept = bytes.TrimLeft(o.kept[bytes.LastIndexByte(o.kept, '\n')+1:], ", \t\x00")
		p := Record{At: o.at}
		if errors.Is(err, io.EOF) && o.at.Arrays > 0 {
			o.at.Arrays = 0
			p.Unfinished = true
			p.Flaw = &Flaw{Message: "the input ends within a JSON array", Hint: "check whether the input is complete"}
			return o.withRaw(p), nil
		}
		if err != nil {
			return p, err
		}
		if first == ']' {
			whole, err := o.leave()
			if whole || errors.Is(err, io.EOF) {
				continue
			}
			if err != nil {
				return p, err
			}
			return o.brokenWrapper(p), nil
		}
		// Without a comma, the next line isn't an element. A position marks that by having no open array.
		lacksComma := first == '{' && o.elementEnd != 0 && o.elementEnd < o.at.Line
		if o.at.Wrapper != "" && (o.at.Arrays == 0 || lacksComma) {
			p.At.Arrays = 0
			return o.brokenWrapper(p), nil
		}
		o.at.Object++
		o.elementEnd = 0
		if first != '{' {
			if o.element(&p) {
				return o.withRaw(p), nil
			}
			p, err = o.line(p)
			return o.withRaw(p), err
		}
		o.kept = o.kept[:0]
		p, entered, err := o.object(p)
		if !entered {
			o.elementEnd = o.at.Line
			return o.withRaw(p), err
		}
	}
}

// withRaw gives a record the bytes that were taken since the previous one.
func (o *objects) withRaw(p Record) Record {
	p.Raw = bytes.TrimRight(o.kept, "\r\n")
	p.Cut = o.cut
	o.kept = nil
	o.cut = 0
	return p
}

// scalar matches an element of an array that is neither an object nor an array, and what follows it.
var scalar = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^("(?:[^"\\\n]|\\.)*"|-?\d[\d.eE+-]*|true|false|null)\s*([,\]])`)
})

// element reads such an element, so that it doesn't take the rest of its line with it. A line such as
// "[1] started" has none.
func (o *objects) element(p *Record) bool {
	if o.at.Arrays == 0 {
		return false
	}
	b, _ := o.r.Peek(o.r.Buffered())
	m := scalar().FindSubmatch(b)
	if m == nil {
		return false
	}
	if p.At.Object == 0 && m[2][0] == ']' && o.at.Wrapper == "" {
		return false
	}
	p.Text = bytes.Clone(m[1])
	o.kept = o.kept[:0]
	o.take(len(p.Text))
	return true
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
			if o.at.Arrays == 1 && o.at.Wrapper != "" {
				return ']', nil
			}
			o.at.Arrays = max(o.at.Arrays-1, 0)
			o.take(1)
		case ' ', '\t', '\r', '\n', ',', 0, 0x1e: // 0x1e precedes each text in RFC 7464
			n := len(b) - len(bytes.TrimLeft(b, " \t\r\n,\x00\x1e"))
			if bytes.IndexByte(b[:n], ',') >= 0 {
				o.elementEnd = 0
			}
			o.take(n)
		case '#', '/', 0xef:
			mark := o.startsWith("\ufeff")
			comment := o.startsWith("#") || o.startsWith("//")
			switch {
			case mark: // of an appended file
				o.take(len("\ufeff"))
			case comment && !o.Keep: // in a log or a request, it may be a record
				if _, err := o.line(Record{}); err != nil {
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

// object reads an object, or enters its array of records. If the object breaks off, as after a crash of
// its writer, it only reads the line.
func (o *objects) object(p Record) (_ Record, entered bool, _ error) {
	var depth nesting
	for n := 0; ; {
		b, err := o.more(n)
		ahead := b[n:]
		lineEnds := false
		if o.wasted > 2*int64(o.Max)+16*(o.at.Offset-o.From.Offset) { // line after line breaks off, so look no further
			ahead, _, lineEnds = bytes.Cut(ahead, []byte("\n"))
		}
		read, state := depth.follow(ahead)
		n += read
		if lineEnds && state == incomplete {
			state = notJSON
		}
		atEnd := errors.Is(err, io.EOF)
		broken := state == notJSON || atEnd && breaksOff(b)
		switch {
		case state == incomplete && n <= o.Max && err == nil:
			continue
		case err != nil && !atEnd:
			return p, false, err
		case o.enter(b[:n]):
			return p, true, nil
		case broken && o.Whole && multilineObject().Match(b): // its inner objects must not pass for records
			for err == nil {
				o.take(len(b))
				b, err = o.more(0)
			}
			p.Flaw = &Flaw{Message: "malformed JSON: its brackets or quotes don't match"}
			o.at.Arrays = 0
			return p, false, nil
		case broken:
			o.wasted += int64(n)
			p, err = o.line(p)
			return p, false, err
		case n > o.Max:
			p, err = o.skip(p, &depth, n, state)
			return p, false, err
		}
		p.Text = bytes.Clone(b[:n])
		p.Unfinished = atEnd
		o.take(n)
		return p, false, nil
	}
}

// multilineObject matches the start of an object that is written over several lines.
var multilineObject = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\{\s*\n`) })

// skip skips an object that is too large. Its first n bytes are buffered.
func (o *objects) skip(p Record, depth *nesting, n int, state nestingState) (Record, error) {
	p.Flaw = o.tooLarge()
	for state == incomplete {
		o.take(n)
		b, err := o.more(0)
		if errors.Is(err, io.EOF) {
			p.Unfinished = true
			return p, nil
		}
		if err != nil {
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

func (o *objects) tooLarge() *Flaw {
	return &Flaw{
		TooLarge: true, Message: fmt.Sprintf("the event has more than %d bytes", o.Max),
		Hint: "if one object holds many records, name their array, as in --raw --each .events; for events, extract them with `jq -c '.events[]'`",
	}
}

// line reads the rest of the line.
func (o *objects) line(p Record) (Record, error) {
	// An earlier bracket may have belonged to other text.
	o.at.Arrays = 0
	o.at.Wrapper = ""
	for n := 0; ; {
		b, err := o.more(n)
		text, _, whole := bytes.Cut(b, []byte("\n"))
		if len(text) > o.Max {
			p.Flaw = o.tooLarge()
		}
		switch {
		case whole, errors.Is(err, io.EOF):
			if p.Flaw == nil {
				p.Text = bytes.Clone(text)
			}
			p.Unfinished = !whole
			o.take(len(text))
			return p, nil
		case err != nil:
			return p, err
		case p.Flaw != nil:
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
	if o.Keep {
		room := min(n, MaxRaw-len(o.kept))
		o.kept = append(o.kept, b[:room]...)
		o.cut += int64(n - room)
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
			afterComma := d.last == ',' && inArray
			valueExpected := len(d.open) == 0 || d.last == ':' || d.last == '[' || afterComma
			// After a broken line, the next line opens a bracket where no value is expected.
			if !valueExpected || len(d.open) == maxNesting {
				return i, notJSON
			}
			d.open = append(d.open, c)
		case '}', ']':
			if inArray != (c == ']') {
				return i, notJSON
			}
			d.open = d.open[:len(d.open)-1]
			if len(d.open) == 0 {
				return i + 1, complete
			}
		}
		d.last = c
	}
	return len(b), incomplete
}
