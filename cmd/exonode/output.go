package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// show prints a result: as indented JSON with -o json, and otherwise as the page that text writes.
func (a *app) show(v any, text func(*page)) error {
	if a.output != "json" {
		_, err := io.WriteString(a.stdout, render(text))
		return err
	}
	e := json.NewEncoder(a.stdout)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// say is show for a text that one format describes.
func (a *app) say(v any, format string, args ...any) error {
	return a.show(v, func(p *page) { p.printf(format, args...) })
}

// showTable is show for a list, with one row per item.
func showTable[T any](a *app, items []T, head []string, row func(T) []string) error {
	return a.show(items, func(p *page) {
		rows := [][]string{head}
		for _, item := range items {
			rows = append(rows, row(item))
		}
		p.table(rows)
	})
}

// page is a result as text. It is in memory, so writing to it never fails.
type page struct{ strings.Builder }

// render returns what text writes.
func render(text func(*page)) string {
	var p page
	text(&p)
	return p.String()
}

func (p *page) printf(format string, args ...any) { fmt.Fprintf(p, format, args...) }

// field prints a value with its name, unless the value is empty.
func (p *page) field(name, value string) {
	if value != "" {
		p.printf("%-10s %s\n", name, visible(value))
	}
}

// table prints rows in columns. The first row has the headings.
func (p *page) table(rows [][]string) {
	t := tabwriter.NewWriter(p, 0, 0, 2, ' ', 0)
	for _, r := range rows {
		cells := make([]string, len(r))
		for i := range r {
			cells[i] = visible(r[i])
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	_ = t.Flush()
}

// emitLine prints one of several results, as a line of JSON.
func (a *app) emitLine(v any) error {
	e := json.NewEncoder(a.stdout)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// note prints a message for people to standard error.
func (a *app) note(format string, args ...any) {
	fmt.Fprintf(a.stderr, format+"\n", args...)
}

// orDash returns "-" for an empty cell of a table.
func orDash(s string) string { return cmp.Or(s, "-") }
