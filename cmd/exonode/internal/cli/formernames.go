package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// formerKey is the annotation that has a flag's former name.
const formerKey = "exonode_former"

// Formerly keeps the name that a flag had in earlier releases working: on the command line and, for a setting, in
// the environment and the config file. Help doesn't show the former name, and using it gives no warning.
func Formerly(flags *pflag.FlagSet, name, former string) {
	f := flags.Lookup(name)
	_ = flags.SetAnnotation(name, formerKey, []string{former}) // the flag exists
	// Sharing the annotations makes both names settings, or neither.
	flags.AddFlag(&pflag.Flag{Name: former, Usage: f.Usage, Hidden: true, Annotations: f.Annotations, Value: &formerValue{Value: f.Value}})
}

// DataDirFlag adds --data-dir to a command.
func DataDirFlag(flags *pflag.FlagSet, dir *string, value, usage string) {
	flags.StringVar(dir, "data-dir", value, usage)
	Formerly(flags, "data-dir", "data")
}

// TrustFlag adds --trust to a command.
func TrustFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "trust", "", "trust `file` with the keys to check signatures against, from exonode trust export")
	Formerly(cmd.Flags(), "trust", "policy")
}

// formerValue collects what the command line gives under a former name, for adoptFormer.
type formerValue struct {
	pflag.Value
	given []string
}

func (v *formerValue) Set(s string) error {
	v.given = append(v.given, s)
	return nil
}

// namesOf returns a flag's name, and then its former name if it has one.
func namesOf(f *pflag.Flag) []string { return append([]string{f.Name}, f.Annotations[formerKey]...) }

// isFormer reports whether f only stands for another flag.
func isFormer(f *pflag.Flag) bool {
	_, ok := f.Value.(*formerValue)
	return ok
}

// adoptFormer gives f the values that the command line has under its former name.
func adoptFormer(flags *pflag.FlagSet, f *pflag.Flag) error {
	for _, name := range f.Annotations[formerKey] {
		given := flags.Lookup(name).Value.(*formerValue).given
		if len(given) == 0 {
			continue
		}
		current := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			current = list.GetSlice()
		} else {
			given = given[len(given)-1:] // the last value counts, as with any flag
		}
		if !f.Changed {
			return set(f, given, "--"+name)
		}
		return agree("--"+f.Name, current, "--"+name, given)
	}
	return nil
}

// agree returns an error if a flag has different values under its name and its former name.
func agree(name string, values []string, former string, formerValues []string) error {
	if slices.Equal(values, formerValues) {
		return nil
	}
	return Usagef("%s is %q, but %s, its former name, is %q: give only %[1]s", name, strings.Join(values, ","), former, strings.Join(formerValues, ","))
}
