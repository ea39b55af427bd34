// Package csvjson splits a text into records: the rows of a CSV file, JSON objects, or plain lines. It accepts such
// files as people and tools really save them. It knows nothing of events: package intake maps each record.
package csvjson

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"unicode/utf8"

	"github.com/exonode/exonode/internal/text/textfile"
)

// The formats that Records splits.
const (
	JSON  = "json"
	CSV   = "csv"
	Lines = "text"
)

// Position is where a record begins. Records can continue from it.
type Position struct {
	Line   uint64 // starting at 1
	Object uint64 // among the records that begin on the line, starting at 0
	Offset int64  // in bytes of the decoded text
	Arrays int    // number of open JSON arrays, within Wrapper if there is one
	Header string // the row that names the columns of a table
	// Wrapper has the open brackets of the object whose array holds the record. Outer is the number of
	// open arrays around that object.
	Wrapper string
	Outer   int
	// Lines is the number of lines of a record that Split.Continues may extend.
	Lines int
}

// Split says how a text divides into records.
type Split struct {
	Format string // "" is JSON
	// From is the position at which the reader begins. The zero value is the beginning of the input.
	From Position
	// Max is the maximum size of a record in bytes.
	Max int
	// Growing means that the writer may not be done, so a last line without a line feed is Unfinished.
	Growing bool
	// Keep fills Record.Raw. Certain means that the input has the format, however it begins.
	Keep, Certain bool
	// Whole means that Max covers the whole input. A broken JSON document is then one record.
	Whole bool
	// Earlier is the header of a log's previous file. It also applies to a table that has none.
	Earlier string
	// CheckHeader, if not nil, can refuse a table's first row. next is the row after it, or nil.
	CheckHeader func(names, next []string) error
	Layout
}

// Layout has the settings of a Split that users choose.
type Layout struct {
	// Each has paths, such as "data.events". If an object has an array at one of them, the array's
	// elements are the records.
	Each []string

	// Columns names the columns of a table without a header. If Numbered is set, they are "column 1" and so on.
	Columns  []string
	Numbered bool
	// Renumber adds its number to a column whose name an earlier one has. Otherwise, that is an error.
	Renumber bool
	// LastColumn names a last value that the header lacks. Cells of JSONColumns may hold JSON.
	LastColumn  string
	JSONColumns []string

	// Skip matches lines of text that aren't records, and Continues those that belong to the previous line.
	Skip, Continues *regexp.Regexp
	// Ends has texts after which a record of text is complete, even within a line.
	Ends []string
}

const (
	// DefaultMax is the usual Split.Max, and MaxRaw the maximum size of Record.Raw.
	DefaultMax, MaxRaw = 2 << 20, 64 << 20
	// ContentType is the media type of a line of text.
	ContentType = "text/plain; charset=utf-8"
)

// Record is a JSON value, a row as a JSON object, or a line without its ending.
type Record struct {
	At   Position
	Text []byte // empty if Flaw is set
	Flaw *Flaw
	// Former is the row as release 0.2 converted it, with LF for CRLF in its cells. It is nil if that equals Text.
	Former []byte
	// Mended is a row that isn't UTF-8, converted with U+FFFD for its stray bytes.
	Mended []byte
	// Unfinished means that the input ends within the record.
	Unfinished bool
	// Raw has the record's bytes in the input. Cut counts those beyond MaxRaw.
	Raw []byte
	Cut int64
}

// Flaw is the reason why a record can't be read.
type Flaw struct {
	Message, Hint     string
	TooLarge, NotUTF8 bool
}

// Error implements error.
func (f *Flaw) Error() string { return f.Message }

// NotUTF8 is the flaw of text in another encoding.
func NotUTF8() *Flaw {
	return &Flaw{
		NotUTF8: true,
		Message: "the text is not UTF-8: it looks like Latin-1 or Windows-1252",
		Hint:    "save the input as UTF-8, for example with `iconv -f WINDOWS-1252 -t UTF-8`",
	}
}

// Records yields the records of a text in UTF-8, and keeps one of them in memory. An error ends the
// sequence. It is a *FormatError, or one of r or CheckHeader.
func Records(r io.Reader, s Split) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		s.From.Line = cmp.Or(s.From.Line, 1)
		in := &objects{r: bufio.NewReaderSize(r, s.Max+min(s.Max, 64<<10)), Split: s, at: s.From}
		in.at.Lines = 0
		next := in.next
		if s.Format == CSV || s.Format == Lines {
			next = (&rows{objects: in, table: s.Format == CSV}).next
		} else if !s.Certain && s.From.Offset == 0 {
			next = in.afterStrays()
		}
		for {
			rec, err := next()
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				yield(rec, err)
				return
			}
			if !yield(rec, nil) {
				return
			}
		}
	}
}

// Check returns the reason why a record of a format can't be a payload, or nil.
func (r *Record) Check(format string) *Flaw {
	switch {
	case r.Flaw != nil:
		return r.Flaw
	case !utf8.Valid(r.Text):
		return NotUTF8()
	case format == Lines || format == CSV || json.Valid(r.Text):
		return nil
	}
	err := json.Unmarshal(r.Text, new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && bytes.Contains(r.Text, []byte("\n")) {
		line := r.At.Line + uint64(bytes.Count(r.Text[:syntax.Offset], []byte("\n")))
		return &Flaw{Message: fmt.Sprintf("malformed JSON at line %d: %v", line, textfile.Syntax(syntax))}
	}
	return &Flaw{Message: JSONProblem(err)}
}

// JSONProblem describes an error in the JSON of one record. If err is nil, the value had the wrong type.
func JSONProblem(err error) string {
	var syntax *json.SyntaxError
	switch {
	case err == nil:
		return "it is a value of another type"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the text ends within the JSON object"
	case errors.As(err, &syntax):
		return fmt.Sprintf("malformed JSON at byte %d: %v", syntax.Offset, textfile.Syntax(syntax))
	}
	return err.Error()
}

// ID derives an ID from the name of the input, and from the record's position and text. Releases must
// agree on it. It is "" if stream is.
func (r *Record) ID(stream string) string {
	if stream == "" {
		return ""
	}
	h := sha256.New()
	b := binary.BigEndian.AppendUint64([]byte("exonode event line id 1\x00"), uint64(len(stream)))
	b = append(b, stream...)
	b = binary.BigEndian.AppendUint64(b, r.At.Line)
	h.Write(b)
	if r.Former != nil {
		h.Write(r.Former)
	} else {
		h.Write(r.Text)
	}
	if r.At.Object > 0 { // JSON text can't contain a NUL byte
		fmt.Fprintf(h, "\x00%d", r.At.Object)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// Quote returns a text as a JSON string, without the escapes that only HTML needs.
func Quote(s string) []byte {
	if !needsEscapes(s) {
		quoted := make([]byte, 0, len(s)+2)
		quoted = append(quoted, '"')
		quoted = append(quoted, s...)
		return append(quoted, '"')
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // can't fail for a string
	return bytes.TrimSpace(b.Bytes())
}

// needsEscapes reports whether a text has a quote, a backslash, a control character or a byte outside ASCII.
func needsEscapes(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' {
			return true
		}
	}
	return false
}
