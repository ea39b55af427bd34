package health

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Split sorts answers by the cluster that they come from, and returns at least one list. The clusters with a leader come
// first. Otherwise, the clusters and their answers keep their order. Of several answers from one node of a cluster, Split
// keeps one.
//
// Nodes belong to one cluster unless their answers prove otherwise. So a partition doesn't split a cluster, and nor does
// a node that joins, or was removed.
func Split(answers []Answer) [][]Answer {
	var views []*nodeView
	for i, a := range answers {
		views = append(views, newNodeView(a, i))
	}
	// Each group begins with the node that knows most about its cluster.
	slices.SortStableFunc(views, func(a, b *nodeView) int { return cmp.Compare(b.knowledge(), a.knowledge()) })
	var groups []group
	for _, v := range views {
		i := bestGroup(groups, v)
		switch {
		case i < 0:
			groups = append(groups, group{v})
		case !groups[i].hasNodeOf(v):
			groups[i] = append(groups[i], v)
		}
	}
	var clusters [][]Answer
	for _, g := range groups {
		slices.SortFunc(g, func(a, b *nodeView) int { return cmp.Compare(a.index, b.index) })
		var own []Answer
		for _, v := range g {
			own = append(own, v.Answer)
		}
		clusters = append(clusters, own)
	}
	if len(clusters) == 0 {
		return [][]Answer{nil}
	}
	return clusters
}

// nodeView is an answer, with what it shows of its cluster.
type nodeView struct {
	Answer
	index int // among the answers
	// led is set if the node's leader has a quorum.
	led bool
	// members has the IDs of the members.
	members map[string]bool
	// processes has the reports of the node and of the members that it has reached, by node ID. A report says when its
	// process started.
	processes map[string]*exonodev1.StorageStatus
}

func newNodeView(a Answer, index int) *nodeView {
	v := &nodeView{
		Answer:    a,
		index:     index,
		members:   make(map[string]bool),
		processes: make(map[string]*exonodev1.StorageStatus),
	}
	if a.Status == nil {
		return v
	}
	v.led = stand(a.Status, map[string]*exonodev1.StatusResponse{v.id(): a.Status}).leads
	for _, m := range a.Status.GetMembers() {
		if (&node{Member: m}).member() {
			v.members[m.GetNodeId()] = true
		}
		if m.GetStorage().GetStarted() != nil {
			v.processes[m.GetNodeId()] = m.GetStorage()
		}
	}
	if a.Status.GetStorage().GetStarted() != nil {
		v.processes[v.id()] = a.Status.GetStorage()
	}
	return v
}

func (v *nodeView) id() string { return v.Status.GetNodeId() }

// fenced reports whether the node serves only its status.
func (v *nodeView) fenced() bool {
	return v.Status.GetStorage().GetBar() != nil || v.Status.GetStorage().GetForked() != ""
}

// knowledge ranks what an answer shows of its cluster.
func (v *nodeView) knowledge() int {
	switch {
	case v.led:
		return 4
	case len(v.members) > 0 && !v.fenced():
		return 3
	case len(v.members) > 0:
		return 2
	case v.Status != nil:
		return 1
	}
	return 0
}

// knows reports whether v lists the node that gave another answer, or the address that gave none.
func (v *nodeView) knows(other *nodeView) bool {
	if v.members[other.id()] {
		return true
	}
	isSilentAddress := func(addr string) bool { return other.Status == nil && addr == other.Address }
	for _, j := range v.Status.GetJoiners() {
		if j.GetNodeId() == other.id() || isSilentAddress(j.GetApiAddr()) {
			return true
		}
	}
	return slices.ContainsFunc(v.Status.GetMembers(), func(m *exonodev1.Member) bool { return isSilentAddress(m.GetApiAddr()) })
}

// together reports whether two nodes have reached the same process, which proves that they are in one cluster.
func together(a, b *nodeView) bool {
	for id, p := range a.processes {
		if q := b.processes[id]; q != nil && sameStart(p, q) {
			return true
		}
	}
	return false
}

func sameStart(p, q *exonodev1.StorageStatus) bool {
	return p.GetStarted().AsTime().Equal(q.GetStarted().AsTime())
}

// cloned reports whether two nodes have reached different processes that ran with one ID at the same time.
func cloned(a, b *nodeView) bool {
	for id, p := range a.processes {
		if q := b.processes[id]; q != nil && overlap(p, q) {
			return true
		}
	}
	return false
}

// overlap reports whether two reports come from different processes that ran at the same time. After a restart, the new
// process starts later than the old one has reported.
func overlap(p, q *exonodev1.StorageStatus) bool {
	startedBefore := func(p, q *exonodev1.StorageStatus) bool { return p.GetStarted().AsTime().Before(q.GetAt().AsTime()) }
	return !sameStart(p, q) && startedBefore(p, q) && startedBefore(q, p)
}

