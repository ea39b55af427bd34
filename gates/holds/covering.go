package holds

import (
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Covering returns the active holds that cover an entry, sorted by ID. payload is as for Names.
func Covering(state gates.State, h *chain.Header, payload []byte) []gates.Hold {
	return CoveringNames(state, h, Names(state.Rules(), h, payload))
}

// CoveringNames is Covering for an entry whose names are known.
func CoveringNames(state gates.State, h *chain.Header, names []gates.Scope) (covering []gates.Hold) {
	if len(names) == 0 {
		return nil
	}
	for _, hold := range state.LegalHolds() {
		var covers bool
		if hold.Listed > 0 {
			_, covers = slices.BinarySearch(state.ListedBy(hold.ID), h.Sequence)
		} else {
			covers = slices.ContainsFunc(names, func(n gates.Scope) bool { return hold.Covers(n.Workspace, n.Source, n.Kind, h.Time) })
		}
		if covers {
			covering = append(covering, hold)
		}
	}
	return covering
}
