package operations

import (
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// The workspace and source of the calls with which nodes ask for Guarded operations. Workspace system can't have
// permits.
const (
	Workspace = "exonode"
	Source    = "exonode:api"
)

// OfNodes reports whether a workspace and a source are reserved for those calls.
func OfNodes(workspace, source string) bool { return workspace == Workspace && source == Source }

// Members returns the subject of a call that rotates the keys of n members, if n is above 1.
func Members(n int) string { return strconv.Itoa(n) + membersSuffix }

const membersSuffix = " members"

// Covered returns how many operations the permit for a Guarded operation allows, given its name and subject.
func Covered(name, subject string) int {
	number, several := strings.CutSuffix(subject, membersSuffix)
	if n, err := strconv.Atoi(number); err == nil && several && name == NodeKeys {
		return max(n, 1)
	}
	return 1
}

// MarkKind is the item of a policy's kinds whose facts list the Guarded operations that wait for approval. Earlier
// releases wrote no such item, so their policies keep their meaning. They accept it, and decide nothing by it.
const MarkKind = "exonode.operations"

// Selected returns the names of the Guarded operations that a policy's protect list selects, sorted.
func Selected(p *gates.Policy) (names []string) {
	for _, x := range p.Protect { // sorted by What
		if Named(x.What).Way == Guarded {
			names = append(names, x.What)
		}
	}
	return slices.Compact(names)
}

// Mark gives effect to a new policy's items for Guarded operations. It changes no other policy.
func Mark(p *gates.Policy) {
	p.Kinds = slices.DeleteFunc(slices.Clone(p.Kinds), isMark)
	if names := Selected(p); names != nil {
		p.Kinds = append(p.Kinds, gates.DeclaredKind{Name: MarkKind, Facts: names})
		slices.SortFunc(p.Kinds, func(a, b gates.DeclaredKind) int { return strings.Compare(a.Name, b.Name) })
	}
}

func isMark(k gates.DeclaredKind) bool { return k.Name == MarkKind }

// Guards reports whether nodes must get a permit for an operation under a policy, which may be nil.
func Guards(p *gates.Policy, name string) bool {
	if p == nil {
		return false
	}
	i := slices.IndexFunc(p.Kinds, isMark)
	return i >= 0 && slices.Contains(p.Kinds[i].Facts, name) && slices.Contains(Selected(p), name)
}

// Evaluated returns the event that a policy evaluates in place of e. It differs from e only for a Guarded operation in
// workspace system.
func Evaluated(p *gates.Policy, e gates.Event) gates.Event {
	if e.Workspace != catalog.SystemWorkspace || Named(e.Kind).Way != Guarded {
		return e
	}
	if Guards(p, e.Kind) && !Forbids(p, e.Kind) {
		e.Workspace = Workspace
		e.Source = Source
	} else {
		e.Principal = "node:" // a node writes the entry in its own name
	}
	return e
}

// DeniesPromotion reports whether the policy denies the entry with which a leader would promote a node. No approval
// overrules that.
func DeniesPromotion(s gates.State, leader, nodeID string, time int64) bool {
	entry := gates.Event{Workspace: catalog.SystemWorkspace, Kind: Promotion, Principal: "node:" + leader, Subject: nodeID, Time: time}
	return s.Foresee(entry).Verdict.Decision == chain.Deny
}

// Forbids is DeniesPromotion for a policy alone. It is false for other operations, whose entries pass no gate.
func Forbids(p *gates.Policy, name string) bool {
	return name == Promotion && DeniesPromotion(gates.Sketch(p, catalog.Set{}, nil), "", "", 0)
}

// MayAsk reports whether a principal has the role that a permit for a Guarded operation requires.
func MayAsk(s gates.State, principal, name string) bool {
	return s.Holds(principal, gates.Submitter, Workspace, name, Source)
}

// GrantAdvice says how an operator gets the role that MayAsk requires. Under a separation, it can't grant that itself.
func GrantAdvice(p *gates.Policy, principal string) string {
	command := "`exonode grant add " + principal + " submitter --scope workspace=" + Workspace + "`"
	if p.Separation == "" || p.Separation == gates.NoSeparation {
		return "run " + command
	}
	return "have another operator run " + command + "; if there is none, first appoint one with `exonode grant add OTHER operator`"
}
