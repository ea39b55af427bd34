package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func init() { cobra.AddTemplateFunc("groupedFlags", groupedFlags) }

// withFlagGroups makes cobra's usage template show a command's flags in groups.
func withFlagGroups(template string) string {
	return strings.Replace(template, "Flags:\n{{.LocalFlags.FlagUsages", "{{groupedFlags .", 1)
}

// groupedFlags returns the help for a command's own flags: first its FlagGroups, and then the remaining flags.
func groupedFlags(cmd *cobra.Command) string {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	flags := cmd.LocalFlags()
	groups := FlagGroups[path]
	if groups == nil {
		return "Flags:\n" + flags.FlagUsages()
	}
	rest := FlagGroup{Title: "Other flags"}
	flags.VisitAll(func(f *pflag.Flag) { rest.Names = append(rest.Names, f.Name) })
	var p Page
	shown := make(map[string]bool)
	for _, g := range append(slices.Clone(groups), rest) {
		var section pflag.FlagSet // keeps the order of the names
		for _, name := range g.Names {
			if f := flags.Lookup(name); f != nil && !shown[name] {
				section.AddFlag(f)
			}
			shown[name] = true
		}
		p.Printf("%s:\n%s\n", g.Title, section.FlagUsages())
	}
	return p.String()
}