// refuses reports whether v refuses the process that gave another answer, as part of a copy of the cluster. A fenced
// process doesn't count, since it takes no events, and its answer says what to do.
func (v *nodeView) refuses(other *nodeView) bool {
	if v.fenced() || other.fenced() || together(v, other) {
		return false
	}
	return slices.ContainsFunc(v.Status.GetStorage().GetRefusals(), func(r *exonodev1.NodeRefusal) bool {
		return r.GetCloned() && r.GetNodeId() == other.id() && other.isAt(r.GetAddress())
	})
}

// isAt reports whether the address in a refusal is that of v's process. Behind NAT, that has the host at which v was asked.
func (v *nodeView) isAt(addr string) bool {
	for _, m := range v.Status.GetMembers() {
		if m.GetNodeId() == v.id() {
			_, port, _ := net.SplitHostPort(m.GetPeerAddr())
			host := hostOf(v.Address)
			return addr == m.GetPeerAddr() || addr == net.JoinHostPort(host, port) || addr == host
		}
	}
	return false
}

// Disowns reports whether a node's answer shows that another answer has a member's ID, but comes from a copy of that member.
// Either the node refuses that process, or it has reached another one for the member.
func Disowns(node, other Answer) bool {
	v := newNodeView(node, 0)
	o := newNodeView(other, 1)
	if v.Status == nil || o.Status == nil || v.fenced() {
		return false
	}
	reached := v.processes[o.id()]
	answering := o.processes[o.id()]
	return v.refuses(o) || reached != nil && answering != nil && overlap(reached, answering)
}

// apart reports whether two answers prove that they come from different clusters.
func apart(a, b *nodeView) bool {
	if a.Status == nil || b.Status == nil {
		return false
	}
	x := a.Status.GetHead()
	y := b.Status.GetHead()
	chainsDiffer := x.GetChainId() != "" && y.GetChainId() != "" && x.GetChainId() != y.GetChainId()
	epochsDiffer := x.GetSize() > 0 && y.GetSize() > 0 && x.GetEpoch() != y.GetEpoch()
	listEachOther := a.id() != b.id() && a.members[b.id()] && b.members[a.id()]
	switch {
	case chainsDiffer:
		return true
	case len(a.members) == 0 || len(b.members) == 0: // it may join either
		return false
	case cloned(a, b) && !a.fenced() && !b.fenced(): // a fenced copy is a problem of the cluster that has fenced it
		return true
	case a.refuses(b) || b.refuses(a):
		return true
	case listEachOther: // one may be about to apply a new epoch
		return false
	case epochsDiffer:
		return true
	}
	// Without a leader, a node may have been away while all members were replaced.
	return a.led && b.led && !shareMember(a, b)
}

func shareMember(a, b *nodeView) bool {
	for id := range a.members {
		if b.members[id] {
			return true
		}
	}
	return false
}

// group has the answers of one cluster.
type group []*nodeView

// fit ranks how well an answer fits the group. It is 0 if the answer comes from another cluster.
func (g group) fit(v *nodeView) int {
	some := func(test func(a, b *nodeView) bool) bool {
		return slices.ContainsFunc(g, func(known *nodeView) bool { return test(known, v) })
	}
	switch {
	case some(together):
		return 3
	case some(apart):
		return 0
	case some((*nodeView).knows):
		return 2
	}
	return 1
}

// bestGroup returns the index of the first group that an answer fits best, or -1 if it fits none.
func bestGroup(groups []group, v *nodeView) int {
	best := -1
	bestFit := 0
	for i, g := range groups {
		if fit := g.fit(v); fit > bestFit {
			best = i
			bestFit = fit
		}
	}
	return best
}

// hasNodeOf reports whether the group already has an answer from the node that gave v.
func (g group) hasNodeOf(v *nodeView) bool {
	return v.Status != nil && slices.ContainsFunc(g, func(known *nodeView) bool { return known.id() == v.id() })
}

// severalClusters describes the result of Split.
func severalClusters(clusters [][]Answer) Problem {
	var texts, commands []string
	caution := ""
	for _, answers := range clusters {
		var addrs []string
		for _, a := range answers {
			if a.Status != nil {
				addrs = append(addrs, a.Address)
			}
		}
		c := assemble(answers)
		leader := "without a leader"
		if c.leader != nil {
			leader = "led by " + c.leader.title()
		} else {
			caution = " Don't recover the cluster without a leader if the other one has replaced it."
		}
		head := c.view.GetHead()
		texts = append(texts, fmt.Sprintf("one at %s, with %d entries in epoch %d of chain %.8s, %s",
			strings.Join(addrs, ", "), head.GetSize(), head.GetEpoch(), head.GetChainId(), leader))
		commands = append(commands, "`exonode status --addr "+strings.Join(addrs, ",")+"`")
	}
	return Problem{
		CodeTwoClusters, Failure, "",
		fmt.Sprintf("the addresses reach %d clusters, and a writer may use any of them: %s", len(clusters), strings.Join(texts, "; ")),
		fmt.Sprintf("Give your applications and --addr the addresses of only one cluster (%s). ", strings.Join(commands, " or ")) +
			"If only one cluster should run, stop the other, and keep its data directories, which may have the only copy of some events. " +
			"Its machines can then join with empty data directories." + caution,
	}
}
