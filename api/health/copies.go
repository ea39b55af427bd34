package health

import (
	"fmt"
	"slices"
)

// copies reports hosts that use the same identity.
func copies(c *cluster) (out []Problem) {
	reported := make(map[[2]string]bool) // by any node, in either order
	for _, s := range c.stores {
		for _, found := range s.GetCopies() {
			seat := found.GetSeatAddress()
			addr := found.GetAddress()
			if reported[[2]string{seat, addr}] || reported[[2]string{addr, seat}] {
				continue
			}
			reported[[2]string{seat, addr}] = true
			title := c.titleOf(found.GetNodeId())
			p := Problem{
				CodeCopyRunning, Failure, title,
				fmt.Sprintf("two hosts have the same identity, %s: %s and %s run on copies of one data directory", title, seat, addr),
				"Decide which host to keep, and stop the other. Move that one's data directory to a safe place, since it has the only copy of any events that it has accepted. " +
					"To add the host as a new node, start it with a name of its own, and without --bootstrap-expect.",
			}
			if found.GetStopped() {
				p.Code = CodeCopyStopped
				p.Severity = Warning
				p.Text = fmt.Sprintf("two hosts had the same identity: %s at %s keeps its seat, and a copy at %s has stopped", title, seat, addr)
				p.Remedy = "To add that host as a new node, move its data directory away, and give it a name of its own. " +
					"This warning ends then, or after ten minutes. If nobody meant to copy the node, its keys may have been stolen: see docs/repair/break-in.md."
			}
			out = append(out, p)
		}
	}
	return out
}

// titleOf returns the name of a node, also while the cluster hasn't formed.
func (c *cluster) titleOf(id string) string {
	if i := slices.IndexFunc(c.stores, func(s store) bool { return s.id == id }); i >= 0 {
		return c.stores[i].title
	}
	return c.find(id).title()
}

// refusals reports the processes that the members refuse, unless such a process explains itself.
func refusals(c *cluster) (out []Problem) {
	if c.isSplit() || c.tooManyReverted() {
		return nil // the remedy for that covers all nodes
	}
	reported := make(map[[2]string]bool)
	for _, s := range c.stores {
		for _, r := range s.GetRefusals() {
			key := [2]string{r.GetNodeId(), r.GetAddress()}
			explainsItself := !r.GetCloned() && c.find(r.GetNodeId()).bar() != nil
			if reported[key] || explainsItself {
				continue
			}
			reported[key] = true
			title := c.titleOf(r.GetNodeId())
			if r.GetCloned() {
				out = append(out, Problem{
					CodeCloneRefused, Warning, title,
					fmt.Sprintf("%s refuses the process at %s, which has the identity of %s, but belongs to a copy of this cluster", s.title, r.GetAddress(), title),
					"Stop that copy, or cut its network from this cluster's. This warning then ends within a minute. " +
						"docs/run/back-up.md says how to make a safe copy. If nobody meant to copy the nodes, their keys may have been stolen: see docs/repair/break-in.md.",
				})
				continue
			}
			out = append(out, Problem{
				CodeDiskReverted, Warning, title,
				fmt.Sprintf("%s refuses the process at %s, whose disk lacks what the cluster has seen of %s: it went back to a snapshot, or is a copy", s.title, r.GetAddress(), title),
				"If it is a copy, stop it. Otherwise it joins again by itself, once the other voters have a leader. " +
					"If it doesn't, stop it, move its data directory to a safe place, and start it without --bootstrap-expect.",
			})
		}
	}
	return out
}

// rehearsals reports nodes that refuse applications' events.
func rehearsals(c *cluster) (out []Problem) {
	severity := Notice
	remedy := "If this is the real cluster, restart the node without --rehearsal."
	if slices.ContainsFunc(c.answers, func(a Answer) bool { return a.Status == nil }) {
		severity = Warning
		remedy += " Otherwise, the real cluster may be down, since some addresses don't answer."
	}
	for _, n := range c.nodes {
		if n.own.GetRehearsal() {
			out = append(out, Problem{
				CodeRehearsal, severity, n.title(), n.title() + " runs as a rehearsal, and refuses applications' events",
				remedy,
			})
		}
	}
	return out
}
