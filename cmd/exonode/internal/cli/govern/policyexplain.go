package govern

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/explain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
)

func policyExplainCommand(a *cli.App) *cobra.Command {
	var e gates.Event
	var data, effect string
	cmd := &cobra.Command{
		Use:   "explain KIND [FILE]",
		Short: "Say who must approve events of a kind, and why",
		Long: `Say who must approve events of a kind, and why. The command uses the policy in force, or
the one in FILE. With --data, it explains what would happen to an event with that payload.
It submits nothing.

With FILE, the command doesn't ask a cluster, so it doesn't know which kinds are
registered or which roles are granted. It always evaluates rules as if there had been no
earlier events.` + operationsHelp(),
		Example: `  exonode policy explain app.deploy policy.yaml
  exonode policy explain payment.send --data '{"amount": 1500}'`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: firstKind,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		given := cmd.Flags().Changed("data")
		if err := completeEvent(&e, args[0], effect); err != nil {
			return err
		}
		if given && !json.Valid([]byte(data)) {
			return cli.Usagef("--data is not valid JSON")
		}
		e.Time = time.Now().UnixNano()
		answer := func(s gates.State) error {
			v := explanation{Kind: e.Kind}
			if given {
				v.one(s, e, []byte(data))
			} else {
				v.Cases = explain.Kind(s, e, api.DefaultWorkspace)
			}
			return a.Show(v, v.print)
		}
		if len(args) == 2 {
			p, _, err := a.ReadPolicyText(args[1])
			if err != nil {
				return err
			}
			return answer(gates.Sketch(p, catalog.Set{}, explain.Placeholder()))
		}
		return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
			s, err := sketch(ctx, c, e.Kind)
			if err != nil {
				return err
			}
			return answer(s)
		})
	}
	flags := cmd.Flags()
	flags.StringVar(&data, "data", "", "the event's payload, as `JSON`")
	flags.StringVar(&e.Workspace, "workspace", "", "the event's `workspace` (default: any; with --data, the workspace "+api.DefaultWorkspace+")")
	flags.StringVar(&e.Subject, "subject", "", "the event's `subject`")
	flags.StringVar(&e.Source, "source", "", "the event's `source`")
	flags.StringVar(&e.Principal, "principal", "", "`name` of the submitter")
	flags.StringVar(&effect, "effect", "", "the event's declared `effect`, as in risk=0.6")
	return cmd
}

// firstKind completes a kind, and then a file.
func firstKind(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return cli.KindNames(), cobra.ShellCompDirectiveNoFileComp
}

// completeEvent sets an event's kind and effect. A workspace may precede the kind, as in a policy.
// The cluster's own changes are in workspace system.
func completeEvent(e *gates.Event, what, effect string) error {
	workspace, kind := (&gates.Protection{What: what}).Selects()
	e.Workspace = cmp.Or(workspace, e.Workspace, explain.WorkspaceOf(kind))
	e.Kind = kind
	switch {
	case catalog.ValidPattern(kind):
		return cli.Usagef("the kinds under %s can differ: name one, such as %sexample", kind, strings.TrimSuffix(kind, "*"))
	case !catalog.ValidName(kind):
		return cli.Usagef("%q is not a kind: want lower-case words joined by dots, such as app.deploy", kind)
	case e.Workspace != "" && !gates.ValidWorkspace(e.Workspace):
		return cli.Usagef("%q is not the name of a workspace", e.Workspace)
	case effect != "":
		declared, err := api.ParseEffect(effect)
		if err != nil {
			return cli.Usagef("--effect: %w", err)
		}
		e.Declared = &declared
	}
	return nil
}

