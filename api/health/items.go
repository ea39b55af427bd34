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
	// Count is the number of problems that the item stands for.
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

// followsAbsence has the problems that end once the absent members are back, unless they have a cause of their own.
var followsAbsence = []Code{CodeFinalityDelayed, CodeForwardUnknown, CodeAddressSilent}

// items folds a cluster's problems, and puts first what the operator should do first.
func items(c *cluster, problems []Problem) (out []Item) {
	absent := c.absentees(problems)
	for _, p := range problems {
		switch {
		case p.Code == CodeRunningOut, p.Code == CodeEventsRefused, p.Code == CodeEventsSlowed: // upkeepItems has these
		case slices.Contains(absent, p):
			if p == absent[0] {
				out = append(out, c.absenceItem(absent))
			}
		case len(absent) > 0 && c.followsAbsence(p):
		default:
			out = c.addAlike(out, p)
		}
	}
	for i := range out {
		out[i].Text += alsoOn(c, out[i], problems)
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

func (c *cluster) followsAbsence(p Problem) bool {
	withoutLeader := []Code{CodeForwardFailing, CodeForwardLagging, CodeFinalityStalled, CodeArchiveErasure}
	return slices.Contains(followsAbsence, p.Code) || c.leader == nil && slices.Contains(withoutLeader, p.Code)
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
	if c.leader == nil {
		item.Remedy = "Start them, or restore their connection. " + c.lostQuorumRemedy()
	} else {
		item.Remedy = "Start them, or restore their connection. For one that is lost for good, `exonode status --details` says how to replace it."
	}
	return item
}

// addAlike adds a problem, unless an item already has the same one for another node.
func (c *cluster) addAlike(items []Item, p Problem) []Item {
	if i := slices.IndexFunc(items, func(i Item) bool { return alike(i.Problem, p) }); i >= 0 {
		items[i].Count++
		return items
	}
	return append(items, Item{Problem: p, Count: 1})
}

// alike reports whether two nodes have the same problem, so that one remedy fits both.
func alike(a, b Problem) bool {
	return a.Node != "" && b.Node != "" && a.Node != b.Node && a.Code == b.Code && a.Severity == b.Severity && a.Remedy == b.Remedy
}

// alsoOn returns the end of an item's text that names the other nodes with its problem, or "".
func alsoOn(c *cluster, item Item, problems []Problem) string {
	var others []string
	for _, p := range problems {
		if item.Count > 1 && alike(item.Problem, p) && !slices.Contains(others, p.Node) {
			others = append(others, p.Node)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return "; likewise " + list(others, len(c.nodes))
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
