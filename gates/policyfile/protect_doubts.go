package policyfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/text/plural"
)

// doubtProtection warns about items of the protect list that never apply, or that may not do what
// their author expects.
func (r *reader) doubtProtection(p *gates.Policy) {
	for i := range p.Protect {
		x := &p.Protect[i]
		for _, text := range []string{r.doubtWhat(p, x), doubtIf(p, x), doubtResults(p, x), doubtBy(p, x), doubtDenial(p, x)} {
			if text != "" {
				r.doubtOf(protectPath(x), text)
			}
		}
	}
	for _, t := range p.Teams {
		if !slices.ContainsFunc(p.Asking(), func(x gates.Protection) bool { return x.By == nil || slices.Contains(x.By, t.Name) }) {
			r.doubtOf("teams."+t.Name, "no item of protect asks this team")
		}
	}
	if len(p.Protect) > 0 && p.Environment != gates.Production {
		r.doubtOf("environment", fmt.Sprintf("in %s, an operator issues tokens without approval, and can use them to request what they then approve: use production for protection that holds", p.Environment))
	} else if len(p.Protect) > 0 && p.Separation == gates.NoSeparation {
		r.doubtOf("separation", "a legislator alone can remove the protection: use dynamic or static")
	}
}

func (r *reader) doubtWhat(p *gates.Policy, x *gates.Protection) string {
	workspace, kind := x.Selects()
	known := r.knownKinds(p)
	gap, found := operations.ProtectGap(p, x)
	guarded := operations.Named(kind).Way == operations.Guarded
	switch {
	case found:
		return gapText(gap)
	case catalog.Reserved(kind) || workspace == catalog.SystemWorkspace:
	case guarded && workspace != "":
		return fmt.Sprintf("applies only to events that clients submit: to protect the operation, write %s without a workspace", kind)
	case strings.HasSuffix(kind, "*"):
		matches := func(name string) bool { return x.Matches(workspace, name) }
		if p.UnknownKinds == gates.RefuseUnknown && !r.exists(p, kind) && !slices.ContainsFunc(append(known, p.Declared()...), matches) {
			return "never applies until such a kind exists: list one under kinds, or register it"
		}
	case gates.Evaluate(gates.Input{Policy: p, Gate: r.gate(kind), Workspace: workspace, Kind: kind}).Decision == chain.Deny:
		return "never applies: the policy denies these events, even with approval"
	case gates.OnlyClients(workspace, kind):
		return fmt.Sprintf("the cluster's own %s events are in workspace %s: leave the workspace out to include them", kind, catalog.SystemWorkspace)
	case guarded, r.exists(p, kind):
	default:
		if meant := gates.Misspelt(kind, known); meant != "" {
			return fmt.Sprintf("applies only to a new kind %s, and not to %s. If you mean the new kind, list it under kinds", kind, meant)
		}
	}
	return ""
}

func gapText(g operations.Gap) string { return g.Problem + ". " + strings.TrimSuffix(g.Remedy, ".") }

// doubtSelector warns about an approval or override that asks for an approval which an operation never waits for. It
// reports whether it did.
func (r *reader) doubtSelector(p *gates.Policy, name string, o *gates.Override) bool {
	gap, found := operations.SelectorGap(p, o.Workspace, o.Kind)
	if found {
		r.doubtOf(name, gapText(gap))
	}
	return found
}

// gate returns the gate of a kind, which is empty if there is none.
func (r *reader) gate(kind string) catalog.Gate {
	name, _ := r.registered(kind)
	g, _ := catalog.LookupGate(name)
	return g
}

func doubtIf(p *gates.Policy, x *gates.Protection) string {
	c, err := facts.Parse(x.If)
	if err != nil {
		return "" // there is no condition
	}
	if c.Never() {
		return "never applies: no values meet the condition " + x.If + ", unless a field is a list"
	}
	if o := operations.Named(x.What); o.Way == operations.Guarded {
		return doubtArguments(o, c)
	}
	_, name := x.Selects()
	kind, builtIn := catalog.Lookup(name)
	declared, _ := p.Kind(name)
	for _, fact := range c.Reads() {
		top, rest, nested := strings.Cut(fact, ".")
		switch {
		case !slices.Contains(declared.Facts, fact) && gates.Similar(fact, declared.Facts) != "":
			return fmt.Sprintf("reads %s, but the kind declares %s: events without %[1]s count as matches", fact, gates.Similar(fact, declared.Facts))
		case slices.ContainsFunc(kind.Fields, func(f catalog.Field) bool { return f.Name == top }):
		case slices.Contains(facts.HeaderNames(), "event."+fact):
			return fmt.Sprintf("%s is a field of the payload here. For the event's own, write event.%[1]s", fact)
		case nested && (top == "data" || top == "payload") && !strings.Contains(x.If, "data["):
			return fmt.Sprintf("%s reads a field %s inside the payload. For the payload's own field, write %s", fact, top, rest)
		case builtIn:
			return fmt.Sprintf("the built-in %s has no field %s, so all events without it need approval", name, top)
		}
	}
	return ""
}

// doubtDenial warns about a wildcard that may deny a protected rotation or promotion.
func doubtDenial(p *gates.Policy, x *gates.Protection) string {
	for _, name := range operations.Selected(p) {
		if x.Deny != "" && strings.HasSuffix(x.What, "*") && x.Matches(operations.Workspace, name) {
			return fmt.Sprintf("also denies %s, unless its condition is false for that operation: name a workspace other than %s", name, operations.Workspace)
		}
	}
	return ""
}

// doubtArguments warns about a condition that reads something other than an operation's arguments.
func doubtArguments(o operations.Operation, c *facts.Condition) string {
	for _, name := range c.Reads() {
		if !slices.Contains(o.Arguments, name) {
			return fmt.Sprintf("%s has no argument %s, so the item may always apply: its arguments are %s", o.Name, name, joined(o.Arguments))
		}
	}
	return ""
}

// doubtResults warns if an item's events have more conditions than a verdict has room for.
func doubtResults(p *gates.Policy, x *gates.Protection) string {
	workspace, name := x.Selects()
	kind, _ := p.Kind(name)
	conditions := make(map[string]bool)
	for i := range p.Protect {
		if other := &p.Protect[i]; other.If != "" && other.Matches(workspace, name) {
			conditions[other.If] = true
		}
	}
	room := chain.MaxVerdictItems - len(kind.Facts)
	if c, err := facts.Parse(x.If); err == nil && len(conditions) > room &&
		(c.Extended() || slices.ContainsFunc(c.Reads(), func(fact string) bool { return !slices.Contains(kind.Facts, fact) })) {
		return fmt.Sprintf("these events have %d conditions, but a verdict holds %d results: the others always apply, unless they only compare facts that the kind declares", len(conditions), room)
	}
	return ""
}

func doubtBy(p *gates.Policy, x *gates.Protection) string {
	var members []string
	for _, name := range x.By {
		t, _ := p.Team(name)
		members = append(members, t.Members...)
	}
	slices.Sort(members)
	if n := len(slices.Compact(members)); x.By != nil && n < x.Approvals && !p.Fills(&gates.TeamNeed{Teams: x.By}) {
		return fmt.Sprintf("needs %s, but the policy lists %s of %s: a cluster refuses that unless grants add others", plural.Of(x.Approvals, "approval"), plural.Of(n, "member"), strings.Join(x.By, " or "))
	}
	return ""
}
