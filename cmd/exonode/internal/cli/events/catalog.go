package events

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/plaintext"
	"github.com/exonode/exonode/internal/smallfile"
)

func catalogCommand(a *cli.App) *cobra.Command {
	return cli.Parent("catalog", "Manage event kinds",
		kindsCommand(a), kindCommand(a), registerCommand(a), retireCommand(a))
}

func kindsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list [PREFIX]",
		Short:   "List the kinds of events",
		Example: "  exonode catalog list agent.",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			kinds, err := c.Kinds(ctx, strings.TrimSuffix(strings.Join(args, ""), "*"))
			if err != nil {
				return err
			}
			return cli.ShowTable(a, kinds, []string{"KIND", "GATE", "VERSION", "FROM"}, func(k client.Kind) []string {
				return []string{k.Name, cli.OrDash(k.Gate), fmt.Sprint(k.SchemaVersion), origin(k)}
			})
		}),
	}
}

func origin(k client.Kind) string {
	switch {
	case k.BuiltIn:
		return "built in"
	case k.SchemaVersion == 0:
		return "the policy"
	}
	return "this chain"
}

func kindCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show KIND",
		Short:   "Show a kind's gate and payload schema",
		Example: "  exonode catalog show agent.spawn",
		Args:    cobra.ExactArgs(1),
		ValidArgsFunction: func(_ *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return cli.CompleteFrom(begun, cli.KindNames())
		},
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			kinds, err := c.Kinds(ctx, args[0])
			if err != nil {
				return err
			}
			for _, k := range kinds {
				if k.Name == args[0] {
					pattern := patternOf(ctx, c, k.Name)
					return a.Show(k, func(p *cli.Page) { printKind(p, k, pattern) })
				}
			}
			return &api.Error{Code: api.UnknownKind, Message: fmt.Sprintf("no kind is called %q", args[0]), Hint: "`exonode catalog list` shows the kinds"}
		}),
	}
}

// patternOf returns the pattern that stands in for a kind without a registration of its own, or "".
func patternOf(ctx context.Context, c *client.Client, kind string) string {
	family, _, _ := strings.Cut(kind, ".")
	kinds, _ := c.Kinds(ctx, family+".") // the answer is a courtesy
	names := cli.NamesOfKinds(kinds)
	for name := range catalog.Covering(kind) {
		if slices.Contains(names, name) {
			if name == kind {
				break
			}
			return name
		}
	}
	return ""
}

func printKind(p *cli.Page, k client.Kind, pattern string) {
	from := origin(k)
	if pattern != "" {
		from += ", by the pattern " + pattern
	}
	p.Printf("kind     %s\nfrom     %s\nversion  %d\ngate     %s\n", k.Name, from, k.SchemaVersion, cli.OrDash(k.Gate))
	if g, ok := catalog.LookupGate(k.Gate); ok {
		p.Printf("         %s; effect %s\n", g.Purpose, cli.OrDash(api.FormatEffect(g.Effect)))
	}
	if k.Schema == "" || k.Schema == "{}" {
		k.Schema = "anything"
	}
	p.Printf("payload  %s\n", k.Schema)
}

// otherGates returns the kinds under a pattern whose own registrations have another gate.
func otherGates(ctx context.Context, c *client.Client, pattern string) (names []string) {
	if !catalog.ValidPattern(pattern) {
		return nil
	}
	kinds, _ := c.Kinds(ctx, strings.TrimSuffix(pattern, "*")) // the note is a courtesy
	for _, k := range kinds {
		if k.Gate != kinds[0].Gate { // the pattern sorts first
			names = append(names, k.Name)
		}
	}
	return names
}

func registerCommand(a *cli.App) *cobra.Command {
	var schema, gate string
	cmd := &cobra.Command{
		Use:   "register KIND",
		Short: "Register an event kind, or a new version of one",
		Long: `Register a kind of event, or a new version of one. From then on, nodes check the payloads
of that kind against its JSON Schema.

KIND can be a pattern: 'order.*' registers all kinds that start with "order.". If several
registrations match an event, the most specific one applies.

A new version of a kind keeps the kind's gate, unless you set --gate. If you change the
gate, a legislator must approve that, unless the policy has "separation: none".`,
		Example: "  exonode catalog register git.commit --schema commit.schema.json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text := ""
			if schema != "" {
				b, err := smallfile.Text(schema, catalog.MaxSchema)
				if err != nil {
					return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --schema: %w", err))
				}
				if err := json.Unmarshal(b, new(any)); err != nil {
					return &api.Error{
						Code: api.BadField, Field: "schema", Message: fmt.Sprintf("schema %s is not JSON: %v", schema, plaintext.JSONError(err, b)),
						Hint: "give a JSON Schema, such as {\"type\":\"object\"}",
					}
				}
				text = string(b)
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				seq, err := c.RegisterKind(ctx, args[0], gate, text)
				if err != nil {
					return err
				}
				if names := otherGates(ctx, c, args[0]); names != nil {
					a.Note("warning: the pattern's gate does not apply to kinds with a registration of their own: %s", strings.Join(names, ", "))
				}
				return catalogChanged(a, "registered", args[0], seq)
			})
		},
	}
	cmd.Flags().StringVar(&schema, "schema", "", "`file` with the JSON Schema of payloads (default: any payload)")
	cmd.Flags().StringVar(&gate, "gate", "", "`gate` that checks events of the kind, or none (default: keep the current one)")
	cli.CompleteFlag(cmd, "gate", cli.GateNames)
	return cmd
}

func retireCommand(a *cli.App) *cobra.Command {
	var reason string
	var yes bool
	cmd := &cobra.Command{
		Use:     "retire KIND --reason TEXT",
		Short:   "Retire an event kind, so that the cluster refuses further events of it",
		Example: "  exonode catalog retire git.commit --reason 'replaced by git.push'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := a.Confirm(yes, "Retire kind %s? The cluster will reject its events.", args[0]); err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				seq, err := c.RetireKind(ctx, args[0], reason)
				if err != nil {
					return err
				}
				return catalogChanged(a, "retired", args[0], seq)
			})
		},
	}
	cli.RequireReason(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	return cmd
}

func catalogChanged(a *cli.App, what, kind string, seq uint64) error {
	return a.Say(map[string]any{"done": what, "kind": kind, "sequence": seq}, "%s %s by entry %d\n", what, kind, seq)
}
