package events

import (
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func mappingCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mapping",
		Short: "Show how other programs' records become events",
		Long: `A mapping turns another program's log into events. It says how to split the log into
records. It also says where to find each record's kind, ID, time and subject.

To change a built-in mapping, save it with "exonode mapping show", edit the file, and pass
its path to --mapping. See docs/connect/MAPPINGS.md.`,
	}
	cmd.AddCommand(mappingListCommand(a), mappingShowCommand(a))
	return cmd
}

// mappingView is the output for a built-in mapping.
type mappingView struct {
	Name  string `json:"name"`
	About string `json:"about"`
	File  string `json:"file,omitempty"`
}

func mappingListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the built-in mappings",
		Example: "  exonode mapping list",
		Args:    cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			var list []mappingView
			for _, name := range mapping.Builtins() {
				f, _, _ := mapping.Builtin(name) // it exists
				list = append(list, mappingView{Name: name, About: f.About})
			}
			return a.Show(list, func(p *cli.Page) {
				for _, m := range list {
					p.Printf("%-11s %s\n", m.Name, m.About)
				}
			})
		},
	}
}

func mappingShowCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:       "show NAME",
		Short:     "Print the file of a built-in mapping",
		Example:   "  exonode mapping show cloudtrail > trail.yaml",
		Args:      cobra.ExactArgs(1),
		ValidArgs: mapping.Builtins(),
		RunE: func(_ *cobra.Command, args []string) error {
			f, text, err := mapping.Builtin(args[0])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			if a.Output == "json" {
				return a.EmitLine(mappingView{args[0], f.About, string(text)})
			}
			_, err = a.Stdout.Write(text)
			return err
		},
	}
}
