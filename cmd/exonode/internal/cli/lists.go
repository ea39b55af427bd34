package cli

import (
	"encoding/csv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// allowBlanks lets every list flag of a command and its subcommands have blanks around its items, as in
// --seeds "a, b". It leaves out repeatable flags, whose values aren't split at commas.
func allowBlanks(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		list, ok := f.Value.(pflag.SliceValue)
		if _, done := f.Value.(*listValue); !ok || done || !strings.HasSuffix(f.Value.Type(), "Slice") {
			return
		}
		f.Value = &listValue{Value: f.Value, SliceValue: list}
		if f.DefValue == "[]" { // help omits an empty default only for pflag's own types
			f.DefValue = ""
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		allowBlanks(sub)
	}
}

// listValue is one of pflag's lists, with a parser that removes blanks.
type listValue struct {
	pflag.Value
	pflag.SliceValue
}

// Set implements pflag.Value. Commas and line breaks separate the items. pflag alone would ignore all lines but
// the first.
func (l *listValue) Set(text string) error {
	r := csv.NewReader(strings.NewReader(text))
	r.TrimLeadingSpace, r.FieldsPerRecord = true, -1
	lines, err := r.ReadAll()
	if err != nil {
		return err
	}
	var items []string
	for _, line := range lines {
		for i := range line {
			line[i] = strings.TrimSpace(line[i])
		}
		// A line of names may end with a comma. A missing number is an error, since `--cause 7,$UNSET` would lose a cause.
		if last := len(line) - 1; line[last] == "" && l.Type() == "stringSlice" {
			line = line[:last]
		}
		items = append(items, line...)
	}
	var clean strings.Builder
	w := csv.NewWriter(&clean)
	if err := w.WriteAll([][]string{items}); err != nil {
		return err
	}
	return l.Value.Set(strings.TrimSuffix(clean.String(), "\n"))
}
