package evidence

import (
	"cmp"
	"encoding/csv"
	"errors"
	"io"
	"strings"
	"time"
)

// listFile is a list's name in a report.
func listFile(list string) string {
	if list == exceptions {
		return "exceptions.csv"
	}
	return "population/" + list + ".csv"
}

// lists are the CSV files with the population. The first error ends the report.
type lists struct {
	files map[string]*table
	kinds map[[2]string]uint64 // entries by list and kind
	err   error
}

// table is a CSV file: UTF-8, with one header line, and one line per row.
type table struct {
	file io.WriteCloser
	csv  *csv.Writer
	rows uint64
}

func openLists(out Output) (*lists, error) {
	l := &lists{files: make(map[string]*table), kinds: make(map[[2]string]uint64)}
	for _, name := range sorted(columns) {
		f, err := out.Create(listFile(name))
		if err != nil {
			return nil, errors.Join(err, l.close())
		}
		l.files[name] = &table{file: f, csv: csv.NewWriter(f)}
		l.err = cmp.Or(l.err, l.files[name].csv.Write(columns[name]))
	}
	return l, nil
}

func (l *lists) add(name string, cells ...string) {
	for i := range cells {
		cells[i] = Cell(cells[i])
	}
	l.files[name].rows++
	l.err = cmp.Or(l.err, l.files[name].csv.Write(cells))
}

func (l *lists) close() (err error) {
	for _, name := range sorted(l.files) {
		t := l.files[name]
		t.csv.Flush()
		err = errors.Join(err, cmp.Or(t.csv.Error(), t.file.Close()))
	}
	return err
}

// Cell keeps a spreadsheet from running text as a formula.
func Cell(s string) string {
	s = plain(s)
	for _, begin := range [...]string{"=", "+", "-", "@", "＝", "＋", "－", "＠"} {
		if strings.HasPrefix(s, begin) {
			return "'" + s
		}
	}
	return s
}

// plain puts text on one line, in the order in which it is written: payloads may contain anything. The
// ranges are those of docs/FORMAT.md, since Unicode's tables differ from release to release.
func plain(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069 {
			return ' '
		}
		return r
	}, s)
}

// stamp is a time in Unix nanoseconds for people: RFC 3339 in UTC, "" for 0.
func stamp(nanos int64) string {
	if nanos == 0 {
		return ""
	}
	return instant(time.Unix(0, nanos))
}

func instant(t time.Time) string { return t.UTC().Format(time.RFC3339) }
