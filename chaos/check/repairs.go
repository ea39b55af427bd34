package check

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// damaged returns the replicas whose files a fault damaged.
func (r *run) damaged() []history.Replica {
	return slices.DeleteFunc(slices.Clone(r.f.Replicas), func(p history.Replica) bool {
		return !slices.ContainsFunc(r.h.Faults, func(f history.Fault) bool { return f.Kind == "corrupt" && slices.Contains(f.Nodes, p.Node) })
	})
}

// repairs checks that the damaged nodes are whole. It doesn't require an entry for each fault, since
// damage may hit bytes that the node no longer needs.
func (r *run) repairs(damaged []history.Replica) history.Verdict {
	f := find(Repairs, "Each damaged node is whole again: its files verify after it has stopped.")
	f.Checked = len(damaged)
	for _, p := range damaged {
		if !p.Inspected {
			f.wrong("%s was damaged, but its files were not verified", p.Node)
		}
		for _, problem := range p.Damage {
			f.wrong("%s: %s", p.Node, problem)
		}
	}
	recorded := 0
	for i := range r.f.Entries {
		if r.f.Entries[i].Kind == catalog.KindClusterRepair {
			recorded++
		}
	}
	f.note("%s; the chain records %s", plural.Of(len(damaged), "damaged node"), plural.Of(recorded, "repair"))
	return f.verdict()
}
