package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
)

// describingCommands have flags with the names of filters, which describe something new and select nothing.
var describingCommands = []string{
	"exonode anchor", "exonode exec", "exonode key register", "exonode policy explain", "exonode source add", "exonode submit",
}

// refuseEmpty refuses an empty filter or time in any command. An unset variable in a script would otherwise select everything.
func refuseEmpty(cmd *cobra.Command, args []string) error {
	if slices.Contains(describingCommands, cmd.CommandPath()) {
		return nil
	}
	names := []string{"from", "to", "until", "for", "expect-workspace", "expect-from", "expect-to"}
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

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }
