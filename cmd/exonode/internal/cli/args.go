package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/files/mistaken"
	"github.com/exonode/exonode/internal/text/period"
	"github.com/exonode/exonode/internal/text/plural"
)

// NeedCommand refuses a command line that names no command to run.
func NeedCommand(example string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) == 0 {
			return Usagef("no command is given: use `%s`", example)
		}
		return nil
	}
}

// seeHelp returns the hint for an invalid command line.
func seeHelp(cmd *cobra.Command) string { return "see `" + cmd.CommandPath() + " --help`" }

// checkSecrets refuses a command line that contains a token or private key, before anything is
// sent. Nodes check the events of submit, except their payloads.
func checkSecrets(cmd *cobra.Command, args []string) error {
	given := slices.Clone(args)
	flags := cmd.Flags()
	if cmd.Name() == "submit" {
		flags = cmd.InheritedFlags()
	}
	flags.VisitAll(func(f *pflag.Flag) { given = append(given, f.Value.String()) })
	if f := flags.Lookup("token-file"); f != nil && api.CheckSecrets(f.Value.String()) != nil {
		return Misuse("", "", &api.Error{
			Code: api.BadField, Message: "--token-file or EXONODE_TOKEN_FILE is a token, but must name a file",
			Hint: "put the token itself into EXONODE_TOKEN",
		})
	}
	for _, text := range given {
		if err := api.CheckSecrets(text); err != nil {
			return Misuse("", "", err)
		}
	}
	return nil
}

// badValue says which values a flag accepts. It replaces errors that only Go programmers
// understand.
func badValue(name string, f *pflag.Flag, value string, err error) error {
	want := map[string]string{
		"int": "a whole number", "int64": "a whole number", "uint": "a whole number from 0", "uint64": "a whole number from 0",
		"uintSlice": "whole numbers from 0, separated by commas", "intSlice": "whole numbers, separated by commas",
		"bool": "true or false",
	}[f.Value.Type()]
	if _, why := period.Duration(value); why != nil && f.Value.Type() == "duration" {
		return fmt.Errorf("%s is %q: %w", name, value, why)
	}
	if want == "" {
		return err
	}
	return fmt.Errorf("%s is %q: want %s", name, value, want)
}

// NoArgs refuses arguments for a command that takes none.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := seeHelp(cmd)
	for _, name := range []string{"out", "file"} {
		if f := cmd.Flags().Lookup(name); f != nil && !f.Hidden {
			hint = fmt.Sprintf("to name a file, use `%s --%s %s`", cmd.CommandPath(), name, Quoted(args[:1]))
		}
	}
	return Misuse(CodeUsage, hint, fmt.Errorf("%s takes no arguments, but %q is given", cmd.CommandPath(), args[0]))
}

// Exclusive refuses a command line with more than one of the flags.
func Exclusive(cmd *cobra.Command, flags ...string) {
	cmd.MarkFlagsMutuallyExclusive(flags...) // for completion; its own error says less, and comes later
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		var set []string
		for _, f := range flags {
			if cmd.Flags().Changed(f) {
				set = append(set, "--"+f)
			}
		}
		if len(set) > 1 {
			return Misuse(CodeUsage, seeHelp(cmd), fmt.Errorf("%s cannot be combined: use only one of them", strings.Join(set, " and ")))
		}
		return nil
	}
}

// explainArgs makes commands name their usage if they get too few or too many arguments.
func explainArgs(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		if check := c.Args; check != nil {
			c.Args = func(c *cobra.Command, args []string) error {
				err := check(c, args)
				if err == nil {
					return nil
				}
				if commented := refuseComment(args); commented != nil {
					return commented
				}
				if Is[*Failure](err) {
					return err
				}
				return Misuse(CodeUsage, seeHelp(c), fmt.Errorf("%s given, want `%s`", plural.Of(len(args), "argument"), c.UseLine()))
			}
		}
		explainArgs(c)
	}
}

// refuseComment returns an error if the arguments of an invalid command line have a comment. systemd passes on the
// comment after FLAGS= in backup.env, word by word.
func refuseComment(args []string) error {
	for _, arg := range args {
		if mistaken.BeginsComment(arg) {
			return Misuse(CodeUsage, mistaken.CommentRemedy, fmt.Errorf("%q begins a comment, whose words count as arguments", arg))
		}
	}
	return nil
}

// refuseUnknown makes parent commands refuse unknown subcommands. Cobra would print the help
// and succeed.
func refuseUnknown(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		if c.HasSubCommands() && !c.Runnable() {
			c.Args = cobra.ArbitraryArgs
			c.SuggestionsMinimumDistance = 2 // cobra's own default, which it only sets for the root
			c.RunE = func(c *cobra.Command, args []string) error {
				if len(args) == 0 {
					return c.Help()
				}
				return Misuse(CodeUsage, instead(c, c.SuggestionsFor(args[0])), fmt.Errorf("%s has no command %q", c.CommandPath(), args[0]))
			}
		}
		refuseUnknown(c)
	}
}

// instead returns a hint for an unknown subcommand of parent.
func instead(parent *cobra.Command, similar []string) string {
	if len(similar) == 0 && !parent.HasParent() {
		return seeHelp(parent) + ", or `exonode help commands` for all commands"
	}
	if len(similar) == 0 {
		return seeHelp(parent)
	}
	for i, name := range similar {
		similar[i] = fmt.Sprintf("`%s %s`", parent.CommandPath(), name)
	}
	return "did you mean " + strings.Join(similar, " or ") + "?"
}
