package health

import (
	"fmt"
	"slices"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/text/plural"
)

// forked reports whether a node has stopped because its chain has forked.
func (c *cluster) forked(id string) bool {
	return slices.ContainsFunc(c.stores, func(s store) bool { return s.id == id && s.GetForked() != "" })
}

// forks reports nodes whose chain has forked. If the other voters go on, such a node joins them
// again. Otherwise, the operator chooses a history.
func forks(c *cluster) (out []Problem) {
	forked := slices.DeleteFunc(slices.Clone(c.stores), func(s store) bool { return s.GetForked() == "" })
	if c.isSplit() {
		return []Problem{c.splitChain(forked)}
	}
	for _, s := range forked {
		text := forkText(s)
		if split := c.splitOf(s); split != nil {
			text += fmt.Sprintf("; the histories split at entry %d", split.GetSequence())
		}
		out = append(out, Problem{
			CodeForked, Failure, s.title, text,
			fmt.Sprintf("The other voters continue their history. Stop %s, and save the events that only it may have (%s). ", s.title, exportCommand(c.splitOf(s))) +
				ifExportFails + "Move its data directory to a safe place, since it is evidence. Then start the node without --bootstrap-expect, and it joins as a new one. " +
				"Then submit the saved events again (`exonode submit --file FILE`). " +
				fmt.Sprintf(`If your receipts or monitors know the history of %s, you can continue that one instead: see "After a fork" in docs/repair/recover.md. `, s.title) +
				`If all machines went back to snapshots, the cluster has lost final entries, and needs a new epoch: see "Snapshots of machines" in docs/run/back-up.md.`,
		})
	}
	return out
}

func forkText(s store) string {
	return fmt.Sprintf("%s has stopped serving because its chain has forked: %s", s.title, s.GetForked())
}

// isSplit reports whether a fork has left no history with a quorum.
func (c *cluster) isSplit() bool {
	return slices.ContainsFunc(c.stores, func(s store) bool { return s.GetForked() != "" }) && !c.anyLeads()
}

// anyLeads reports whether a node leads. A forked node knows no leader, but it may reach one that the caller doesn't.
func (c *cluster) anyLeads() bool {
	if c.leader != nil {
		return true
	}
	leads := func(m *exonodev1.Member) bool { return m.GetState() == "Leader" }
	return c.forked(c.view.GetNodeId()) && slices.ContainsFunc(c.view.GetMembers(), leads)
}

// splitOf returns where a forked node's chain leaves another history, or nil if that is unknown.
func (c *cluster) splitOf(s store) *exonodev1.ChainSplit {
	if split := c.find(s.id).own.GetStorage().GetSplit(); split != nil {
		return split
	}
	return s.GetSplit()
}

// ifExportFails is for a node that has followed the other history's leader, and so has a checkpoint of that history.
const ifExportFails = "If the export fails at an entry, repeat it with --to and that entry's number. "

// exportCommand returns the command that saves a stopped node's entries after a split, which may be nil.
func exportCommand(split *exonodev1.ChainSplit) string {
	if split == nil {
		return "`exonode export --data-dir DIR --out FILE`"
	}
	return fmt.Sprintf("`exonode export --data-dir DIR --from %d --out FILE`", split.GetSequence())
}

// splitChain reports a fork that has left no history with a quorum.
func (c *cluster) splitChain(forked []store) Problem {
	var first *exonodev1.ChainSplit
	var details []string
	for _, s := range forked {
		split := c.splitOf(s)
		if split == nil {
			details = append(details, forkText(s))
			continue
		}
		if first == nil || split.GetSequence() < first.GetSequence() {
			first = split
		}
		details = append(details, fmt.Sprintf("%s (it has %s, and its history differs from that of %s)",
			forkText(s), plural.Of(c.entriesOf(s.id), "entry"), strings.Join(split.GetOthers(), " and ")))
	}
	text := "the chain has forked, and neither history has a quorum: "
	if first != nil {
		text = fmt.Sprintf("the chain has forked at entry %d, and neither history has a quorum: ", first.GetSequence())
	}
	remedy := "First start any voter that is merely down, which may also show where the histories split. If there is still no leader, choose"
	if c.running == c.voters {
		remedy = "Choose"
	}
	remedy += " the history to continue, such as the one that your receipts and monitors know. Stop all nodes. " +
		"On each, run `exonode cluster recover --data-dir DIR`: without --yes, it only applies the node's log, and prints its number of entries. " +
		"On the node with the most entries of the other history, save the events that only its side has acknowledged (" + exportCommand(first) + "). " + ifExportFails +
		"On the node with the most entries of the chosen history, begin a new epoch (`exonode cluster recover --data-dir DIR --yes`), and start that node. " +
		"Move all other data directories to a safe place, since they are evidence, and start those nodes without --bootstrap-expect. " +
		`Then submit the saved events again. "After a fork" in docs/repair/recover.md has these steps.`
	return Problem{CodeChainSplit, Failure, forked[0].title, text + strings.Join(details, "; "), remedy}
}

// entriesOf returns the length of a node's chain.
func (c *cluster) entriesOf(id string) uint64 {
	n := c.find(id)
	return max(n.GetEntries(), n.own.GetHead().GetSize())
}
