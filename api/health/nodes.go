package health

import (
	"maps"
	"slices"

	"github.com/exonode/exonode/api"
)

// Node is the state of a member, as far as all answers together show it.
type Node struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Votes bool   `json:"votes"`
	// Standby is set for a standby. Lacks is nil unless its lag is known.
	Standby bool            `json:"standby,omitempty"`
	Lacks   *api.StandbyLag `json:"lacks,omitempty"`
	// State is "leads", "follows", "no leader", "forked", "barred", "incompatible" or "does not answer".
	State string `json:"state"`
	// Entries is the length of its chain, or 0 if it doesn't answer.
	Entries uint64 `json:"entries"`
	// Reaches lists the IDs of the nodes that answered it. It is nil if the node's own answer is missing.
	Reaches []string `json:"reaches,omitempty"`
	// Storage is the state of its files and disk, or nil if it didn't report them.
	Storage *api.StorageStatus `json:"storage,omitempty"`
}

// Nodes returns the members, sorted by name. If the answers come from several clusters, it uses the first that [Split] returns.
func Nodes(answers []Answer) []Node {
	c := assemble(Split(answers)[0])
	out := []Node{}
	for _, n := range c.nodes {
		if !n.member() {
			continue
		}
		m := Node{ID: n.GetNodeId(), Name: n.title(), Votes: n.votes(), State: "does not answer", Entries: n.GetEntries()}
		m.Standby = n.GetStandby()
		m.Lacks = api.StandbyLagFromProto(n.GetLacks())
		if i := slices.IndexFunc(c.stores, func(s store) bool { return s.id == m.ID }); i >= 0 {
			m.Storage = api.StorageFromProto(c.stores[i].StorageStatus)
		}
		switch {
		case c.forked(m.ID):
			m.State = "forked"
		case n.bar() != nil:
			m.State = "barred"
		case n == c.leader:
			m.State = "leads"
		case n.working:
			m.State = "follows"
		case c.incompatible(m.ID):
			m.State = "incompatible"
		case n.running:
			m.State = "no leader"
		}
		if n.own != nil {
			m.Reaches = slices.Sorted(maps.Keys(reach(n.own)))
			// The view's numbers are from one moment, and so better for comparisons.
			if n.GetState() == "" {
				m.Entries = n.own.GetHead().GetSize()
			}
		}
		out = append(out, m)
	}
	return out
}
