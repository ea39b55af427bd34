package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
)

// Gap is a promise of approval that a policy doesn't keep.
type Gap struct {
	// Name is the kind that the policy names.
	Name    string `json:"name"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
	// Guess is set if the item may be meant for an application's events, for which it works.
	Guess bool `json:"-"`
}

// Gaps returns the gaps that follow from a policy alone.
func Gaps(p *gates.Policy) (gaps []Gap) {
	add := func(g Gap, found bool) {
		if found && !slices.Contains(gaps, g) {
			gaps = append(gaps, g)
		}
	}
	for i := range p.Protect {
		add(ProtectGap(p, &p.Protect[i]))
	}
	for _, a := range p.Approvals {
		add(SelectorGap(p, a.Workspace, a.Kind))
	}
	for _, o := range p.Overrides {
		if o.AtLeast == chain.Escalate {
			add(SelectorGap(p, o.Workspace, o.Kind))
		}
	}
	for _, name := range Selected(p) {
		add(Gap{
			Name:    name,
			Problem: fmt.Sprintf("the item for %s takes effect with the next amendment; until then, one operator can %s", name, Named(name).Action),
			Remedy:  "Run `exonode policy show > policy.yaml`, and amend the policy with that file.",
		}, !Guards(p, name))
	}
	return gaps
}

// ProtectGap reports whether an item of the protect list seems to select one of the cluster's own changes, but doesn't.
func ProtectGap(p *gates.Policy, x *gates.Protection) (Gap, bool) {
	workspace, kind := x.Selects()
	o := Named(kind)
	act := gates.ActOf(catalog.SystemWorkspace, kind)
	ofNodes := act.Kind != "" && strings.HasPrefix(kind, "cluster.")
	ofCluster := o.Name != "" || ofNodes || catalog.Reserved(kind)
	switch {
	case (workspace == "" || workspace == Workspace) && isFamily(kind) && !catalog.Reserved(kind):
		return familyGap(p, x.What, kind)
	case workspace == "" && !ofCluster:
		return nearMiss(p, kind)
	case workspace == "" && o.Way == Guarded:
		return conditionGap(x)
	case workspace == Workspace && o.Way == Guarded && !slices.Contains(Selected(p), kind):
		return withWorkspace(x.What, kind), true
	case workspace != "" && workspace != catalog.SystemWorkspace && !catalog.Reserved(kind):
		return Gap{}, false
	case x.Matches(catalog.SystemWorkspace, kind):
		return Gap{}, false
	case o.Way == Immediate:
		return immediate(o), true
	case o.Way == Vital:
		return never(kind, "protect can't select amendments and vetoes", "Name the kind under approvals instead."), true
	case act.JudgedAs != "":
		return never(kind, "the policy treats it as "+act.JudgedAs, "Name that kind instead."), true
	case o.Name != "" && x.Deny != "" && o.Way == Act:
		return never(kind, "protect can't deny this change", "Write an override with at_least: deny instead."), true
	case o.Name != "":
		return withWorkspace(x.What, kind), true
	}
	return never(x.What, "of the cluster's own events, protect selects only the operations that `exonode policy explain --help` lists, by their full names", "Remove the item."), true
}

// SelectorGap is ProtectGap for an approval, or for an override that escalates.
func SelectorGap(p *gates.Policy, workspace, kind string) (Gap, bool) {
	o := Named(kind)
	switch {
	case workspace != "" && workspace != catalog.SystemWorkspace:
		return Gap{}, false
	case o.Way == Immediate:
		return immediate(o), true
	case o.Way == Guarded && (workspace != "" || !slices.Contains(Selected(p), kind)):
		return never(kind, "only an item of protect makes this operation wait", "Name the kind under protect, without a workspace."), true
	}
	return Gap{}, false
}

func isFamily(kinds string) bool { return strings.HasSuffix(kinds, ".*") }

// familyGap reports the operations that a family contains, but doesn't select. It does add to a Guarded operation
// that another item names in full.
func familyGap(p *gates.Policy, what, family string) (Gap, bool) {
	prefix := strings.TrimSuffix(family, "*")
	if slices.ContainsFunc(p.Kinds, func(k gates.DeclaredKind) bool { return strings.HasPrefix(k.Name, prefix) }) {
		return Gap{}, false // the family is an application's
	}
	var missed, reached []string
	for _, name := range namesUnder(prefix) {
		if slices.Contains(Selected(p), name) {
			reached = append(reached, name)
		} else {
			missed = append(missed, name)
		}
	}
	if missed == nil {
		return Gap{}, false
	}
	problem := fmt.Sprintf("the item for %s selects none of the cluster's own changes, such as %s", what, missed[0])
	if reached != nil {
		problem = fmt.Sprintf("the item for %s also applies to %s, but to no other change of the cluster, such as %s", what, strings.Join(reached, ", "), missed[0])
	}
	return Gap{Name: what, Problem: problem, Remedy: "Name each operation in full. " + declareKind, Guess: true}, true
}

// nearMiss reports an unknown kind that is the start of an operation's name, or a misspelling of it.
func nearMiss(p *gates.Policy, kind string) (Gap, bool) {
	_, builtIn := catalog.Lookup(kind)
	_, declared := p.Kind(kind)
	meant := namesUnder(kind + ".")
	if name := gates.Misspelt(kind, namesUnder("")); name != "" {
		meant = []string{name}
	}
	if builtIn || declared || meant == nil {
		return Gap{}, false
	}
	return Gap{
		Name:    kind,
		Problem: fmt.Sprintf("the item for %s selects none of the cluster's own changes, such as %s", kind, meant[0]),
		Remedy:  "Correct the name. " + declareKind,
		Guess:   true,
	}, true
}

func namesUnder(prefix string) (names []string) {
	for _, o := range table {
		if o.Name != "" && strings.HasPrefix(o.Name, prefix) {
			names = append(names, o.Name)
		}
	}
	return names
}

// conditionGap reports an item for a Guarded operation whose condition is false for every call that nodes make.
func conditionGap(x *gates.Protection) (Gap, bool) {
	c, err := facts.Parse(x.If)
	if err != nil || strings.Contains(x.If, "event.principal") { // there is no condition, or it depends on the operator
		return Gap{}, false
	}
	var unknown facts.Set
	call := facts.Header{Workspace: Workspace, Source: Source, Kind: x.What}
	if c.EvalWithoutSubject(&call, unknown) != facts.No {
		return Gap{}, false
	}
	why := fmt.Sprintf("its condition is false, since the operation has the workspace %s and the source %s", Workspace, Source)
	return never(x.What, why, "Remove that part of the condition."), true
}

const forApplications = "If the item is for an application's events, name their workspace."

const declareKind = "If the item is for an application's events, list their kind under kinds, or name their workspace."

func withWorkspace(what, kind string) Gap {
	gap := never(what, "the cluster's own changes are named without a workspace", "Write "+kind+" instead.")
	gap.Name = kind
	return gap
}

func immediate(o Operation) Gap {
	remedy := "Remove the item."
	if !catalog.Reserved(o.Name) {
		remedy += " " + forApplications
	}
	return never(o.Name, Immediacy(o), remedy)
}

func never(name, why, remedy string) Gap {
	return Gap{Name: name, Problem: fmt.Sprintf("the item for %s never applies: %s", name, why), Remedy: remedy}
}

// Immediacy says that an Immediate operation never waits, and why.
func Immediacy(o Operation) string {
	return fmt.Sprintf("no policy can require approval to %s, since %s", o.Action, o.Reason)
}
