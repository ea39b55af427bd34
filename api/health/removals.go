package health

import (
	"fmt"
	"strings"
)

// blockingVoters returns the dead voters that keep a recorded removal from taking effect, or nil.
//
// A voter that is being removed still counts for Raft, but not for checkpoints. So a cluster can have a leader, while
// the remaining voters have no quorum that could sign. They get one back once the dead voters are removed too: the
// leaving voter then confirms them, as it would have anyway.
func (c *cluster) blockingVoters() (dead []*node) {
	var leaving, staying int // of the running voters
	for _, n := range c.nodes {
		switch {
		case !n.votes():
		case n.running && n.GetRemoving():
			leaving++
		case n.running:
			staying++
		case !n.GetRemoving():
			dead = append(dead, n)
		}
	}
	lacksQuorum := staying < quorum(staying+len(dead))
	if c.leader == nil || leaving == 0 || staying == 0 || !lacksQuorum {
		return nil
	}
	return dead
}

// blockingVotersRemedy says how a cluster with blockingVoters gives receipts again.
func (c *cluster) blockingVotersRemedy() string {
	var dead, commands, leaving []string
	for _, n := range c.blockingVoters() {
		dead = append(dead, n.title())
		commands = append(commands, fmt.Sprintf("`exonode cluster remove %s`", n.GetNodeId()))
	}
	for _, n := range c.nodes {
		if n.votes() && n.GetRemoving() && n.running {
			leaving = append(leaving, n.title())
		}
	}
	return fmt.Sprintf("Receipts have stopped, since the removal of %[2]s leaves too few voters. Start %[1]s. If you can't, remove %[1]s too (%[3]s). Keep %[2]s running until receipts resume.",
		list(dead, len(dead)), list(leaving, len(leaving)), strings.Join(commands, ", "))
}
