package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// CommonCommands are the commands that the program's help shows, in the order in which a new user needs them.
var CommonCommands = []string{"dev", "submit", "list", "tail", "ui", "verify", "export", "chaos", "init", "serve", "status", "backup"}

// leadLines is how much of a command's description may come before its usage.
const leadLines = 16

const settingsHelp = `Some flags, such as --addr, are settings. A setting can also come from the environment
(EXONODE_ADDR) or from a YAML file (addr: ...). Flags override the environment, which
overrides the file. Flags that describe a single action, such as --kind of submit, work
only on the command line.

The setting workspace also narrows list, tail, redact and extracts, unless you pass
--workspace or --all-workspaces. A full export and a legal hold then need one of those.

Name the file with --config. By default, it is exonode/config.yaml in your configuration
directory. "exonode serve --help" lists the settings of a node.`

// addHelp gives the program its short help, its help topics, and its groups of flags.
func addHelp(root *cobra.Command) {
	template := withFlagGroups(root.UsageTemplate())
	template = strings.Replace(template, "{{rpad .CommandPath .CommandPathPadding}}", "exonode help {{rpad .Name .NamePadding}}", 1)
	root.SetUsageTemplate(template)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		if cmd != root {
			fmt.Fprint(cmd.OutOrStdout(), commandHelp(cmd))
			return
		}
		fmt.Fprint(cmd.OutOrStdout(), overview(root))
	})
	root.AddCommand(
		helpTopic("commands", "All commands, by task", root.UsageString),
		helpTopic("exit-status", "What each exit status means", func() string { return Render(exitStatusHelp) }),
		helpTopic("settings", "Global flags, the environment and the config file", func() string {
			return settingsHelp + "\n\nGlobal Flags:\n" + root.PersistentFlags().FlagUsages()
		}),
	)
}

// helpTopic returns the page that `exonode help NAME` shows.
func helpTopic(name, short string, text func() string) *cobra.Command {
	topic := &cobra.Command{Use: name, Short: short}
	topic.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		fmt.Fprintln(cmd.OutOrStdout(), strings.TrimSpace(text()))
	})
	return topic
}

// commandHelp returns a command's help. Most of a long description follows the examples and flags.
func commandHelp(cmd *cobra.Command) string {
	lead, details := splitDescription(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)))
	help := lead + "\n\n" + cmd.UsageString()
	if details != "" {
		help += "\nDetails:\n\n" + details + "\n"
	}
	return help
}

// splitDescription returns the paragraphs that fit into leadLines, but at least the first, and then the others. An
// indented block belongs to the paragraph before it.
func splitDescription(text string) (lead, details string) {
	lines := strings.Split(text, "\n")
	if len(lines) <= leadLines {
		return text, ""
	}
	end := 0
	for i := 1; i+1 < len(lines); i++ {
		betweenParagraphs := lines[i] == "" && !strings.HasPrefix(lines[i+1], " ")
		if betweenParagraphs && (end == 0 || i <= leadLines) {
			end = i
		}
	}
	if end == 0 {
		return text, ""
	}
	return strings.Join(lines[:end], "\n"), strings.Join(lines[end+1:], "\n")
}

// overview returns the program's help, which must fit on one screen.
func overview(root *cobra.Command) string {
	var p Page
	p.Printf("%s\n\nCommon commands:\n", root.Long)
	for _, name := range CommonCommands {
		if c, _, err := root.Find([]string{name}); err == nil {
			p.Printf("  %-7s %s\n", name, c.Short)
		}
	}
	const more = "  exonode help %-12s %s\n"
	p.Printf("\nMore help:\n")
	p.Printf(more, "COMMAND", "A command's flags and examples")
	for _, c := range root.Commands() {
		if c.IsAdditionalHelpTopicCommand() {
			p.Printf(more, c.Name(), c.Short)
		}
	}
	return p.String()
}
