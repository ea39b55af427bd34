package health

import (
	"cmp"
	"slices"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// cluster combines the answers of all nodes for the rules.
type cluster struct {
	answers []Answer
	// view is the answer of the node with the best view of the cluster, or nil if none answered.
	view *exonodev1.StatusResponse
	// leader is the node that leads a quorum of the voters, or nil if the answers show none.
	leader *node
	// nodes are the nodes in view, sorted by name.
	nodes []*node
	// stores are the states of the nodes' files and disks.
	stores []store
	// builds has the reason why a node's build is incompatible, by node ID.
	builds map[string]string
	// joiners are the nodes that are joining, or can't fetch entries.
	joiners []*exonodev1.Joiner

	voters  int // in the configuration of view
	working int // voters in contact with the leader
	current int // those of them that are neither catching up nor far behind
	running int // voters that any node reaches
	// together is the largest number of voters that a single node reaches, including itself.
	together int
}

// node is a member of the cluster, or a node that only gossips with the members.
type node struct {
	*exonodev1.Member // from view
	// own is the node's own answer, or nil.
	own *exonodev1.StatusResponse
	// running means that some node reaches it. working means that it is in contact with the leader.
	running, working bool
}

// title returns a name for people.
func (n *node) title() string { return cmp.Or(n.GetName(), n.GetNodeId()) }

func (n *node) votes() bool { return n.GetSuffrage() == exonodev1.Suffrage_SUFFRAGE_VOTER }

// staysBehind reports whether the node has trailed for longer than a burst of load explains.
func (n *node) staysBehind() bool { return n.GetBehind().AsDuration() > 0 }

// find returns the node with an ID. If view lacks it, the node has nothing but the ID.
func (c *cluster) find(id string) *node {
	if i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.GetNodeId() == id }); i >= 0 {
		return c.nodes[i]
	}
	return &node{Member: &exonodev1.Member{NodeId: id}}
}

// member reports whether the node is in the configuration.
func (n *node) member() bool {
	return n.votes() || n.GetSuffrage() == exonodev1.Suffrage_SUFFRAGE_NONVOTER
}

// regular reports whether the node is a member that votes, or soon will.
func (n *node) regular() bool { return n.member() && !n.GetStandby() }

// assemble combines the answers. They may contradict each other: a node that is cut off can briefly
// believe that it leads. So a leader only counts if a quorum of the voters is in contact with it.
func assemble(answers []Answer) *cluster {
	c := &cluster{answers: answers, stores: stores(answers), joiners: joiners(answers)}
	own := make(map[string]*exonodev1.StatusResponse)
	reached := make(map[string]bool) // by any node
	for _, a := range answers {
		if a.Status == nil {
			continue
		}
		own[a.Status.GetNodeId()] = a.Status
		for id := range reach(a.Status) {
			reached[id] = true
		}
	}
	for _, j := range c.joiners {
		if Code(j.GetCode()) == CodeNodeCutOff { // it reaches the members, but they don't reach it
			reached[j.GetNodeId()] = true
		}
	}
	var best standing
	for _, a := range answers {
		if a.Status == nil {
			continue
		}
		s := stand(a.Status, own)
		c.together = max(c.together, s.together)
		if c.view == nil || s.compare(&best) > 0 {
			c.view = a.Status
			best = s
		}
	}
	for _, m := range c.view.GetMembers() {
		id := m.GetNodeId()
		n := &node{Member: m, own: own[id], running: reached[id], working: best.leads && best.with[id]}
		c.nodes = append(c.nodes, n)
		if n.working && id == c.view.GetLeader() {
			c.leader = n
		}
		if !n.votes() {
			continue
		}
		c.voters++
		if n.running {
			c.running++
		}
		if n.working {
			c.working++
			if n.own.GetCatchUp() == nil && !n.staysBehind() {
				c.current++
			}
		}
	}
	slices.SortStableFunc(c.nodes, func(a, b *node) int { return cmp.Compare(a.title(), b.title()) })
	c.builds = c.mismatches()
	return c
}

// reach returns the nodes that answered a node, including the node itself.
func reach(s *exonodev1.StatusResponse) map[string]bool {
	out := map[string]bool{s.GetNodeId(): true}
	for _, m := range s.GetMembers() {
		if m.GetState() != "" {
			out[m.GetNodeId()] = true
		}
	}
	return out
}

// standing describes how well a node can know the cluster.
type standing struct {
	leads       bool            // its leader has a quorum
	with        map[string]bool // the nodes in contact with its leader
	together    int             // the number of voters that it reaches
	epoch, term uint64
	commit      uint64
}

func stand(s *exonodev1.StatusResponse, own map[string]*exonodev1.StatusResponse) standing {
	out := standing{epoch: s.GetHead().GetEpoch(), term: s.GetTerm(), commit: s.GetCommitIndex(), with: make(map[string]bool)}
	if seesLeader(s) {
		// If the caller can't reach the leader, its followers confirm each other.
		for _, o := range own {
			if o.GetLeader() == s.GetLeader() && seesLeader(o) {
				out.with[o.GetNodeId()] = true
				for _, m := range o.GetMembers() {
					// A candidate answers, but has no contact with the leader.
					if m.GetState() == "Follower" || m.GetNodeId() == s.GetLeader() {
						out.with[m.GetNodeId()] = true
					}
				}
			}
		}
	}
	voters := 0
	with := 0
	reached := reach(s)
	for _, m := range s.GetMembers() {
		if m.GetSuffrage() != exonodev1.Suffrage_SUFFRAGE_VOTER {
			continue
		}
		voters++
		if out.with[m.GetNodeId()] {
			with++
		}
		if reached[m.GetNodeId()] {
			out.together++
		}
	}
	out.leads = voters > 0 && with >= quorum(voters)
	return out
}

// seesLeader reports whether a node leads, or reaches the leader that it knows.
func seesLeader(s *exonodev1.StatusResponse) bool {
	const leader = "Leader"
	if s.GetNodeId() == s.GetLeader() {
		return s.GetState() == leader
	}
	return slices.ContainsFunc(s.GetMembers(), func(m *exonodev1.Member) bool {
		return m.GetNodeId() == s.GetLeader() && m.GetState() == leader
	})
}

// compare returns a positive number if a knows the cluster better than b.
func (a *standing) compare(b *standing) int {
	if a.leads != b.leads {
		if a.leads {
			return 1
		}
		return -1
	}
	if c := cmp.Compare(a.epoch, b.epoch); c != 0 {
		return c
	}
	// Without a quorum, the term means nothing: a node that is cut off may increase it.
	if a.leads && a.term != b.term {
		return cmp.Compare(a.term, b.term)
	}
	return cmp.Or(cmp.Compare(a.together, b.together), cmp.Compare(a.commit, b.commit))
}
