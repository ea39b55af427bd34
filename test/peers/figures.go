package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
)

// series has one figure per round.
type series []float64

func (s series) median() float64 {
	s = slices.Sorted(slices.Values(s))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

func (s series) whole() string { return plural.Grouped(int(s.median() + 0.5)) }

// figures has several series per question.
type figures struct {
	names []string
	rows  [][]series
}

// add adds a round's figures for a question.
func (f *figures) add(name string, values ...float64) {
	if !slices.Contains(f.names, name) {
		f.names = append(f.names, name)
		f.rows = append(f.rows, make([]series, len(values)))
	}
	row := f.rows[slices.Index(f.names, name)]
	for i, v := range values {
		row[i] = append(row[i], v)
	}
}

// print prints a Markdown table.
func (f *figures) print(title, head string, cells func([]series) string) {
	fmt.Printf("\n%s:\n\n| question | %s |\n|%s\n", title, head, strings.Repeat(" --- |", strings.Count(head, "|")+2))
	for i, name := range f.names {
		fmt.Printf("| %s | %s |\n", name, cells(f.rows[i]))
	}
}
