package csvjson

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

// convert turns a row into a JSON object. It returns false for a row that isn't a record, such as the header.
func (r *rows) convert(p *Record) (isRecord bool, err error) {
	text := string(p.Text)
	named := r.Columns != nil || r.Numbered
	if r.comma == 0 && !named && r.lacksHeader(p) {
		if err := r.setHeader(r.Earlier); err == nil {
			p.At.Header = r.Earlier
		}
	}
	switch {
	case p.Flaw != nil && r.comma == 0 && !named:
		return false, &FormatError{Problem: fmt.Sprintf("has no header at line %d: %v", p.At.Line, p.Flaw)}
	case p.Flaw != nil:
		return true, nil
	case r.isFiller(text):
		return false, nil
	case r.comma == 0 && named:
		r.guessSeparator(p)
	case r.comma == 0:
		if err := r.setHeader(text); err != nil {
			return false, &FormatError{Problem: fmt.Sprintf("has no header at line %d: %v", p.At.Line, err)}
		}
		return false, r.checkHeader()
	}
	row := p.Text
	p.Text, p.Flaw = r.object(row, true)
	if bytes.Contains(row, []byte("\r\n")) {
		p.Former, _ = r.object(row, false)
	}
	if p.Flaw != nil && !utf8.Valid(row) {
		p.Mended, _ = r.object(bytes.ToValidUTF8(row, []byte("\ufffd")), true)
	}
	return p.Text != nil || p.Flaw != nil, nil
}

// isFiller reports whether a row is neither a record nor the table's header.
func (r *rows) isFiller(text string) bool {
	switch {
	case strings.Trim(text, " \t"+string(rune(r.comma))) == "": // an empty row
		return true
	case text == r.at.Header && len(r.columns) > 1: // the header of an appended table
		return true
	case strings.HasPrefix(text, "#TYPE ") && len(r.columns) != 1 && !strings.ContainsAny(text, ",;\t"): // PowerShell writes this above the header
		return true
	case r.comma != 0:
		return false
	}
	// Spreadsheets write these above the header.
	namesSeparator := len(text) == len("sep=;") && strings.HasPrefix(text, "sep=")
	return namesSeparator || strings.Trim(text, separators) == ""
}

// guessSeparator takes the separator from the first row of a table without a header. The position keeps it in place
// of a header.
func (r *rows) guessSeparator(p *Record) {
	r.comma, _ = likeliestSeparator(string(p.Text))
	for _, comma := range []byte(separators) {
		if values, err := fields(p.Text, comma, ""); err == nil && len(values) > 1 && len(values) == len(r.Columns) {
			r.comma = comma
		}
	}
	r.at.Header = string(rune(r.comma))
	p.At.Header = r.at.Header
}

// lacksHeader reports whether a table continues the previous file's, since its first row can't be a header, or
// has as many values as Earlier but none of its names.
func (r *rows) lacksHeader(first *Record) bool {
	text := string(first.Text)
	earlier := rows{objects: new(objects)}
	own := rows{objects: &objects{Split: r.Split}}
	earlier.Renumber = r.Renumber
	if r.Earlier == "" {
		return false
	}
	if first.Flaw == nil && strings.Trim(text, separators) == "" {
		return false
	}
	if err := earlier.setHeader(r.Earlier); err != nil {
		return false
	}
	if first.Flaw != nil {
		return true
	}
	if err := own.setHeader(text); err != nil {
		return true
	}
	if strings.HasPrefix(text, "sep=") || strings.HasPrefix(text, "#TYPE ") {
		return false
	}
	more := len(own.columns) - len(earlier.columns)
	sameWidth := more == 0 || more == 1 && r.LastColumn != ""
	inEarlier := func(name string) bool { return name != "" && slices.Contains(earlier.columns, name) }
	return sameWidth && !slices.ContainsFunc(own.columns, inEarlier)
}

