package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// journal has the progress and the results of a longRun. To repeat a step at the chain's present length, remove its
// result from the file.
type journal struct {
	path string
	// Events counts the acknowledged events. After a kill, the chain may have more.
	Events int `json:"events"`
	// Erased counts the people whose erasure may have begun.
	Erased  int      `json:"erased"`
	Results []result `json:"results"`
}

// result has the figures of a step at one length of the chain. A name occurs once per round.
type result struct {
	Length  int      `json:"length"`
	Step    string   `json:"step"`
	Figures []figure `json:"figures"`
}

type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

// openJournal reads a journal, or begins one if the file doesn't exist.
func openJournal(path string) (*journal, error) {
	j := &journal{path: path}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, j); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return j, nil
}

// save replaces the file. A crash leaves either version whole.
func (j *journal) save() error {
	text, err := json.Marshal(j)
	if err != nil {
		return err
	}
	return atomicfile.Replace(atomicfile.OS{}, j.path, text)
}

func (j *journal) add(length int, step string, figures []figure) error {
	j.Results = append(j.Results, result{length, step, figures})
	return j.save()
}

func (j *journal) has(length int, step string) bool {
	return slices.ContainsFunc(j.Results, func(r result) bool { return r.Length == length && r.Step == step })
}

// markdown returns a table of the medians at two lengths.
func (j *journal) markdown(short, long int) string {
	var names []string
	values := make(map[string]map[int]series)
	for _, r := range j.Results {
		for _, f := range r.Figures {
			if values[f.Name] == nil {
				names = append(names, f.Name)
				values[f.Name] = make(map[int]series)
			}
			values[f.Name][r.Length] = append(values[f.Name][r.Length], f.Value)
		}
	}
	var table strings.Builder
	fmt.Fprintf(&table, "\n| events | %s | %s | ratio |\n| --- | --- | --- | --- |\n", plural.Grouped(short), plural.Grouped(long))
	for _, name := range names {
		before, after := values[name][short], values[name][long]
		ratio := "-"
		if len(before) > 0 && len(after) > 0 && before.median() > 0 {
			ratio = fmt.Sprintf("%.2f", after.median()/before.median())
		}
		fmt.Fprintf(&table, "| %s | %s | %s | %s |\n", name, before.cell(), after.cell(), ratio)
	}
	return table.String()
}

// cell returns the median for a table, or "-" if there is none.
func (s series) cell() string {
	switch {
	case len(s) == 0:
		return "-"
	case s.median() >= 100:
		return s.whole()
	}
	return fmt.Sprintf("%.3g", s.median())
}
