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
)

// items folds a cluster's problems, and puts first what the operator should do first.
func items(c *cluster, problems []Problem) (out []Item) {
	absent := c.absentees(problems)
	outage := c.leader == nil && slices.ContainsFunc(problems, func(p Problem) bool { return p.Severity == Failure })
	var sets [][]Problem
	for _, p := range problems {
		switch {
		case p.Code == CodeRunningOut, p.Code == CodeEventsRefused, p.Code == CodeEventsSlowed: // upkeepItems has these
		case slices.Contains(absent, p):
			if p == absent[0] {
				sets = append(sets, absent)
			}
		case len(absent) > 0 && slices.Contains(followAbsence, p.Code):
		case outage && slices.Contains(followOutage, p.Code):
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

// absentees returns the problems of the members that no node reaches, and that need nothing but a start or a replacement.
func (c *cluster) absentees(problems []Problem) (absent []Problem) {
	for _, p := range problems {
		n := c.titled(p.Node)
		away := p.Code == CodeNodeDown || p.Code == CodeQuorumLost || p.Code == CodeStandbyBehind
		if away && n != nil && !n.running && c.keepData(n.GetNodeId()) == "" {
			absent = append(absent, p)
		}
	}
	return absent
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
	if c.leader == nil {
		item.Remedy = "Start them, or restore their connection. " + c.lostQuorumRemedy()
	} else {
		item.Remedy = "Start them, or restore their connection. If one is lost for good, `exonode status --details` says how to replace it."
	}
	return item
}

// addAlike adds a problem to the set of those that are like it, or as a new set.
func addAlike(sets [][]Problem, p Problem) [][]Problem {
	for i, set := range sets {
		first := set[0]
		// A warning keeps a remedy of its own.
		if first.Code == p.Code && first.Severity == p.Severity && (first.Remedy == p.Remedy || p.Severity == Notice) {
			sets[i] = append(set, p)
			return sets
		}
	}
	return append(sets, []Problem{p})
}

// alikeItem returns one item for problems with the same code, which has the first one's text and remedy.
func alikeItem(set []Problem) Item {
	item := Item{Problem: set[0], Count: len(set)}
	var nodes []string
	for _, p := range set {
		nodes = append(nodes, p.Node)
	}
	nodes = distinct(nodes)
	switch {
	case len(set) == 1:
	case len(nodes) == len(set) && !slices.Contains(nodes, ""):
		item.Text += "; likewise " + list(nodes[1:], len(nodes))
	default:
		item.Text += fmt.Sprintf("; and %d more like this", len(set)-1)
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