// checkHeader lets the caller compare the first row with the second.
func (r *rows) checkHeader() error {
	if r.CheckHeader == nil {
		return nil
	}
	b, _ := r.more(0) // the next call of row reports an error
	b = bytes.TrimLeft(b, "\r\n")
	if end := new(quoting).end(b, r.comma); end >= 0 {
		b = b[:end]
	}
	next, _ := fields(trimLine(b), r.comma, r.at.Header)
	return r.CheckHeader(r.columns, next)
}

// likeliestSeparator returns the separator of a table's first row, and the row's fields. Tabs and semicolons win over
// commas, since names such as "Amount, EUR" need no quotes then. Otherwise, it is the one that gives most fields.
func likeliestSeparator(row string) (separator byte, found []string) {
	most := 0
	separator = ','
	for _, comma := range []byte(separators) {
		if most > 0 && strings.IndexByte(row, comma) < 0 {
			continue // one field can't win
		}
		names, err := fields([]byte(row), comma, row)
		score := len(names)
		nonBlank := slices.DeleteFunc(slices.Clone(names), func(s string) bool { return strings.TrimSpace(s) == "" })
		if len(nonBlank) > 1 {
			score += len(row) * (1 + strings.IndexByte(";\t", comma))
		}
		if err == nil && score > most {
			separator = comma
			found = names
			most = score
		}
	}
	return separator, found
}

// setHeader reads the row that names the columns.
func (r *rows) setHeader(text string) error {
	if r.Columns != nil || r.Numbered {
		r.comma = text[0]
		return nil
	}
	if !utf8.ValidString(text) {
		return errors.New(NotUTF8().Message + "; " + NotUTF8().Hint)
	}
	r.comma, r.columns = likeliestSeparator(text)
	if len(r.columns) > 1 && r.columns[0] == "" && !slices.Contains(r.columns[1:], "") {
		r.columns[0] = "column 1" // pandas and R leave their index unnamed
	}
	named := make(map[string]bool)
	for i, name := range r.columns {
		name = strings.TrimSpace(name)
		if named[name] && r.Renumber {
			name = fmt.Sprint(name, " ", i+1)
		}
		if named[name] {
			return fmt.Errorf("two columns are named %.60q: rename one, or pass --header yes to number them; if the row is data, pass --columns or --header no", name)
		}
		if name != "" {
			named[name] = true
		}
		r.columns[i] = name
	}
	if len(named) == 0 {
		return errors.New("its quotes don't match, or its names are empty")
	}
	if last := &r.columns[len(r.columns)-1]; *last == "" && !named[r.LastColumn] {
		*last = r.LastColumn // a spreadsheet has filled the header up
	}
	r.at.Header = text
	return nil
}

// fields splits a row. If the header has spaces after its separators, those of the row aren't data either.
func fields(row []byte, comma byte, header string) ([]string, error) {
	if len(row) >= maxColumns && countSeparators(row, comma) >= maxColumns {
		return nil, fmt.Errorf("the row has more than %d values", maxColumns)
	}
	buffered := rowReaders.Get().(*bufio.Reader)
	defer rowReaders.Put(buffered)
	buffered.Reset(bytes.NewReader(row))
	defer buffered.Reset(nil)
	r := csv.NewReader(buffered)
	r.Comma = rune(comma)
	r.TrimLeadingSpace = comma != '\t' && strings.Contains(header, string(r.Comma)+" ")
	values, err := r.Read()
	if errors.Is(err, csv.ErrBareQuote) && comma == '\t' && !bytes.HasPrefix(row, []byte(`"`)) && !bytes.Contains(row, []byte("\t\"")) {
		return strings.Split(string(row), "\t"), nil // databases don't quote between tabs
	}
	return values, err
}

// rowReaders has buffers for package csv, which would allocate 4 KiB for each row.
var rowReaders = sync.Pool{New: func() any { return bufio.NewReader(nil) }}

// maxColumns is what spreadsheets allow. A value takes hundreds of bytes to split off, even if it is empty.
const maxColumns = 16384

