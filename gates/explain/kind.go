// Package explain says what a policy decides, and why, for the command line and the API. It only describes:
// package gates makes every decision. Its types have the JSON form that both print.
package explain

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
)

// Placeholder returns grants for gates.Sketch that keep a state from being open if its principals aren't known.
func Placeholder() []gates.Grant {
	return []gates.Grant{{Principal: gates.ClusterPrincipal, Role: gates.Reader}}
}

// WorkspaceOf returns workspace system for the kinds of the cluster's own changes, and otherwise "".
func WorkspaceOf(kind string) string {
	ofCaller := gates.ActOf(catalog.SystemWorkspace, kind).By&gates.Caller != 0
	if catalog.Reserved(kind) || ofCaller || operations.Named(kind).Name != "" {
		return catalog.SystemWorkspace
	}
	return ""
}

// Case is what becomes of some events.
type Case struct {
	// When says which events. It is "" for all of them, or for the given one.
	When string `json:"when,omitempty"`
	// Decision is that of the verdict, or "refuse" if the event gets none.
	Decision string `json:"decision"`
	// Asks says who must approve, and Why gives the reasons.
	Asks []string `json:"asks,omitempty"`
	Why  []string `json:"why,omitempty"`
}

// Kind explains the events of a kind: the items that may apply, and what becomes of the others. If e has no
// workspace, other stands for the workspaces that the policy doesn't name.
func Kind(s gates.State, e gates.Event, other string) []Case {
	cases := casesOf(s, operations.Evaluated(s.Policy(), e), other)
	for i := range cases {
		cases[i].Why = append(cases[i].Why, Remarks(s.Policy(), e, cases[i])...)
	}
	return cases
}

func casesOf(s gates.State, e gates.Event, other string) (cases []Case) {
	p := s.Policy()
	always := false
	in := func(workspace string) gates.Event {
		e := e
		e.Workspace = cmp.Or(e.Workspace, workspace, other)
		return e
	}
	rest := Event(s.Unprotected(), in(""))
	for i := range p.Protect {
		x := &p.Protect[i]
		workspace, _ := x.Selects()
		event := in(workspace)
		if !x.Matches(event.Workspace, event.About().Kind) {
			continue
		}
		if d := Event(s.Unprotected(), event).Decision; d == Refuse || d == chain.Deny.String() {
			continue
		}
		var when []string
		if workspace != "" && e.Workspace == "" {
			when = append(when, "in workspace "+workspace)
		}
		if x.If != "" && x.Description != "" {
			when = append(when, "for “"+x.Description+"”")
		} else if x.If != "" {
			when = append(when, "if "+x.If)
		}
		always = always || when == nil
		need := gates.TeamNeed{Count: x.Approvals, Teams: x.By}
		c := Case{When: strings.Join(when, ", "), Decision: chain.Escalate.String(), Why: []string{protectItem(x)}}
		if x.Deny != "" {
			c.Decision = chain.Deny.String()
			c.Why = append(c.Why, x.Deny)
		} else {
			c.Asks = []string{need.Describe() + among(s.Eligible(&need, event))}
		}
		cases = append(cases, c)
	}
	if len(p.Asking()) > 0 && gates.ActOf(e.Workspace, e.Kind).Empowers() && e.Subject == "" {
		cases = append(cases, Case{
			When: "if it gives someone a say in protected events", Decision: chain.Escalate.String(), Asks: []string{"the approvals of those events"},
		})
	}
	for _, workspace := range workspacesOf(p, e) {
		c := Event(s.Unprotected(), in(workspace))
		c.When = "in workspace " + workspace
		cases = append(cases, c)
	}
	switch whole := Event(s, in("")); {
	case !always && cases != nil:
		rest.When = "otherwise"
		fallthrough
	case !always:
		cases = append(cases, rest)
	case rest.Asks != nil && slices.Contains(whole.Asks, rest.Asks[0]): // an approval for the kind or gate applies too
		cases = append(cases, rest)
	}
	return cases
}

// protectItem returns the reason that names an item of the protect list.
func protectItem(x *gates.Protection) string { return "protect: " + policyfile.Named(x) }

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

// Refuse is the decision about an event that doesn't reach its gate.
const Refuse = "refuse"

// Event returns what becomes of an event. Its reasons leave out the protect list.
func Event(s gates.State, e gates.Event) (c Case) {
	if s.MustSign(e) {
		e.SignedBy = "any"
		c.Why = []string{"the submitter must sign the event"}
	}
	o := s.Foresee(e)
	switch o.Refused {
	case gates.ReasonKindUnknown:
		return Case{Decision: Refuse, Why: []string{"the kind is unknown or retired: name it under protect or kinds, or register it"}}
	case gates.ReasonNoGate:
		return Case{Decision: Refuse, Why: []string{gates.ErrNeedsGate.Error()}}
	}
	c.Decision = o.Verdict.Decision.String()
	reasons := slices.DeleteFunc(o.Verdict.Reasons, func(r string) bool { return r == gates.ReasonProtected || r == gates.ReasonFactUnknown })
	if len(reasons) > 0 {
		c.Why = append(c.Why, Reasons(e.Workspace, reasons))
	}
	byRole := o.Needs
	byRole.Teams = nil
	if byRole.Count > 0 {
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

// Reasons explains a verdict's reasons. For the cluster's own changes, scores are only
// the means by which a policy requires approval.
func Reasons(workspace string, reasons []string) string {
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
