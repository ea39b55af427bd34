package events

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/text/textfile"
)

func catalogCommand(a *cli.App) *cobra.Command {
	return cli.Parent("catalog", "Manage event kinds",
		kindsCommand(a), kindCommand(a), registerCommand(a), retireCommand(a))
}

func kindsCommand(a *cli.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "list [PREFIX]",
		Short: "List the kinds of events",
		Long: `List the kinds that this cluster has registered, those that its policy adds, and those of
which you can read an entry.

With --all, the command lists the other built-in kinds too. It also does so if the node
can't tell you which kinds are in use. With -o json, it lists all built-in and registered
kinds, whether or not they are in use.`,
		Example: "  exonode catalog list\n  exonode catalog list --all agent.",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Online(func(ctx context.Context, c *client.Client, args []string) error {
			return listKinds(ctx, &a.Printer, c, strings.TrimSuffix(strings.Join(args, ""), "*"), all)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also list the built-in kinds that are not in use")
	return cmd
}

func listKinds(ctx context.Context, pr *cli.Printer, c *client.Client, prefix string, all bool) error {
	kinds, err := pr.Narrowed(c.Reader, "kinds").Kinds(ctx, prefix)
	if err != nil {
		return err
	}
	if pr.Output == "json" {
		return pr.Show(kinds, nil)
	}
	shown := kinds
	if !all {
		shown = usedKinds(ctx, c, kinds)
	}
	covered, unregistered, more := unlistedKinds(ctx, c, prefix, kinds)
	var rows [][]string
	for _, k := range slices.Concat(shown, covered) {
		rows = append(rows, []string{k.Name, cli.OrDash(k.Gate), fmt.Sprint(k.SchemaVersion), origin(k)})
	}
	for _, name := range unregistered {
		rows = append(rows, []string{name, "-", "-", "not registered, or retired"})
	}
	slices.SortFunc(rows, slices.Compare)
	rows = slices.Insert(rows, 0, []string{"KIND", "GATE", "VERSION", "FROM"})
	if err := pr.Show(kinds, func(p *cli.Page) { p.Table(rows) }); err != nil {
		return err
	}
	if hidden := len(kinds) - len(shown); hidden > 0 {
		pr.Note("--all lists %s", plural.Of(hidden, "more built-in kind"))
	}
	if more {
		pr.Note("kinds without a registration of their own may be missing, since so many are in use: give a longer prefix")
	}
	return nil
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
			return &api.Error{Code: api.UnknownKind, Message: fmt.Sprintf("no kind is called %q", args[0]), Hint: "`exonode catalog list --all` shows the kinds"}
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
		Use:   "register KIND...",
		Short: "Register event kinds, or new versions of them",
		Long: `Register a kind of event, or a new version of one. From then on, nodes check the payloads
of that kind against its JSON Schema.

KIND can be a pattern: 'order.*' registers all kinds that start with "order.". If several
registrations match an event, the most specific one applies.

You can take over built-in kinds, such as session.create, by name or by pattern. They then
lose their built-in schema and gate, except in workspace system.

A new version of a kind keeps the kind's gate, unless you set --gate. If you change or
drop a gate, a legislator must approve that, unless the policy has "separation: none".`,
		Example: `  exonode catalog register git.commit --schema commit.schema.json
  exonode catalog register 'auth.*' 'document.*' session.create`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text := ""
			if schema != "" {
				b, err := smallfile.Text(schema, catalog.MaxSchema)
				if err != nil {
					return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --schema: %w", err))
				}
				if err := json.Unmarshal(b, new(any)); err != nil {
					return &api.Error{
						Code: api.BadField, Field: "schema", Message: fmt.Sprintf("schema %s is not JSON: %v", schema, textfile.JSONError(err, b)),
						Hint: "give a JSON Schema, such as {\"type\":\"object\"}",
					}
				}
				text = string(b)
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				if len(args) > 1 {
					return registerAll(ctx, a, c, args, gate, text)
				}
				seq, err := register(ctx, a, c, args[0], gate, text)
				if err != nil {
					return err
				}
				return catalogChanged(&a.Printer, "registered", args[0], seq)
			})
		},
	}
	cmd.Flags().StringVar(&schema, "schema", "", "`file` with the JSON Schema of payloads (default: any payload)")
	cmd.Flags().StringVar(&gate, "gate", "", "`gate` that checks events of the kind, or none (default: keep the current one)")
	cli.CompleteFlag(cmd, "gate", cli.GateNames)
	return cmd
}

// register registers one kind or pattern, and says what that does to other kinds.
func register(ctx context.Context, a *cli.App, c *client.Client, kind, gate, schema string) (uint64, error) {
	seq, err := c.RegisterKind(ctx, kind, gate, schema)
	taken := (catalog.Set{}).TakesOver(kind)
	accepted := err == nil || api.CodeOf(err) == api.Escalated
	if accepted && taken != nil {
		a.Note("note: your %s replaces the built-in %s; the cluster's own entries, in workspace system, stay as they are", kind, strings.Join(taken, ", "))
		if gate == "" && slices.Contains(taken, catalog.KindShellExec) {
			a.Note("warning: `exonode exec` then needs --kind, unless %s keeps its gate: pass --gate %s", catalog.KindShellExec, catalog.GateToolExecute)
		}
	}
	if err != nil {
		return 0, err
	}
	if names := otherGates(ctx, c, kind); names != nil {
		a.Note("warning: the pattern's gate does not apply to kinds with a registration of their own: %s", strings.Join(names, ", "))
	}
	return seq, nil
}

// registerAll registers several kinds, and names the one command that approves those that wait. It stops at any
// other error. Running it again repeats nothing.
func registerAll(ctx context.Context, a *cli.App, c *client.Client, kinds []string, gate, schema string) error {
	var done []map[string]any
	var requests []string
	for _, kind := range kinds {
		seq, err := register(ctx, a, c, kind, gate, schema)
		if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.Escalated {
			a.Note("%s waits as request %d", kind, e.Sequence)
			requests = append(requests, fmt.Sprint(e.Sequence))
		} else if err != nil {
			a.Note("stopped at %s: only the kinds before it are registered or requested", cli.Visible(kind))
			return err
		} else {
			done = append(done, map[string]any{"done": "registered", "kind": kind, "sequence": seq})
		}
	}
	if requests != nil {
		return &api.Error{
			Code: api.Escalated, Message: fmt.Sprintf("%d of %d registrations require approval", len(requests), len(kinds)),
			Hint: "ask another person to run `exonode request approve " + strings.Join(requests, " ") + "`",
		}
	}
	return a.Say(done, "registered %s\n", strings.Join(kinds, ", "))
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
			effect := "The cluster will reject its events."
			if taken := (catalog.Set{}).TakesOver(args[0]); taken != nil {
				effect = "The cluster will reject its events, except those that fit the built-in " + strings.Join(taken, ", ") + "."
			}
			if err := a.Confirm(yes, "Retire kind %s? %s", args[0], effect); err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				seq, err := c.RetireKind(ctx, args[0], reason)
				if err != nil {
					return err
				}
				return catalogChanged(&a.Printer, "retired", args[0], seq)
			})
		},
	}
	cli.RequireReason(cmd, &reason)
	cli.YesFlag(cmd, &yes)
	return cmd
}

func catalogChanged(pr *cli.Printer, what, kind string, seq uint64) error {
	return pr.Say(map[string]any{"done": what, "kind": kind, "sequence": seq}, "%s %s by entry %d\n", what, kind, seq)
}
