package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// FilterFlags select entries. The node checks them, so that all its clients get the same rules.
type FilterFlags struct {
	// values has the flags by api.FilterField.Name.
	values map[string]*filterValue
	// flags are those of the command.
	flags *pflag.FlagSet
	// allWorkspaces is --all-workspaces. narrowed is set once Narrow has applied the configured workspace.
	allWorkspaces, narrowed bool
}

// filterValue is the flag of a filter. Unless it repeats, it refuses a second value, which would silently replace the first.
type filterValue struct {
	given   []string
	repeats bool
	// configured is the setting with the flag's name, or nil. Only --workspace has one.
	configured *configuredWorkspace
}

// Set implements pflag.Value.
func (v *filterValue) Set(text string) error {
	if len(v.given) > 0 && !v.repeats {
		return fmt.Errorf("the flag is already set to %q; run the command once for each value", v.given[0])
	}
	v.given = append(v.given, text)
	return nil
}

// String implements pflag.Value.
func (v *filterValue) String() string { return strings.Join(v.given, "\n") }

// Type implements pflag.Value.
func (*filterValue) Type() string { return "string" }

// valuesOf returns each value of a filter's flag, or the text of any other flag.
func valuesOf(f *pflag.Flag) []string {
	if v, ok := f.Value.(*filterValue); ok {
		return v.given
	}
	return []string{f.Value.String()}
}

// Register adds a flag for each field of a filter. Without times, it leaves out those for the time of the commit.
func (f *FilterFlags) Register(cmd *cobra.Command, times bool) {
	f.values = make(map[string]*filterValue)
	for _, field := range api.FilterFields() {
		commitTime := field.Name == "time_from" || field.Name == "time_to"
		if commitTime && !times {
			continue
		}
		value := &filterValue{repeats: field.Repeats}
		f.values[field.Name] = value
		cmd.Flags().Var(value, field.Flag, field.Help)
	}
	f.flags = cmd.Flags()
	f.flags.BoolVar(&f.allWorkspaces, "all-workspaces", false, "select from all workspaces, even if EXONODE_WORKSPACE or the config file names one")
	CompleteFlag(cmd, "kind", KindNames)
}

// Filter returns the filter that the flags describe. Ages count back from now. Before you use the filter, call Narrow or
// RequireChoice.
func (f *FilterFlags) Filter(now time.Time) (filter chain.Filter, err error) {
	if f.allWorkspaces && f.flags.Changed("workspace") {
		return filter, Usagef("use --workspace or --all-workspaces, not both")
	}
	for _, field := range api.FilterFields() {
		value := f.values[field.Name]
		if value == nil || len(value.given) == 0 {
			continue
		}
		if err := f.set(field.Value(&filter), "--"+field.Flag, value.String(), now); err != nil {
			return filter, err
		}
	}
	return filter, f.Refused(api.CheckFilterSize(&filter))
}

// set reads the text of a flag into a result of api.FilterField.Value.
func (f *FilterFlags) set(value any, flag, text string, now time.Time) (err error) {
	switch to := value.(type) {
	case *string:
		if !utf8.ValidString(text) {
			return Usagef("%s is not UTF-8: check the encoding of your terminal or script", flag)
		}
		*to = text
	case *int64:
		*to, err = timeLimit(flag, text, now)
	case *chain.Decision:
		*to, err = api.ParseVerdict(text)
		return f.Refused(err)
	case api.FilterSequence:
		*to.IsSet = true
		if *to.Sequence, err = ParseSequence(text); err != nil {
			return Usagef("%s is %q: want a whole number from 0", flag, text)
		}
	}
	return err
}

// timeLimit reads the text of a flag as a time of a filter.
func timeLimit(flag, text string, now time.Time) (int64, error) {
	t, err := ParseTime(text, now)
	if err != nil {
		return 0, Usagef("%s: %w", flag, err)
	}
	return cmp.Or(t.UnixNano(), -1), nil // 0 would mean no limit
}

// Refused turns the cluster's refusal of a filter into a usage error.
func (f *FilterFlags) Refused(err error) error {
	e := api.AsError(err)
	if e == nil || e.Code != api.BadField {
		return err
	}
	return Misuse(CodeUsage, e.Hint, errors.New(e.Message))
}

// FilterText returns the filters that a command line sets, as flags.
func FilterText(flags *pflag.FlagSet) string {
	var words []string
	flags.Visit(func(f *pflag.Flag) {
		if _, ok := f.Value.(*filterValue); !ok {
			return
		}
		for _, text := range valuesOf(f) {
			words = append(words, "--"+f.Name, text)
		}
	})
	return strings.TrimSpace(Quoted(words))
}

// Selection is like Filter, for a command that erases, holds or hands over what matches. It warns of an age in minutes.
func (f *FilterFlags) Selection(cmd *cobra.Command, now time.Time) (chain.Filter, error) {
	for _, field := range api.FilterFields() {
		_, isTime := field.Value(new(chain.Filter)).(*int64)
		if value := f.values[field.Name]; isTime && value != nil {
			warnOfMinutes(cmd, field.Flag, value.String())
		}
	}
	return f.Filter(now)
}
