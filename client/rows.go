package client

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/plaintext"
)

// LineFormat is the format of the text that EventLines reads.
type LineFormat string

// The formats. Except for JSON, they imply LineOptions.Payloads, and blank lines are skipped.
const (
	// JSONLines is the default.
	JSONLines LineFormat = "json"
	// TextLines makes each line a payload of type text/plain, without its line ending.
	TextLines LineFormat = "text"
	// CSVLines makes each row a JSON object of strings. The first row names the columns, and shows
	// whether commas, semicolons, tabs or bars separate them.
	CSVLines LineFormat = "csv"
)

// rows splits a text into lines, or into the rows of a table.
type rows struct {
	*objects
	table, growing bool
	// These come from the table's header.
	comma   byte
	columns []string
}

// next returns the next line, or the next row as a JSON object. Its error is a *FormatError, or an error of
// the reader.
func (r *rows) next() (piece, error) {
	if r.at.Header != "" && r.columns == nil {
		if err := r.setHeader(r.at.Header); err != nil {
			return piece{}, err
		}
	}
	for {
		first := r.at.Offset == 0
		p, err := r.row()
		if err != nil {
			return p, err
		}
		if p.unfinished && r.growing {
			p.text, p.problem = nil, &api.Error{Code: api.Malformed, Message: "the line is not complete"}
			return p, nil
		}
		if first {
			if problem := plaintext.Problem(bytes.ToValidUTF8(p.text, nil)); problem != "" {
				return p, &FormatError{Problem: problem}
			} else if p.unfinished && bytes.ContainsRune(p.text, '\r') {
				return p, &FormatError{Problem: "has only carriage returns between line 1 and the others: save it with line feeds"}
			}
		}
		switch text := string(p.text); {
		case p.problem == nil && strings.TrimSpace(text) == "":
		case !r.table:
			return p, nil
		case p.problem != nil && r.columns == nil:
			return p, &FormatError{Problem: fmt.Sprintf("has no header at line %d: %v", p.at.Line, p.problem)}
		case p.problem != nil:
			return p, nil
		case strings.Trim(text, " \t"+string(rune(r.comma))) == "", text == r.at.Header && len(r.columns) > 1: // an empty row, or the header of an appended table
		case r.columns != nil:
			p.text, p.problem = r.object(p.text)
			return p, nil
		case len(text) == len("sep=;") && strings.HasPrefix(text, "sep="), strings.Trim(text, separators) == "": // spreadsheets write these
		default:
			if err := r.setHeader(text); err != nil {
				return p, &FormatError{Problem: fmt.Sprintf("has no header at line %d: %v", p.at.Line, err)}
			}
		}
	}
}

// row reads a line. In a table, it continues beyond line breaks within quotes.
func (r *rows) row() (piece, error) {
	for { // a log that was truncated while its writer continued begins with NUL bytes
		b, err := r.more(0)
		if err != nil {
			return piece{at: r.at}, err
		}
		rest := bytes.TrimLeft(b, "\x00")
		if r.take(len(b) - len(rest)); len(rest) > 0 {
			break
		}
	}
	p := piece{at: r.at}
	var q quoting
	for n := 0; r.table && n <= r.limit; {
		b, err := r.more(n)
		if err != nil && !errors.Is(err, io.EOF) {
			return p, err
		}
		if end := q.end(b[n:], r.comma); end >= 0 || err != nil && (q != inQuotes || r.growing) {
			if p.unfinished = end < 0; end >= 0 {
				b = b[:n+end+1]
			}
			if end >= 0 && r.swallows(trimLine(b)) {
				break
			}
			p.text = trimLine(bytes.Clone(b))
			r.take(len(b))
			return p, nil
		} else if err != nil {
			break
		}
		n = len(b)
	}
	// If a quote is never closed, only its line is lost.
	p, err := r.line(p)
	if err == nil && !p.unfinished {
		r.take(len("\n"))
	}
	p.text = trimLine(p.text)
	if r.table && p.problem == nil {
		p.text, p.problem = nil, &api.Error{Code: api.Malformed, Message: "a quote is not closed"}
	}
	return p, err
}

