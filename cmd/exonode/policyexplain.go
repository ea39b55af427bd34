package main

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
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/policyfile"
)

func (a *app) policyExplainCommand() *cobra.Command {
	var e gates.Event
	var data, effect string
	cmd := &cobra.Command{
		Use:   "explain KIND [FILE]",
		Short: "Say who must approve events of a kind, and why",
		Long: `Say who must approve events of a kind, and why, under the policy in force or the one in
FILE. With --data, explain one event. Nothing is submitted. A file needs no cluster, so
its answer ignores registered kinds and granted roles. Rules see no earlier events.`,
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
			return usagef("--data is not valid JSON")
		}
		e.Time = time.Now().UnixNano()
		explain := func(s gates.State) error {
			v := explanation{Kind: e.Kind}
			if given {
				v.one(s, e, []byte(data))
			} else {
				v.all(s, e)
			}
			return a.show(v, v.print)
		}
		if len(args) == 2 {
			p, _, err := a.readPolicyText(args[1])
			if err != nil {
				return err
			}
			return explain(gates.Sketch(p, catalog.Set{}, placeholder))
		}
		return a.withClient(cmd, func(ctx context.Context, c *client.Client) error {
			s, err := sketch(ctx, c)
			if err != nil {
				return err
			}
			return explain(s)
		})
	}
	flags := cmd.Flags()
	flags.StringVar(&data, "data", "", "the event's payload, as `JSON`")
	flags.StringVar(&e.Workspace, "workspace", "", "the event's `workspace` (default: any, or "+api.DefaultWorkspace+" with --data)")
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
	return kindNames(), cobra.ShellCompDirectiveNoFileComp
}

// completeEvent sets an event's kind and effect. A workspace may precede the kind, as in a policy.
// The cluster's own changes are in workspace system.
func completeEvent(e *gates.Event, what, effect string) error {
	workspace, kind := (&gates.Protection{What: what}).Selects()
	e.Workspace, e.Kind = cmp.Or(workspace, e.Workspace), kind
	if e.Workspace == "" && (catalog.Reserved(kind) || gates.ActOf(catalog.SystemWorkspace, kind).By&gates.Caller != 0) {
		e.Workspace = catalog.SystemWorkspace
	}
	switch {
	case !catalog.ValidName(kind):
		return usagef("%q is not a kind: want lower-case words joined by dots, such as app.deploy", kind)
	case e.Workspace != "" && !gates.ValidWorkspace(e.Workspace):
		return usagef("%q is not the name of a workspace", e.Workspace)
	case effect != "":
		declared, err := api.ParseEffect(effect)
		if err != nil {
			return usagef("--effect: %w", err)
		}
		e.Declared = &declared
	}
	return nil
}

// placeholder keeps a state from being open if its principals aren't known.
var placeholder = []gates.Grant{{Principal: gates.ClusterPrincipal, Role: gates.Reader}}

// sketch returns the cluster's policy and kinds, and its grants if the caller may list them.
func sketch(ctx context.Context, c *client.Client) (s gates.State, err error) {
	_, policy, err := policyAt(ctx, c, nil)
	if err != nil {
		return s, err
	}
	kinds, err := c.Kinds(ctx, "")
	if err != nil {
		return s, err
	}
	var set catalog.Set
	for _, k := range kinds {
		if !k.BuiltIn {
			if set, err = set.Register(k.Name, k.Gate, nil); err != nil {
				return s, err
			}
		}
	}
	for _, name := range policy.Declared() { // if the cluster doesn't list it, it is retired
		if !slices.ContainsFunc(kinds, func(k client.Kind) bool { return k.Name == name }) {
			set, _ = set.Register(name, "", nil) // the cluster's catalog has room for it
			set, _ = set.Retire(name)
		}
	}
	me, err := c.WhoAmI(ctx)
	if err != nil || me.Open {
		return gates.Sketch(policy, set, nil), err
	}
	grants := slices.Clone(placeholder)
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
	Kind  string      `json:"kind"`
	Cases []explained `json:"cases"`
}

// explained is what becomes of some events.
type explained struct {
	// When says which events. It is "" for all of them, or for the given one.
	When string `json:"when,omitempty"`
	// Decision is that of the verdict, or "refuse" if the event gets none.
	Decision string `json:"decision"`
	// Asks says who must approve, and Why gives the reasons.
	Asks []string `json:"asks,omitempty"`
	Why  []string `json:"why,omitempty"`
}

// one explains a given event.
func (v *explanation) one(s gates.State, e gates.Event, payload []byte) {
	e.Workspace = cmp.Or(e.Workspace, api.DefaultWorkspace)
	e.Facts = s.FactsOf(&e, payload)
	c := outlook(s, e)
	for _, m := range s.Matches(e) {
		item := "protect: " + policyfile.Selected(m.Protection)
		switch m.Answer {
		case facts.No:
			item += " does not apply"
		case facts.Unknown:
			item += " applies, because a field is missing or has another type"
		}
		c.Why = append(c.Why, item)
	}
	for name, value := range e.Facts.All() {
		c.Why = append(c.Why, "fact: "+name+" is "+visible(cmp.Or(value, "unknown")))
	}
	v.Cases = []explained{c}
}

