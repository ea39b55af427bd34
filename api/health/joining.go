package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/health/lastcopy"
)

// joiners returns the nodes that say why they wait. A node's own answer is newer than what it has told the members.
func joiners(answers []Answer) (out []*exonodev1.Joiner) {
	answered := make(map[string]bool)
	for _, a := range answers {
		answered[a.Status.GetNodeId()] = true
	}
	listed := make(map[string]bool)
	for _, a := range answers {
		for _, j := range a.Status.GetJoiners() {
			id := j.GetNodeId()
			outdated := answered[id] && id != a.Status.GetNodeId()
			if !outdated && !listed[id] {
				listed[id] = true
				out = append(out, j)
			}
		}
	}
	return out
}

// joiner returns why the node with an ID waits, or nil.
func (c *cluster) joiner(id string) *exonodev1.Joiner {
	for _, j := range c.joiners {
		if j.GetNodeId() == id {
			return j
		}
	}
	return nil
}

// joinerNamed returns a new node that has a member's name, or nil.
func (c *cluster) joinerNamed(n *node) *exonodev1.Joiner {
	for _, j := range c.joiners {
		if j.GetName() == n.GetName() && !c.find(j.GetNodeId()).member() {
			return j
		}
	}
	return nil
}

func (c *cluster) fetchFails(id string) bool { return Code(c.joiner(id).GetCode()) == CodeFetchFailing }

// seed returns a peer address at which a new node can ask to join.
func (c *cluster) seed() string {
	for _, n := range c.nodes {
		if n.member() && n.running && n.GetPeerAddr() != "" {
			return n.GetPeerAddr()
		}
	}
	return "HOST:7480"
}

// joining reports why nodes haven't finished joining, and members that fail to fetch entries.
func joining(c *cluster) (out []Problem) {
	if c.voters == 0 {
		return nil // unformed reports them
	}
	for _, j := range c.joiners {
		id := j.GetNodeId()
		if c.incompatible(id) {
			continue
		}
		failsDespiteLeader := c.fetchFails(id) && c.leader != nil
		if !c.find(id).member() || failsDespiteLeader {
			out = append(out, c.joinProblem(j))
		}
	}
	return append(out, c.silentJoiners()...)
}

// joinProblem turns a node's report into a problem.
func (c *cluster) joinProblem(j *exonodev1.Joiner) Problem {
	name := cmp.Or(j.GetName(), j.GetNodeId())
	p := Problem{Code: Code(j.GetCode()), Severity: Notice, Node: name}
	p.Text = fmt.Sprintf("%s at %s can't join yet: %s", name, j.GetApiAddr(), j.GetDetail())
	if p.Code == CodeFetchFailing && c.leader == nil { // members supply nothing to a new node without a quorum
		p.Code = CodeJoinNotAdmitted
	}
	switch p.Code {
	case CodeJoining:
		p.Text = fmt.Sprintf("%s at %s is joining: %s", name, j.GetApiAddr(), j.GetDetail())
		p.Remedy = "Wait: it becomes a member once it has fetched the chain."
	case CodeJoinUnreachable, CodeNotFormed: // it has found no member, but at most other new nodes
		p.Code = CodeJoinUnreachable
		p.Remedy = c.checkSeedsRemedy()
	case CodeFormUnconfirmed: // this cluster exists, so the node's advice doesn't apply
		p.Code = CodeJoinUnreachable
		p.Text = fmt.Sprintf("%s at %s can't join yet: it has found no member", name, j.GetApiAddr())
		p.Remedy = c.checkSeedsRemedy()
	case CodeJoinRefused:
		p.Remedy = "Stop it, copy the cluster file from a member, and start it again with the members' build. " +
			fmt.Sprintf("To check the file first, run `exonode cluster join --seeds %s` on its machine.", c.seed())
	case CodeJoinApproval:
		p.Remedy = fmt.Sprintf("If you expect this node, ask an approver to admit it (`exonode request approve %d`).", j.GetRequest())
	case CodeFetchFailing:
		p.Severity = Warning
		p.Text = fmt.Sprintf("%s at %s can't fetch the chain: %s", name, j.GetApiAddr(), j.GetDetail())
		p.Remedy = "Check that it reaches the members' peer addresses, that its disk has room, and that the members can read their files and the archive. It retries by itself."
	default:
		p.Code = CodeJoinNotAdmitted
		p.Remedy = "The members admit a node only while they have a leader, and if the policy allows it. Solve the cluster's other problems. The node retries by itself."
	}
	p.Remedy = c.unlessJoinFails(p.Remedy)
	return p
}

func (c *cluster) checkSeedsRemedy() string {
	return fmt.Sprintf("Check its --seeds, its cluster file and the firewalls: run `exonode cluster join --seeds %s` on its machine. Then start it with those seeds.", c.seed())
}