// swallows reports whether a row spans lines only because of a stray quote, which a later row's quote closes.
func (r *rows) swallows(row []byte) bool {
	if r.columns == nil || !bytes.Contains(row, []byte("\n")) {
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

// setHeader reads the row that names the columns. Tabs and semicolons win over commas, since names such
// as "Amount, EUR" need no quotes then. Otherwise, the separator is the one that gives most names.
func (r *rows) setHeader(text string) error {
	if !utf8.ValidString(text) {
		return errNotUTF8()
	}
	most := 0
	for _, comma := range []byte(separators) {
		names, err := fields([]byte(text), comma, text)
		score := len(names)
		if len(slices.DeleteFunc(slices.Clone(names), func(s string) bool { return strings.TrimSpace(s) == "" })) > 1 {
			score += len(text) * (1 + strings.IndexByte(";\t", comma))
		}
		if err == nil && score > most {
			r.comma, r.columns, most = comma, names, score
		}
	}
	if len(r.columns) > 1 && r.columns[0] == "" && !slices.Contains(r.columns[1:], "") {
		r.columns[0] = "column 1" // pandas and R leave their index unnamed
	}
	named := make(map[string]bool)
	for i, name := range r.columns {
		name = strings.TrimSpace(name)
		if named[name] {
			return fmt.Errorf("two columns are named %.60q: rename one", name)
		} else if name != "" {
			named[name] = true
		}
		r.columns[i] = name
	}
	if len(named) == 0 {
		return errors.New("its quotes don't match, or its names are empty")
	}
	r.at.Header = text
	return nil
}

// fields splits a row. If the header has spaces after its separators, those of the row aren't data either.
func fields(row []byte, comma byte, header string) ([]string, error) {
	r := csv.NewReader(bytes.NewReader(row))
	r.Comma = rune(comma)
	r.TrimLeadingSpace = comma != '\t' && strings.Contains(header, string(r.Comma)+" ")
	values, err := r.Read()
	if errors.Is(err, csv.ErrBareQuote) && comma == '\t' && !bytes.HasPrefix(row, []byte(`"`)) && !bytes.Contains(row, []byte("\t\"")) {
		return strings.Split(string(row), "\t"), nil // databases don't quote between tabs
	}
	return values, err
}

// object converts a row to JSON.
func (r *rows) object(row []byte) ([]byte, error) {
	if !utf8.Valid(row) {
		return nil, errNotUTF8()
	}
	const hint = "the first row must name the columns, without a title above it; values with separators or quotes need quotes"
	values, err := fields(row, r.comma, r.at.Header)
	if parse, ok := errors.AsType[*csv.ParseError](err); ok {
		err = parse.Err
	}
	if err == nil && len(values) != len(r.columns) {
		err = fmt.Errorf("the number of values is %d, but that of columns is %d, with %q as the separator", len(values), len(r.columns), r.comma)
	}
	if err == nil && len(values) == 1 && row[0] != '"' && bytes.ContainsAny(row, separators) {
		err = errors.New("the row has a separator, but the first row has only one column")
	}
	if err != nil {
		return nil, &api.Error{Code: api.Malformed, Message: err.Error(), Hint: hint}
	}
	var members [][]byte
	for i, name := range r.columns {
		if name != "" {
			members = append(members, slices.Concat(jsonString(name), []byte(":"), jsonString(values[i])))
		} else if values[i] != "" {
			return nil, &api.Error{Code: api.Malformed, Message: fmt.Sprintf("column %d has a value, but no name", i+1), Hint: hint}
		}
	}
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}")), nil
}

func jsonString(s string) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // can't fail for a string
	return bytes.TrimSpace(b.Bytes())
}
