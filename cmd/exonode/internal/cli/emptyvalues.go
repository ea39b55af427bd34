package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
)

// describingCommands have flags with the names of filters, which describe something new and select nothing.
var describingCommands = []string{
	"exonode anchor", "exonode exec", "exonode key register", "exonode policy explain", "exonode source add", "exonode submit",
}

// refuseEmpty refuses an empty filter or time in any command. An unset variable in a script would otherwise select everything.
func refuseEmpty(cmd *cobra.Command, args []string) error {
	if slices.Contains(describingCommands, cmd.CommandPath()) {
		return refuseEmptyWorkspace(cmd)
	}
	names := []string{"from", "to", "before", "until", "for", "expect-workspace", "expect-from", "expect-to"}
	for _, field := range api.FilterFields() {
		names = append(names, field.Flag)
	}
	for _, name := range names {
		f := cmd.Flags().Lookup(name)
		if f == nil || !f.Changed {
			continue
		}
		if slices.ContainsFunc(valuesOf(f), isBlank) {
			return Usagef("--%s is empty: give it a value, or omit it", name)
		}
	}
	if cmd.Name() == "list" && slices.ContainsFunc(args, isBlank) {
		return Usagef("the argument is empty: give it a value, or omit it")
	}
	return nil
}

// refuseEmptyWorkspace refuses an empty --workspace on the command line. A customer's events would land in the default workspace.
func refuseEmptyWorkspace(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) { // it skips what settle has set
		if f.Name == "workspace" && isBlank(f.Value.String()) {
			err = Usagef("--workspace is empty: give it a value, or omit it")
		}
	})
	return err
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }
