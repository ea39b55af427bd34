package cli

import (
	"encoding/csv"
	"math/big"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/internal/text/period"
)

// widenFlags lets the flags of a command and its subcommands take the forms that people write. A list may have blanks
// around its items, as in --seeds "a, b", a duration may be in days or years, and a number may begin with zeros. It
// leaves out repeatable flags, whose values aren't split at commas.
func widenFlags(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		switch value := f.Value.(type) {
		case *listValue, periodValue, decimalValue: // done
			return
		case pflag.SliceValue:
			if !strings.HasSuffix(f.Value.Type(), "Slice") {
				return
			}
			f.Value = &listValue{Value: f.Value, SliceValue: value}
		default:
			switch strings.TrimRight(f.Value.Type(), digits) {
			case "duration":
				f.Value = periodValue{f.Value}
			case "int", "uint":
				f.Value = decimalValue{Value: f.Value, literals: takesLiterals(cmd, f)}
			default:
				return
			}
		}
		if f.DefValue == "[]" || f.DefValue == "0s" { // help omits an empty default only for pflag's own types
			f.DefValue = ""
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		widenFlags(sub)
	}
}

const digits = "0123456789"

// decimalValue is a whole number in decimal. pflag alone would read 010 as eight, and so select another entry.
type decimalValue struct {
	pflag.Value
	// literals also allows the forms 0x10 and 1_000.
	literals bool
}

// takesLiterals reports whether a number is a setting, or a size or seed of an experiment. Those never select entries.
func takesLiterals(cmd *cobra.Command, f *pflag.Flag) bool {
	path := cmd.CommandPath()
	return !IsOperand(f) || strings.HasPrefix(path, "exonode bench") || strings.HasPrefix(path, "exonode chaos")
}

// Set implements pflag.Value.
func (d decimalValue) Set(text string) error {
	if n, ok := new(big.Int).SetString(text, 10); ok {
		return d.Value.Set(n.String())
	}
	if d.literals {
		return d.Value.Set(text)
	}
	return strconv.ErrSyntax
}

// periodValue is a duration in any form of package period, such as 90d or 1y.
type periodValue struct{ pflag.Value }

// Set implements pflag.Value.
func (p periodValue) Set(text string) error {
	d, err := period.Duration(text)
	if err != nil {
		return err
	}
	return p.Value.Set(d.String())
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
	r.TrimLeadingSpace = true
	r.FieldsPerRecord = -1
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