// silentJoiners reports the nodes that refuse to answer until they have joined, and whose reports no member has.
func (c *cluster) silentJoiners() (out []Problem) {
	asked := make(map[string]bool)
	for _, a := range c.answers {
		asked[a.Address] = true
	}
	// The caller may know a node by another address than the one that it announces.
	unmatched := 0
	for _, j := range c.joiners {
		if !asked[j.GetApiAddr()] {
			unmatched++
		}
	}
	for _, a := range c.answers {
		reported := slices.ContainsFunc(c.joiners, func(j *exonodev1.Joiner) bool { return j.GetApiAddr() == a.Address })
		admitted := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.working && n.GetApiAddr() == a.Address })
		if !a.NotReady || reported || admitted {
			continue
		}
		if unmatched > 0 {
			unmatched--
			continue
		}
		text := fmt.Sprintf("the node at %s hasn't joined, and no member has heard why: %s", a.Address, a.Err)
		remedy := "If it has just started, wait a few seconds. Otherwise, its log has the reason. " + c.checkSeedsRemedy()
		out = append(out, Problem{CodeJoinUnreachable, Notice, "", text, c.unlessJoinFails(remedy)})
	}
	return out
}

// blockingLoss returns the recorded loss because of which no node can join, or nil.
func (c *cluster) blockingLoss() (loss *exonodev1.BlockingLoss) {
	for _, a := range c.answers {
		if l := a.Status.GetBlockingLoss(); l.GetReadableFrom() > loss.GetReadableFrom() {
			loss = l
		}
	}
	return loss
}

// joinImpossible reports a recorded loss of data that new nodes need.
func joinImpossible(c *cluster) []Problem {
	loss := c.blockingLoss()
	if loss == nil {
		return nil
	}
	return []Problem{{
		CodeJoinImpossible, Warning, "",
		"no node can join, and no backup can be made, since the cluster has lost " + loss.GetDescription(),
		"A failed node can't be replaced, so keep all data directories, and move to a new cluster. Create it (`exonode init`), start it with its own archive, and send your applications there. " +
			fmt.Sprintf("Then save this cluster's remaining entries (`exonode export --from %d --out FILE`) and its trust file (`exonode trust export --out TRUST`). ", loss.GetReadableFrom()) +
			"Last, restart one old node with --public-log, and anchor this chain in the new cluster (`exonode anchor OLD_URL --trust TRUST --once --addr NEW_ADDR`).",
	}}
}

// joinObstacle returns a clause that says why no new node can become a voter for now, or "". Each obstacle is also
// a warning.
func (c *cluster) joinObstacle() string {
	switch {
	case slices.ContainsFunc(c.faults(), func(f fault) bool { return f.holders == "" && !f.erased }):
		return "the archive lacks entries that no node has"
	case c.everyMember(needsUnavailableArchive):
		return "the archive is unavailable, and has the only copy of some entries"
	case c.everyMember(func(s *api.StorageStatus) bool { return s.Unrepaired > 0 }):
		return "every node that answers has damaged entries"
	case c.finalityStalled():
		return "nothing becomes final"
	}
	return ""
}

// everyMember reports whether some members have reported their storage, and a test holds for all of those.
func (c *cluster) everyMember(test func(*api.StorageStatus) bool) bool {
	found := false
	for _, s := range c.stores {
		if !c.find(s.id).member() {
			continue
		}
		if !test(api.StorageFromProto(s.StorageStatus)) {
			return false
		}
		found = true
	}
	return found
}

// needsUnavailableArchive reports whether a node has evicted entries, and can't reach the archive.
func needsUnavailableArchive(s *api.StorageStatus) bool {
	isOutage := func(p api.ArchiveProblem) bool { return p.Kind == api.ArchiveUnavailable }
	unavailable := slices.ContainsFunc(lastcopy.ArchiveOf(s).Problems, isOutage)
	return unavailable && s.Usage.Archived.Entries > 0
}

// finalityStalled reports whether the leader warns that nothing becomes final.
func (c *cluster) finalityStalled() bool {
	return slices.ContainsFunc(warnings(c), func(p Problem) bool { return p.Code == CodeFinalityStalled })
}

// unlessJoinFails returns a remedy that relies on a node joining, or else says why that remedy wouldn't work.
func (c *cluster) unlessJoinFails(remedy string) string {
	if c.blockingLoss() != nil {
		return "No node can join this cluster, since entries are lost. Move to a new cluster, as described above."
	}
	if obstacle := c.joinObstacle(); obstacle != "" {
		return fmt.Sprintf("No new node can become a voter while %s. Solve that first.", obstacle)
	}
	return remedy
}
