package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/text/wording"
)

// Show prints a result: as indented JSON with -o json, and otherwise as the page that text writes.
func (pr *Printer) Show(v any, text func(*Page)) error {
	if pr.Output != "json" {
		_, err := io.WriteString(pr.Stdout, pr.escapeQuoted(Render(text), nil))
		return err
	}
	e := json.NewEncoder(pr.Stdout)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// Say is like Show, but takes the text as a format and its arguments.
func (pr *Printer) Say(v any, format string, args ...any) error {
	return pr.Show(v, func(p *Page) { p.Printf(format, args...) })
}

// ShowTable is like Show, but prints the text as a table with one row per item.
func ShowTable[T any](pr *Printer, items []T, head []string, row func(T) []string) error {
	return pr.Show(items, func(p *Page) {
		rows := [][]string{head}
		for _, item := range items {
			rows = append(rows, row(item))
		}
		p.Table(rows)
	})
}

// Page is a result as text. It is in memory, so writing to it never fails.
type Page struct{ strings.Builder }

// Render calls text with a new page, and returns its contents.
func Render(text func(*Page)) string {
	var p Page
	text(&p)
	return p.String()
}

// Printf adds text to the page. It escapes nothing: pass user text through Visible.
func (p *Page) Printf(format string, args ...any) { fmt.Fprintf(p, format, args...) }

// Field prints a value with its name, unless the value is empty.
func (p *Page) Field(name, value string) {
	if value != "" {
		p.Printf("%-10s %s\n", name, Visible(value))
	}
}

// Table prints rows in columns. The first row has the headings.
func (p *Page) Table(rows [][]string) {
	t := tabwriter.NewWriter(p, 0, 0, 2, ' ', 0)
	for _, r := range rows {
		cells := make([]string, len(r))
		for i := range r {
			cells[i] = Visible(r[i])
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	_ = t.Flush()
}

// EmitLine prints one of several results, as a line of JSON.
func (pr *Printer) EmitLine(v any) error {
	e := json.NewEncoder(pr.Stdout)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// Note prints a message for people to standard error.
func (pr *Printer) Note(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			text = pr.fitQuotedHint(text, err)
		}
	}
	fmt.Fprintln(pr.Stderr, wording.Harmless(pr.escapeQuoted(text, nil)))
}

// Narrowed returns a reader that says once if the caller's rights may have narrowed a list of things.
func (pr *Printer) Narrowed(r client.Reader, things string) client.Reader {
	return r.OnPartial(sync.OnceFunc(func() { pr.NoteNarrowed(things) }))
}

// NoteNarrowed says that the caller's rights may have narrowed a list of things.
func (pr *Printer) NoteNarrowed(things string) {
	pr.Note("%s that you may not see are left out; `exonode principal show` lists your roles", things)
}

// OrDash returns "-" for an empty cell of a table.
func OrDash(s string) string { return cmp.Or(s, "-") }

// PrintsCSV is the annotation of commands that accept -o csv.
const PrintsCSV = "csv"

// TimeText returns a time in UTC, or "-" if it is zero.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}
