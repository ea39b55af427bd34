package auditreport

import (
	"cmp"
	"encoding/csv"
	"errors"
	"io"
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
	format *format
	files  map[string]*table
	kinds  map[[2]string]uint64 // entries by list and kind
	err    error
}

// table is a CSV file: UTF-8, with one header line, and one line per row.
type table struct {
	file io.WriteCloser
	csv  *csv.Writer
	rows uint64
}

func openLists(out Output, format *format) (*lists, error) {
	l := &lists{format: format, files: make(map[string]*table), kinds: make(map[[2]string]uint64)}
	for _, name := range sorted(format.columns) {
		f, err := out.Create(listFile(name))
		if err != nil {
			return nil, errors.Join(err, l.close())
		}
		l.files[name] = &table{file: f, csv: csv.NewWriter(f)}
		l.err = cmp.Or(l.err, l.files[name].csv.Write(format.columns[name]))
	}
	return l, nil
}

func (l *lists) add(name string, cells ...string) {
	cells = cells[:len(l.format.columns[name])]
	for i := range cells {
		cells[i] = l.format.cell(cells[i])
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

// stamp is a time in Unix nanoseconds for people: RFC 3339 in UTC, "" for 0.
func stamp(nanos int64) string {
	if nanos == 0 {
		return ""
	}
	return instant(time.Unix(0, nanos))
}

func instant(t time.Time) string { return t.UTC().Format(time.RFC3339) }
