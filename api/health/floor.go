package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/exonode/exonode/internal/text/wording"
)

const (
	// previousRelease is the oldest release that may share a cluster with this build.
	previousRelease = "0.5.0"
	// rulesFloor is gates.LiveRules.
	rulesFloor = 7
)

// compareToPrevious returns a negative number if a version is older than previousRelease, 0 if it is that release or one
// of its patches, and a positive number if it is later. A version without numbers belongs to a development build, which
// counts as later.
func compareToPrevious(version string) int {
	if version == "" || strings.HasPrefix(version, previousRelease+"-") {
		return -1
	}
	major, minor, ok := parseVersion(version)
	if !ok {
		return 1
	}
	previousMajor, previousMinor, _ := parseVersion(previousRelease)
	return cmp.Or(cmp.Compare(major, previousMajor), cmp.Compare(minor, previousMinor))
}

func parseVersion(version string) (major, minor int, ok bool) {
	_, err := fmt.Sscanf(version, "%d.%d.", &major, &minor)
	return major, minor, err == nil
}

// oldBuilds reports members that run a release before the previous one. The handshake accepts those that support the
// floor, but they don't enforce the whole policy.
func oldBuilds(c *cluster) (out []Problem) {
	for _, n := range c.nodes {
		// A member that hasn't just reported its build may return with any.
		reported := n.GetRules() != 0
		if !reported || compareToPrevious(n.GetVersion()) >= 0 || c.incompatible(n.GetNodeId()) {
			continue
		}
		text := fmt.Sprintf("%s %s: %s is older than %s", n.title(), wording.IncompatibleBuild, cmp.Or(n.GetVersion(), "it"), previousRelease)
		remedy := fmt.Sprintf("Upgrade it to %s or later: see docs/run/upgrade.md. "+
			"Until then, it can rotate keys and promote standbys without the approval that the policy requires.", previousRelease)
		out = append(out, Problem{CodeIncompatibleBuild, Warning, n.title(), text, remedy})
	}
	return out
}

// oldRules reports a cluster whose leader keeps the rules version below the floor.
func oldRules(c *cluster) []Problem {
	var inForce uint64
	for _, a := range c.answers {
		inForce = max(inForce, a.Status.GetRules()) // a node that is behind reports an older one
	}
	knowsRules := inForce != 0 && c.view.GetHead().GetSize() > 0 && c.view.GetCatchUp() == nil
	if c.leader == nil || !knowsRules || inForce >= rulesFloor {
		return nil
	}
	text := fmt.Sprintf("the cluster has rules version %d, and nodes later than %s accept no events below version %d", inForce, previousRelease, rulesFloor)
	return []Problem{{CodeRulesTooOld, Warning, "", text, c.oldRulesRemedy()}}
}

func (c *cluster) oldRulesRemedy() string {
	if compareToPrevious(c.leader.GetVersion()) > 0 {
		return fmt.Sprintf("Wait: the leader raises the version by itself. If this lasts, read the log of %s.", c.leader.title())
	}
	const noWayBack = " After that, the cluster can't go back to a build with an older rules version."
	for _, n := range c.nodes {
		if n.votes() && n.working && compareToPrevious(n.GetVersion()) > 0 {
			return fmt.Sprintf("Make %s the leader (`exonode cluster transfer %s`), which raises the version at once.", n.title(), n.GetNodeId()) + noWayBack
		}
	}
	return fmt.Sprintf("Run %s on all members, without --hold-rules. Start or remove the members that are down. The leader then raises the version.", previousRelease) + noWayBack
}
