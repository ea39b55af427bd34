package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Item is one cause, with the problems that follow from it or are like it. It has the code and the severity of the
// most serious one.
type Item struct {
	Problem
	// Count is the number of like problems that the item stands for, such as absent members. It leaves out their consequences.
	Count int `json:"count"`
	// Now is set if a sender's events are being refused at this moment.
	Now bool `json:"now,omitempty"`
	// Past is set for something that is over. It has no remedy.
	Past bool `json:"past,omitempty"`
}

const (
	// mostNamed is the number of nodes, senders or principals that an item names.
	mostNamed = 3
	// seeDetails ends the remedy of an item that stands for problems with other remedies.
	seeDetails = " `exonode status --details` has the others."
)

// followAbsence has the problems that end once the absent members are back, and followOutage those that end once the
// cluster has a leader. If one has a cause of its own, it shows then.
var (
	followAbsence = []Code{CodeFinalityDelayed, CodeForwardUnknown, CodeAddressSilent}
	followOutage  = []Code{
		CodeFinalityDelayed, CodeFinalityStalled, CodeForwardUnknown, CodeForwardFailing, CodeForwardLagging, CodeArchiveErasure,
		CodeStandbyBehind, CodeBackupOverdue, CodeWebhookFailing,
	}
	// partOfAbsence has the problems of an absent member, or its replacement, that the remedy for the absence covers.
	partOfAbsence = []Code{CodeNodeCrashing, CodeJoining, CodeCatchingUp, CodeVoterPending}
	// shared has the warnings that several nodes usually have for one reason, although their remedies name each node.
	shared = []Code{CodeNodeCutOff, CodeNodeReplaced, CodeStandbyBehind}
)

// items folds a cluster's problems, and puts first what the operator should do first.
func items(c *cluster, problems []Problem) (out []Item) {
	away := slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return !c.isAbsence(p) })
	isAway := func(node string) bool {
		return slices.ContainsFunc(away, func(p Problem) bool { return p.Node == node })
	}
	absent := slices.DeleteFunc(slices.Clone(away), func(p Problem) bool { return !c.needsOnlyAStart(c.titled(p.Node)) })
	outage := c.leader == nil && slices.ContainsFunc(problems, func(p Problem) bool { return p.Severity == Failure })
	var sets [][]Problem
	for _, p := range problems {
		switch {
		case p.Code == CodeRunningOut, p.Code == CodeEventsRefused, p.Code == CodeEventsSlowed: // upkeepItems has these
		case slices.Contains(absent, p):
			if p == absent[0] {
				sets = append(sets, absent)
			}
		case len(away) > 0 && slices.Contains(followAbsence, p.Code):
		case isAway(p.Node) && slices.Contains(partOfAbsence, p.Code):
		case outage && slices.Contains(followOutage, p.Code) && !slices.Contains(away, p):
		default:
			sets = addAlike(sets, p)
		}
	}
	for _, set := range sets {
		if slices.Contains(absent, set[0]) {
			out = append(out, c.absenceItem(set))
		} else {
			out = append(out, alikeItem(set))
		}
	}
	out = append(out, upkeepItems(c)...)
	slices.SortStableFunc(out, func(a, b Item) int { return cmp.Compare(a.rank(), b.rank()) })
	return out
}

// rank orders the items. Within a rank, they keep the order of the rules.
func (i *Item) rank() int {
	switch {
	case i.Severity == Failure:
		return 0
	case i.Severity == Warning:
		return 1
	case i.Now:
		return 2
	case i.Past:
		return 5
	case slices.Contains([]Code{CodeFewVoters, CodeClusterOpen, CodeAPIUnreachable, CodeTokensUnused}, i.Code): // may be intended
		return 4
	}
	return 3
}

// isAbsence reports whether a problem is that no node reaches a member.
func (c *cluster) isAbsence(p Problem) bool {
	n := c.titled(p.Node)
	return n != nil && !n.running && slices.Contains([]Code{CodeNodeDown, CodeQuorumLost, CodeNodeReplaced, CodeStandbyBehind}, p.Code)
}

// needsOnlyAStart reports whether an absent member has the usual remedy, which it can share with others.
func (c *cluster) needsOnlyAStart(n *node) bool {
	if c.keepData(n.GetNodeId()) != "" {
		return false
	}
	irreplaceable := c.blockingLoss() != nil || c.joinObstacle() != ""
	hasSuccessor := c.replacement(n) != nil || c.standbyInPlaceOf(n) != nil || c.joinerNamed(n) != nil
	return c.leader == nil || !irreplaceable && !hasSuccessor
}

// titled returns the node with a title, or nil. A lost node may share it with its replacement, and then comes first.
func (c *cluster) titled(title string) (found *node) {
	for _, n := range c.nodes {
		if n.title() == title && (found == nil || !n.running) {
			found = n
		}
	}
	return found
}

// absenceItem returns the one item for all absent members. Voters come before standbys.
func (c *cluster) absenceItem(absent []Problem) Item {
	item := Item{Problem: absent[0], Count: len(absent)}
	if len(absent) == 1 {
		return item
	}
	var names []string
	for _, p := range absent {
		names = append(names, p.Node)
	}
	item.Node = ""
	item.Text = list(names, len(names)) + " do not answer"
	if slices.ContainsFunc(absent, func(p Problem) bool { return p.Code == CodeStandbyBehind }) && c.leader != nil {
		item.Text += "; while a standby is away, erasures stay pending"
	}
	switch {
	case c.leader == nil:
		item.Remedy = "Start them, or restore their connection. " + c.lostQuorumRemedy()
	case c.blockingVoters() != nil:
		item.Remedy = c.blockingVotersRemedy()
	default:
		item.Remedy = "Start them, or restore their connection. If one is lost for good, `exonode status --details` says how to replace it."
	}
	return item
}

// addAlike adds a problem to the set of the other nodes that have it too, or as a new set.
func addAlike(sets [][]Problem, p Problem) [][]Problem {
	for i, set := range sets {
		first := set[0]
		otherNodes := p.Node != "" && !slices.ContainsFunc(set, func(q Problem) bool { return q.Node == "" || q.Node == p.Node })
		oneRemedy := first.Remedy == p.Remedy || p.Severity == Notice || slices.Contains(shared, p.Code)
		if first.Code == p.Code && first.Severity == p.Severity && otherNodes && oneRemedy {
			sets[i] = append(set, p)
			return sets
		}
	}
	return append(sets, []Problem{p})
}

// alikeItem returns one item for a problem that some nodes have, with the first one's text and remedy.
func alikeItem(set []Problem) Item {
	item := Item{Problem: set[0], Count: len(set)}
	var others []string
	for _, p := range set[1:] {
		others = append(others, p.Node)
	}
	if len(others) > 0 {
		item.Text += "; likewise " + list(others, len(others))
	}
	if slices.ContainsFunc(set, func(p Problem) bool { return p.Remedy != item.Remedy }) {
		item.Remedy += seeDetails
	}
	return item
}

// list returns a phrase such as "a, b and c", or "a, b, c and 27 more".
func list(names []string, most int) string {
	if len(names) > most+1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	if len(names) == 1 {
		return names[0]
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
