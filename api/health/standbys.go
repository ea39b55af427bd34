package health

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
)

// standbys reports standbys that are away, or stay behind. Without a leader, other problems come first.
func standbys(c *cluster) (out []Problem) {
	if c.leader == nil {
		return nil
	}
	for _, n := range c.nodes {
		if !n.GetStandby() || c.fenced(n) || c.incompatible(n.GetNodeId()) {
			continue
		}
		lag := api.StandbyLagFromProto(n.GetLacks())
		behind := n.staysBehind() || lag != nil && lag.Behind()
		var state, remedy string
		switch {
		case !n.working && c.hasSecondCluster():
			continue // it may have taken over, and then its disk must be kept
		case !n.running && c.replacement(n) != nil:
			state = "does not answer"
			remedy = fmt.Sprintf("A new standby has its name or address, so the cluster removes it within a minute. Otherwise, remove it (`exonode cluster remove %s`).", n.GetNodeId())
		case !n.running:
			state = "does not answer"
			remedy = "Start it, or restore its connection. It then catches up by itself. If its disk is lost, start it with --standby, the same name and an empty data directory. " +
				fmt.Sprintf("If it is gone for good, remove it (`exonode cluster remove %s`).", n.GetNodeId())
		case !n.working:
			state = "is cut off from the leader"
			remedy = c.advertiseRemedy(n, c.leader) + "Check the network between the sites, in both directions. The standby then catches up by itself."
		case behind:
			state = "is behind"
			remedy = "It catches up by itself. If it stays behind, check its disk, its memory and the bandwidth between the sites."
		default:
			continue
		}
		out = append(out, Problem{
			CodeStandbyBehind, Warning, n.title(),
			fmt.Sprintf("the standby %s %s, and %s; until it has caught up, erasures stay pending, and upgrades of the rules may wait", n.title(), state, lag.Describe()),
			c.keepData(n.GetNodeId()) + remedy,
		})
	}
	return out
}

// standbyInPlaceOf returns a working standby that has the name or address of a lost voter, or nil. That happens if a
// former standby loses its disk, and still has the setting.
func (c *cluster) standbyInPlaceOf(lost *node) *node {
	for _, n := range c.nodes {
		if n.GetStandby() && n.working && n.sharesMachineWith(lost) {
			return n
		}
	}
	return nil
}

// lostQuorumRemedy says what to do if the absent voters won't return. Only a voter that still runs is known to have its disk.
func (c *cluster) lostQuorumRemedy() string {
	const (
		recovery = "If half of the voters or more are lost for good, recover the cluster from a stopped survivor (`exonode cluster recover --data-dir DIR`): see docs/repair/recover.md."
		takeover = "If the whole site is lost, fence it, and let the standby take over: see docs/run/lose-a-site.md."
	)
	switch {
	case !slices.ContainsFunc(c.nodes, (*node).GetStandby):
		return recovery
	case c.running == 0:
		return takeover
	}
	return recovery + " " + takeover
}