// sketch returns the cluster's policy and kinds, and its grants if the caller may list them. It knows
// whether the given kind is retired, even if a pattern covers it.
func sketch(ctx context.Context, c *client.Client, kind string) (s gates.State, err error) {
	_, policy, err := cli.PolicyAt(ctx, c, nil)
	if err != nil {
		return s, err
	}
	kinds, err := c.Kinds(ctx, "")
	if err != nil {
		return s, err
	}
	set := catalog.Set{}.WithTakeovers() // so that the kinds of workspace system keep their gates
	for _, k := range kinds {
		if !k.BuiltIn {
			if set, err = set.Register(k.Name, k.Gate, nil); err != nil {
				return s, err
			}
		}
	}
	expected := policy.Declared()
	if cli.KindIn(kind, cli.NamesOfKinds(kinds)) {
		own, err := c.Kinds(ctx, kind)
		if err != nil {
			return s, err
		}
		expected = append(expected, kind)
		kinds = append(kinds, own...)
	}
	for _, name := range expected { // if the cluster doesn't list it, it is retired
		if !slices.ContainsFunc(kinds, func(k client.Kind) bool { return k.Name == name }) {
			set, _ = set.Register(name, "", nil) // the cluster's catalog has room for it
			set, _ = set.Retire(name)
		}
	}
	me, err := c.WhoAmI(ctx)
	if err != nil || me.Open {
		return gates.Sketch(policy, set, nil), err
	}
	grants := explain.Placeholder()
	var people []client.Principal
	if slices.ContainsFunc(me.Grants, func(g client.Grant) bool { return slices.Contains(gates.SystemReaders(), gates.Role(g.Role)) }) {
		people, err = c.Principals(ctx, nil)
	}
	for _, p := range people {
		for _, g := range p.Grants {
			scope, _ := gates.ParseScope(g.Scope) // the cluster has checked it
			grants = append(grants, gates.Grant{Principal: p.Name, Role: gates.Role(g.Role), Scope: scope})
		}
	}
	return gates.Sketch(policy, set, grants), err
}

// explanation is the output of policy explain.
type explanation struct {
	Kind  string         `json:"kind"`
	Cases []explain.Case `json:"cases"`
}

// one explains a given event.
func (v *explanation) one(s gates.State, given gates.Event, payload []byte) {
	e := operations.Evaluated(s.Policy(), given)
	e.Workspace = cmp.Or(e.Workspace, api.DefaultWorkspace)
	e.Facts = s.FactsOf(&e, payload)
	c := explain.Event(s, e)
	doubts := make(map[*gates.Protection]string)
	for _, f := range s.Findings(e, payload) {
		doubts[f.Protection] = f.Doubt
	}
	for _, m := range s.Matches(e) {
		item := "protect: " + policyfile.Named(m.Protection)
		switch m.Answer {
		case facts.No:
			item += " does not apply"
		case facts.Unknown:
			item += " applies, because " + doubts[m.Protection]
		}
		if m.Applies() && m.Deny != "" {
			item += ": " + m.Deny
		}
		c.Why = append(c.Why, item)
	}
	for name, value := range e.Facts.All() {
		c.Why = append(c.Why, "fact: "+name+" is "+cli.Visible(cmp.Or(value, "unknown")))
	}
	c.Why = append(c.Why, explain.Remarks(s.Policy(), given, c)...)
	v.Cases = []explain.Case{c}
}

func (v explanation) print(p *cli.Page) {
	asks := 0
	for _, c := range v.Cases {
		outcome := map[string]string{
			chain.Permit.String():    "sealed immediately, no approval needed",
			chain.Warn.String():      "sealed immediately with a warning, no approval needed",
			chain.Emergency.String(): "sealed immediately, and reviewed by a judge",
			chain.Deny.String():      "denied",
			explain.Refuse:           "refused",
		}[c.Decision]
		if c.Asks != nil {
			outcome = "needs " + strings.Join(c.Asks, ", and ")
			asks++
		}
		if c.When == "otherwise" {
			p.Printf("otherwise: %s\n", outcome)
		} else {
			p.Printf("%s: %s\n", strings.TrimSpace(v.Kind+" "+c.When), outcome)
		}
		for _, why := range c.Why {
			p.Printf("  %s\n", why)
		}
	}
	if asks > 1 {
		p.Printf("If several items apply, each must be met. One approval counts wherever its approver is named.\n")
	}
}
