package explain

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// Gate is a gate under a policy.
type Gate struct {
	Name    string `json:"name"`
	Purpose string `json:"purpose"`
	Limits
	// Kinds are the kinds that pass the gate.
	Kinds []GatedKind `json:"kinds"`
	// ProtectItems are those reasons in the kinds' cases that only name an item of the protect list.
	ProtectItems []string `json:"protect_items,omitempty"`
}

// GatedKind says what becomes of the events of a kind, unless they declare a higher effect.
type GatedKind struct {
	Kind  string `json:"kind"`
	Cases []Case `json:"cases"`
}

// Gates explains the gates that have kinds, sorted by name. s must have a policy. other is as for Kind, and time is
// the time that rules see, in Unix nanoseconds.
func Gates(s gates.State, other string, time int64) (list []Gate) {
	kinds := make(map[string][]GatedKind)
	for _, k := range s.Kinds() {
		if k.Name == operations.MarkKind {
			continue
		}
		e := gates.Event{Workspace: WorkspaceOf(k.Name), Kind: k.Name, Time: time}
		cases := Kind(s, e, other)
		gate := s.GateIn(cmp.Or(e.Workspace, other), k.Name)
		if gate == "" && slices.ContainsFunc(cases, func(c Case) bool { return c.Asks != nil }) && e.Workspace == "" {
			gate = gates.GateEventSubmit // in the workspaces that the policy names
		}
		kinds[gate] = append(kinds[gate], GatedKind{k.Name, cases})
	}
	for _, g := range gates.Gates() {
		if kinds[g.Name] != nil {
			list = append(list, Gate{
				Name:         g.Name,
				Purpose:      g.Purpose,
				Limits:       limits(s.Policy(), g.Name, "", "", g.Effect),
				Kinds:        kinds[g.Name],
				ProtectItems: protectItems(s.Policy(), kinds[g.Name]),
			})
		}
	}
	slices.SortFunc(list, func(a, b Gate) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// protectItems returns Gate.ProtectItems.
func protectItems(p *gates.Policy, kinds []GatedKind) (items []string) {
	for i := range p.Protect {
		item := protectItem(&p.Protect[i])
		names := func(c Case) bool { return slices.Contains(c.Why, item) }
		if slices.ContainsFunc(kinds, func(k GatedKind) bool { return slices.ContainsFunc(k.Cases, names) }) {
			items = append(items, item)
		}
	}
	return items
}
