package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/host/diskspace"
)

// This file reports nodes whose disks are older than their peers know them to be.

// bar returns why the node doesn't vote, or nil. Only its own answer has that, since its peers refuse it.
func (n *node) bar() *exonodev1.NodeBar { return n.own.GetStorage().GetBar() }

// fenced reports whether a node serves only its status.
func (c *cluster) fenced(n *node) bool { return n.bar() != nil || c.forked(n.GetNodeId()) }

// reverted reports whether a node's disk has gone back. The node says so itself, or else a peer that refuses it does.
func (c *cluster) reverted(n *node) bool {
	if n.own != nil || n.working {
		return n.bar() != nil
	}
	older := func(r *exonodev1.NodeRefusal) bool { return r.GetNodeId() == n.GetNodeId() && !r.GetCloned() }
	return slices.ContainsFunc(c.stores, func(s store) bool { return slices.ContainsFunc(s.GetRefusals(), older) })
}

// revertedVoters returns the voters whose disks have gone back.
func (c *cluster) revertedVoters() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.votes() || !c.reverted(n) })
}

// tooManyReverted reports whether the other voters are too few for a quorum.
func (c *cluster) tooManyReverted() bool {
	reverted := c.revertedVoters()
	othersSuffice := c.voters-len(reverted) >= quorum(c.voters)
	if c.leader != nil || len(reverted) == 0 || othersSuffice {
		return false
	}
	// An old disk has an old list of members. If that lacks the accuser, the real cluster may be working.
	unknownAccuser := func(n *node) bool {
		isAccuser := func(m *node) bool { return m.member() && m.title() == n.bar().GetAccuser() }
		return n.bar() != nil && !slices.ContainsFunc(c.nodes, isAccuser)
	}
	return !slices.ContainsFunc(reverted, unknownAccuser)
}

// bars reports the barred nodes.
func bars(c *cluster) (out []Problem) {
	if c.isSplit() {
		return nil // the remedy for the fork covers all nodes
	}
	if c.tooManyReverted() {
		return []Problem{c.disksReverted()}
	}
	for _, n := range c.nodes {
		if n.bar() != nil {
			out = append(out, c.barProblem(n))
		}
	}
	return out
}

// barProblem describes a barred node.
func (c *cluster) barProblem(n *node) Problem {
	b := n.bar()
	p := Problem{
		CodeDiskReverted, Warning, n.title(),
		fmt.Sprintf("%s doesn't vote, since %s has seen more of it than its disk has: it went back to a snapshot, or a copy of it has run meanwhile", n.title(), b.GetAccuser()),
		doubtRemedy(b),
	}
	if c.leader == nil {
		p.Severity = Failure
	}
	const replace = "stop it, move its data directory to a safe place, and start it without --bootstrap-expect."
	switch {
	case b.GetRival() != "":
		p.Text += fmt.Sprintf("; the process at %s has the same identity", b.GetRival())
		p.Remedy += fmt.Sprintf("If that process is the real %s, this machine can only be a new node: %s", n.title(), replace)
	case b.GetLasting():
		p.Text += "; it can't join again by itself: " + b.GetObstacle()
		p.Remedy += "Remove that obstacle, or replace the node: " + replace
	default:
		p.Text += "; it waits to join again, but " + b.GetObstacle()
		p.Remedy += "Start the other voters. Once they have a leader, this node joins again by itself, under a new ID."
	}
	if c.leader == nil {
		p.Remedy += " If the other nodes are running, run `exonode status` with their addresses, since this one can't speak for them."
	}
	return p
}

// doubtRemedy returns sentences, with a space after them, if a bar's accuser may be a copy. Otherwise it returns "".
func doubtRemedy(b *exonodev1.NodeBar) string {
	if b.GetAccuserAddress() == "" {
		return ""
	}
	return fmt.Sprintf("If you didn't move %s from %s to %s, a copy of it has caused this: stop the copy, and start the original at %[2]s, which ends the bar. ",
		b.GetAccuser(), b.GetAccuserFormerAddress(), b.GetAccuserAddress())
}

// disksReverted reports a cluster that only a new epoch can continue.
func (c *cluster) disksReverted() Problem {
	var names []string
	doubt := ""
	for _, n := range c.revertedVoters() {
		names = append(names, n.title())
		doubt = cmp.Or(doubt, doubtRemedy(n.bar()))
	}
	text := fmt.Sprintf("the disks of %s have gone back in time, as after a restore of snapshots, so the cluster may have lost final entries", strings.Join(names, " and "))
	if len(names) == 1 {
		text = fmt.Sprintf("the disk of %s has gone back in time, as after a restore of a snapshot, and the other voters are too few for a quorum", names[0])
	}
	latest, silent := c.latestLog()
	remedy := doubt
	if len(silent) > 0 {
		remedy += fmt.Sprintf("If you can, first start %s, whose log may end later, and run this command again. ", strings.Join(silent, " and "))
	}
	remedy += fmt.Sprintf("To continue, the cluster needs a new epoch. Stop all nodes. On %s, whose log ends last, run `exonode cluster recover --data-dir DIR --yes`, and start that node. "+
		"If the cluster was recovered or restored after these snapshots, add --checkpoint with its newest checkpoint, so that no epoch repeats. "+
		"Then move the other nodes' data directories away, and start those nodes without --bootstrap-expect. docs/repair/recover.md has the remaining steps.", latest.title())
	return Problem{CodeDisksReverted, Failure, latest.title(), text, remedy}
}

// latestLog returns the voter or standby whose log ends last. silent names those that haven't said where theirs ends, unless
// their disks are known to be old. The cluster must have a voter.
func (c *cluster) latestLog() (latest *node, silent []string) {
	firstVoter := slices.IndexFunc(c.nodes, (*node).votes)
	latest = c.nodes[firstVoter]
	for _, n := range c.nodes {
		if !n.votes() && !n.GetStandby() {
			continue
		}
		end := n.own.GetStorage().GetLogEnd()
		best := latest.own.GetStorage().GetLogEnd()
		order := cmp.Or(cmp.Compare(end.GetTerm(), best.GetTerm()), cmp.Compare(end.GetIndex(), best.GetIndex()))
		switch {
		case end == nil && !c.reverted(n):
			silent = append(silent, n.title())
		case order > 0, order == 0 && !c.reverted(n):
			latest = n
		}
	}
	return latest, silent
}

// reverts reports nodes that have recently joined again, because their disks had gone back.
func reverts(c *cluster) (out []Problem) {
	for _, s := range c.stores {
		age := s.GetAt().AsTime().Sub(s.GetRevertedAt().AsTime())
		if s.GetRevertedAt() != nil && age < repairShown {
			out = append(out, Problem{
				CodeRevertRepaired, Notice, s.title,
				fmt.Sprintf("%s took a new ID %s ago, since its disk had gone back to a snapshot, or a copy of it had run meanwhile", s.title, diskspace.Roughly(max(age, 0))),
				"If only this node went back, and no voter is down or has forked, no event was lost. Once it votes, give your verifiers a new trust file (`exonode trust export`). " +
					"If you restored the other nodes too, the cluster may have lost final entries, and needs a new epoch: " +
					`see "Snapshots of machines" in docs/run/back-up.md.`,
			})
		}
	}
	return out
}