// countSeparators counts those outside quotes.
func countSeparators(row []byte, comma byte) (n int) {
	quoted := false
	for _, c := range row {
		if c == '"' {
			quoted = !quoted
		} else if c == comma && !quoted {
			n++
		}
	}
	return n
}

// Row converts one row of comma-separated values to a JSON object, or returns nil.
func Row(row []byte, columns []string) []byte {
	r := rows{objects: &objects{Split: Split{Layout: Layout{Columns: columns}}}, comma: ','}
	object, _ := r.object(row, true)
	return object
}

// values splits a row. If exact isn't set, CRLF within a value becomes LF, as package csv has it.
func (r *rows) values(row []byte, exact bool) ([]string, error) {
	if exact {
		row = bytes.ReplaceAll(row, []byte("\r\n"), []byte("\r\r\n"))
	}
	values, err := fields(row, r.comma, r.at.Header)
	if parse, ok := errors.AsType[*csv.ParseError](err); ok {
		err = parse.Err
	}
	return values, err
}

// names returns the names of a row's n values.
func (r *rows) names(n int) ([]string, error) {
	names := r.columns
	switch {
	case len(r.Columns) > 1 && n == 1: // the whole line would become the first column
		names = r.Columns
	case r.Columns != nil: // older versions of a program write fewer columns
		names = r.Columns[:min(n, len(r.Columns))]
	case r.Numbered:
		for i := range n {
			names = append(names, fmt.Sprint("column ", i+1))
		}
	case r.LastColumn != "" && n == len(names)+1 && !slices.Contains(names, r.LastColumn):
		names = append(slices.Clip(names), r.LastColumn)
	}
	if len(names) != n {
		return nil, fmt.Errorf("the number of values is %d, but that of columns is %d, with %q as the separator", n, len(names), r.comma)
	}
	return names, nil
}

// object converts a row to JSON. It returns nothing for a row that repeats Columns.
func (r *rows) object(row []byte, exact bool) ([]byte, *Flaw) {
	if !utf8.Valid(row) {
		return nil, NotUTF8()
	}
	hint := "the first row must name the columns, without a title above it; values with separators or quotes need quotes"
	if r.Columns != nil {
		hint = "give each column a name, and separate values by commas, semicolons, tabs or bars; other lines need a pattern instead of columns"
	}
	values, err := r.values(row, exact)
	if err != nil {
		return nil, &Flaw{Message: err.Error(), Hint: hint}
	}
	names, err := r.names(len(values))
	if err != nil {
		if r.Columns == nil && len(values) == len(r.columns)+1 {
			hint += "; if the last column has no name, as in files of Windows' Event Viewer, pass --last-column NAME"
		}
		return nil, &Flaw{Message: err.Error(), Hint: hint}
	}
	if len(r.columns) == 1 && row[0] != '"' && bytes.ContainsAny(row, separators) {
		return nil, &Flaw{Message: "the row has a separator, but the first row has only one column", Hint: hint}
	}
	if r.Columns != nil && slices.Equal(values, names) {
		return nil, nil
	}
	object := append(make([]byte, 0, 2*len(row)), '{')
	for i, name := range names {
		if name == "" && values[i] != "" {
			return nil, &Flaw{Message: fmt.Sprintf("column %d has a value, but no name", i+1), Hint: hint}
		}
		if name == "" {
			continue
		}
		if len(object) > 1 {
			object = append(object, ',')
		}
		object = append(object, Quote(name)...)
		object = append(object, ':')
		if slices.Contains(r.JSONColumns, name) && isObjectOrArray(values[i]) {
			object = append(object, values[i]...)
		} else {
			object = append(object, Quote(values[i])...)
		}
	}
	return append(object, '}'), nil
}

func isObjectOrArray(cell string) bool {
	return strings.IndexAny(strings.TrimSpace(cell), "{[") == 0 && json.Valid([]byte(cell))
}
