package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/exonode/exonode/internal/text/wording"
)

// mismatches returns why the builds of nodes are incompatible, by node ID, according to the other nodes' warnings.
// Both ends of a connection report each other, so a node that works with the leader doesn't count.
func (c *cluster) mismatches() map[string]string {
	all := make(map[string]string)
	for _, a := range c.answers {
		maps.Copy(all, a.Status.GetIncompatibleBuilds())
	}
	maps.DeleteFunc(all, func(id, _ string) bool { return c.find(id).working })
	return all
}

func (c *cluster) incompatible(id string) bool { return c.builds[id] != "" }

// splitByBuilds reports whether the cluster has no leader, and a voter with an incompatible build.
func (c *cluster) splitByBuilds() bool {
	return c.leader == nil && slices.ContainsFunc(c.nodes, func(n *node) bool { return n.votes() && c.incompatible(n.GetNodeId()) })
}

// builds reports members and joining nodes whose build is too old or too new for the cluster.
func builds(c *cluster) (out []Problem) {
	for _, id := range slices.Sorted(maps.Keys(c.builds)) {
		n := c.find(id)
		who := n.title()
		if addr := n.GetPeerAddr(); addr != "" {
			who += " at " + addr
		}
		p := Problem{
			CodeIncompatibleBuild, Warning, n.title(), fmt.Sprintf("%s %s: %s", who, wording.IncompatibleBuild, c.builds[id]),
			"Start it with the build that the other nodes run.",
		}
		switch {
		case !n.member():
			p.Severity = Notice
			p.Text = fmt.Sprintf("node %s can't join, because it %s: %s", who, wording.IncompatibleBuild, c.builds[id])
		case c.leader == nil:
			p.Severity = Failure
		}
		out = append(out, p)
	}
	return out
}