// all explains the events of a kind: the items that may apply, and what becomes of the others.
func (v *explanation) all(s gates.State, e gates.Event) {
	p, always := s.Policy(), false
	in := func(workspace string) gates.Event {
		e := e
		e.Workspace = cmp.Or(e.Workspace, workspace, api.DefaultWorkspace)
		return e
	}
	rest := outlook(s.Unprotected(), in(""))
	for i := range p.Protect {
		x := &p.Protect[i]
		workspace, _ := x.Selects()
		event := in(workspace)
		if d := outlook(s.Unprotected(), event).Decision; !x.Matches(event.Workspace, e.Kind) || d == refuse || d == chain.Deny.String() {
			continue
		}
		var when []string
		if workspace != "" && e.Workspace == "" {
			when = append(when, "in workspace "+workspace)
		}
		if x.If != "" {
			when = append(when, "if "+x.If)
		}
		always = always || when == nil
		need := gates.TeamNeed{Count: x.Approvals, Teams: x.By}
		c := explained{When: strings.Join(when, ", "), Decision: chain.Escalate.String(), Why: []string{"protect: " + policyfile.Selected(x)}}
		c.Asks = []string{need.Describe() + among(s.Eligible(&need, event))}
		v.Cases = append(v.Cases, c)
	}
	if p.Protect != nil && gates.ActOf(e.Workspace, e.Kind).Empowers() && e.Subject == "" {
		v.Cases = append(v.Cases, explained{
			When: "if it gives someone a say in protected events", Decision: chain.Escalate.String(), Asks: []string{"the approvals of those events"},
		})
	}
	for _, workspace := range workspacesOf(p, e) {
		c := outlook(s.Unprotected(), in(workspace))
		c.When = "in workspace " + workspace
		v.Cases = append(v.Cases, c)
	}
	switch whole := outlook(s, in("")); {
	case !always && v.Cases != nil:
		rest.When = "otherwise"
		fallthrough
	case !always:
		v.Cases = append(v.Cases, rest)
	case rest.Asks != nil && slices.Contains(whole.Asks, rest.Asks[0]): // an approval for the kind or gate applies too
		v.Cases = append(v.Cases, rest)
	}
}

// workspacesOf returns the workspaces in which a policy has overrides or approvals for an event's kind,
// unless the event names its workspace.
func workspacesOf(p *gates.Policy, e gates.Event) (names []string) {
	add := func(workspace, kind string) {
		if e.Workspace == "" && workspace != "" && kind == e.Kind && !slices.Contains(names, workspace) {
			names = append(names, workspace)
		}
	}
	for _, o := range p.Overrides {
		add(o.Workspace, o.Kind)
	}
	for _, a := range p.Approvals {
		add(a.Workspace, a.Kind)
	}
	return names
}

const refuse = "refuse"

// outlook returns what becomes of an event. Its reasons leave out the protect list.
func outlook(s gates.State, e gates.Event) (c explained) {
	if s.MustSign(e) {
		e.SignedBy, c.Why = "any", []string{"the submitter must sign the event"}
	}
	o := s.Foresee(e)
	switch o.Refused {
	case gates.ReasonKindUnknown:
		return explained{Decision: refuse, Why: []string{"the kind is unknown or retired: name it under protect or kinds, or register it"}}
	case gates.ReasonNoGate:
		return explained{Decision: refuse, Why: []string{gates.ErrNeedsGate.Error()}}
	}
	c.Decision = o.Verdict.Decision.String()
	reasons := slices.DeleteFunc(o.Verdict.Reasons, func(r string) bool { return r == gates.ReasonProtected || r == gates.ReasonFactUnknown })
	if len(reasons) > 0 {
		c.Why = append(c.Why, explainFor(e.Workspace, reasons))
	}
	byRole := o.Needs
	if byRole.Teams = nil; byRole.Count > 0 {
		c.Asks = append(c.Asks, byRole.Describe()+among(s.HoldersOf(byRole.Roles, e)))
	}
	for _, n := range o.Needs.Teams {
		c.Asks = append(c.Asks, n.Describe()+among(s.Eligible(&n, e)))
	}
	if o.Needs.Wait > 0 {
		c.Asks = append(c.Asks, "then a wait of "+policyfile.FormatDuration(o.Needs.Wait))
	}
	return c
}

// explainFor explains a verdict's reasons. For the cluster's own changes, scores are only
// the means by which a policy requires approval.
func explainFor(workspace string, reasons []string) string {
	others := slices.DeleteFunc(slices.Clone(reasons), func(r string) bool { return strings.HasSuffix(r, ">elevate") })
	if workspace == catalog.SystemWorkspace && len(others) < len(reasons) {
		reasons = append([]string{gates.ReasonApproval}, others...)
	}
	return gates.Explain(reasons)
}

func among(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " (" + strings.Join(names, ", ") + ")"
}

func (v explanation) print(p *page) {
	asks := 0
	for _, c := range v.Cases {
		outcome := map[string]string{
			chain.Permit.String():    "sealed immediately, no approval needed",
			chain.Warn.String():      "sealed immediately with a warning, no approval needed",
			chain.Emergency.String(): "sealed immediately, and reviewed by a judge",
			chain.Deny.String():      "denied",
			refuse:                   "refused",
		}[c.Decision]
		if c.Asks != nil {
			outcome = "needs " + strings.Join(c.Asks, ", and ")
			asks++
		}
		if c.When == "otherwise" {
			p.printf("otherwise: %s\n", outcome)
		} else {
			p.printf("%s: %s\n", strings.TrimSpace(v.Kind+" "+c.When), outcome)
		}
		for _, why := range c.Why {
			p.printf("  %s\n", why)
		}
	}
	if asks > 1 {
		p.printf("If several items apply, each must be met. One approval counts wherever its approver is named.\n")
	}
}
