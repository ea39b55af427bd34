package csvjson

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"strings"

	"github.com/exonode/exonode/internal/text/textfile"
)

// rows splits a text into lines, or into the rows of a table. It skips blank lines.
type rows struct {
	*objects
	table bool
	// These come from the table's first row.
	comma   byte
	columns []string
}

// next returns the next line, or the next row as a JSON object.
func (r *rows) next() (Record, error) {
	if r.at.Header != "" && r.comma == 0 {
		if err := r.setHeader(r.at.Header); err != nil {
			return Record{}, err
		}
	}
	for {
		first := r.at.Offset == 0 && !r.Certain
		p, err := r.row()
		if err != nil {
			return p, err
		}
		if p.Unfinished && r.Growing {
			p.Text = nil
			p.Flaw = &Flaw{Message: "the line is not complete"}
			return r.withRaw(p), nil
		}
		if first {
			if problem := textfile.Problem(textfile.WithoutStrays(p.Text)); problem != "" {
				return p, &FormatError{Problem: problem}
			}
			if p.Unfinished && bytes.ContainsRune(p.Text, '\r') {
				return p, &FormatError{Problem: "has only carriage returns between line 1 and the others: save it with line feeds"}
			}
		}
		if p.Flaw == nil && r.skips(p.Text) {
			continue
		}
		if !r.table {
			err = r.extend(&p)
			return r.withRaw(p), err
		}
		if isRecord, err := r.convert(&p); isRecord || err != nil {
			return r.withRaw(p), err
		}
	}
}

// skips reports whether a line is blank, or matches Skip.
func (r *rows) skips(line []byte) bool {
	if len(bytes.TrimSpace(line)) == 0 {
		return true
	}
	return r.Skip != nil && r.Skip.Match(line)
}

// extend adds the lines that continue a record. A record that is read again keeps its earlier length, even if
// its file has grown.
func (r *rows) extend(p *Record) error {
	if r.Continues == nil || p.Flaw != nil || r.ended(p.Text) {
		return nil
	}
	again := p.At.Offset == r.From.Offset && r.From.Lines > 0
	for p.At.Lines = 1; !again || p.At.Lines < r.From.Lines; p.At.Lines++ {
		b, whole, err := r.peekLine()
		if err != nil {
			return err
		}
		line := bytes.TrimSuffix(b, []byte("\n"))
		if len(b) == 0 || len(p.Text)+len(line) > r.Max || !r.Continues.Match(trimLine(line)) {
			break
		}
		if !whole && r.Growing {
			p.Text = nil
			p.Flaw = &Flaw{Message: "the line is not complete"}
			p.Unfinished = true
			break
		}
		p.Text = append(p.Text, '\n')
		p.Text = append(p.Text, trimLine(line)...)
		r.take(len(b))
		if r.ended(b) {
			r.at.Object++
			p.At.Lines++
			break
		}
	}
	return nil
}

// peekLine returns the text up to and including the next line feed or one of Ends. whole is false if the
// input or Max ends it earlier.
func (r *rows) peekLine() (line []byte, whole bool, err error) {
	for n := 0; ; {
		b, err := r.more(n)
		for ; n < len(b); n++ {
			if b[n] == '\n' || r.ended(b[:n+1]) {
				return b[:n+1], true, nil
			}
		}
		if errors.Is(err, io.EOF) || n > r.Max {
			return b, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
}

// ended reports whether a text ends with one of Ends.
func (r *rows) ended(b []byte) bool {
	for _, end := range r.Ends {
		if at := len(b) - len(end); at >= 0 && b[at] == end[0] && string(b[at:]) == end {
			return true
		}
	}
	return false
}

// row reads a line. In a table, it continues beyond line breaks within quotes.
func (r *rows) row() (Record, error) {
	if err := r.skipNULs(); err != nil {
		return Record{At: r.at}, err
	}
	p := Record{At: r.at}
	r.kept = r.kept[:0]
	if r.table {
		if found, err := r.tableRow(&p); found || err != nil {
			return p, err
		}
	} else if r.Ends != nil {
		b, _, err := r.peekLine()
		if err != nil {
			return p, err
		}
		if r.ended(b) && len(b) <= r.Max {
			p.Text = trimLine(bytes.Clone(b))
			r.take(len(b))
			r.at.Object++
			return p, nil
		}
	}
	// If a quote is never closed, only its line is lost.
	p, err := r.line(p)
	if err == nil && !p.Unfinished {
		r.take(len("\n"))
	}
	p.Text = trimLine(p.Text)
	if r.table && p.Flaw == nil {
		p.Text = nil
		p.Flaw = &Flaw{Message: "a quote is not closed"}
	}
	return p, err
}

// skipNULs skips NUL bytes. A log that was truncated while its writer continued begins with them.
func (r *rows) skipNULs() error {
	for {
		b, err := r.more(0)
		if err != nil {
			return err
		}
		rest := bytes.TrimLeft(b, "\x00")
		r.take(len(b) - len(rest))
		if len(rest) > 0 {
			return nil
		}
	}
}

// tableRow reads a row of a table into p. It consumes nothing, and returns false, if a quote is never closed.
func (r *rows) tableRow(p *Record) (found bool, _ error) {
	var q quoting
	for n := 0; n <= r.Max; {
		b, err := r.more(n)
		atEnd := errors.Is(err, io.EOF)
		if err != nil && !atEnd {
			return false, err
		}
		end := q.end(b[n:], r.comma)
		switch {
		case end >= 0:
			b = b[:n+end+1]
			if r.hasStrayQuote(trimLine(b)) {
				return false, nil
			}
		case !atEnd:
			n = len(b)
			continue
		case q == inQuotes && !r.Growing:
			return false, nil
		default:
			p.Unfinished = true
		}
		p.Text = trimLine(bytes.Clone(b))
		r.take(len(b))
		return true, nil
	}
	return false, nil
}

// hasStrayQuote reports whether a row spans lines only because of a stray quote, which a later row's quote closes.
func (r *rows) hasStrayQuote(row []byte) bool {
	if r.comma == 0 || !bytes.Contains(row, []byte("\n")) {
		return false
	}
	_, err := fields(row, r.comma, r.at.Header)
	return errors.Is(err, csv.ErrQuote)
}

// trimLine removes a line ending, and the byte order mark of an appended file.
func trimLine(b []byte) []byte {
	return bytes.TrimPrefix(bytes.TrimRight(b, "\r\n"), []byte("\ufeff"))
}

// separators are the bytes that can separate columns.
const separators = ",;\t|"

// quoting is the state of a search for the end of a row (RFC 4180).
type quoting int

const (
	beforeField quoting = iota // or after a closing quote: another quote continues the field
	inField
	inQuotes
)

// end continues in b, and returns the index of the line feed that ends the row, or -1. If comma is 0, every
// separator counts.
func (q *quoting) end(b []byte, comma byte) int {
	for i, c := range b {
		switch {
		case *q == inQuotes && c == '"':
			*q = beforeField
		case *q == inQuotes:
		case c == '\n':
			return i
		case c == comma, comma == 0 && strings.IndexByte(separators, c) >= 0:
			*q = beforeField
		case *q == beforeField && c == '"':
			*q = inQuotes
		case c != ' ':
			*q = inField
		}
	}
	return -1
}
