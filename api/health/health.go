// Package health evaluates a cluster from the status of its nodes. It finds the problems that an
// operator should know about, and says what to do about each.
//
// [Judge] is a pure function, for the command line, consoles and monitoring. To report another
// problem, add a code to codes.go, and a rule to rules.go.
package health

import (
	"fmt"
	"slices"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/text/plural"
)

// Answer is the result of asking one node for its status, with ask_members set.
type Answer struct {
	// Address is where the node was asked.
	Address string
	// Status is the node's answer. If it is nil, Err is the reason.
	Status *exonodev1.StatusResponse
	Err    string
	// NotReady is set if the node runs, but has refused to answer because it lacks the chain, and so can't check tokens.
	NotReady bool
}

// State is the overall state of a cluster.
type State string

const (
	// Healthy clusters need no attention.
	Healthy State = "healthy"
	// Degraded clusters work, but have a problem to fix before the next failure.
	Degraded State = "degraded"
	// Down clusters accept no events, or have more than one chain.
	Down State = "down"
	// Available clusters accept events. The caller's roles are limited, so it can't tell whether they need attention.
	Available State = "available"
)

// Severity is the effect of a problem on the cluster's state.
type Severity string

const (
	// Failure means that the cluster is down.
	Failure Severity = "failure"
	// Warning means that the cluster is degraded.
	Warning Severity = "warning"
	// Notice doesn't change the state. Use it for situations that may be intended, or that pass
	// without action.
	Notice Severity = "notice"
)

// Problem is a problem that an operator should know about, with its remedy.
type Problem struct {
	Code     Code     `json:"code"`
	Severity Severity `json:"severity"`
	// Node is the name or ID of the affected node. It is empty if the problem concerns the whole
	// cluster.
	Node string `json:"node,omitempty"`
	// Text is a sentence without a full stop; Remedy is one or more whole sentences.
	Text   string `json:"problem"`
	Remedy string `json:"remedy,omitempty"`
}

// Report is the evaluation of a cluster.
type Report struct {
	State State `json:"state"`
	// Summary is one sentence for people.
	Summary string `json:"summary"`
	// Voters is the number of voters, and Working the number of them that work with the leader.
	// Survives is how many more of them can fail before the cluster stops.
	Voters   int `json:"voters"`
	Working  int `json:"voters_working"`
	Survives int `json:"survives_failures"`
	// View is the ID of the node with the best view of the cluster: the leader, or a node in
	// contact with it. It is empty if no node answered.
	View     string    `json:"view,omitempty"`
	Problems []Problem `json:"problems,omitempty"`
	// Items has one entry per cause of the problems, in the order in which to deal with them.
	Items []Item `json:"items,omitempty"`
	// Limited is set if the caller's roles are limited. State is then Available or Down, and Problems is empty.
	Limited bool `json:"limited,omitempty"`
}

// Judge evaluates a cluster from the answers of its nodes, which can be in any order.
//
// If the answers come from several clusters, the state is Down, and the first problem names them all. The rest of the
// report is about the first cluster that [Split] returns.
func Judge(answers []Answer) Report {
	clusters := Split(answers)
	r := judge(clusters[0])
	if len(clusters) == 1 {
		return r
	}
	r.State = Down
	r.Survives = 0
	r.Summary = fmt.Sprintf("The addresses reach %d clusters, which have separate chains.", len(clusters))
	if !r.Limited {
		several := severalClusters(clusters)
		r.Problems = slices.Insert(r.Problems, 0, several)
		r.Items = slices.Insert(r.Items, 0, Item{Problem: several, Count: 1})
	}
	return r
}

// judge evaluates the answers of a single cluster.
func judge(answers []Answer) Report {
	c := assemble(answers)
	r := Report{State: Healthy, Voters: c.voters, Working: c.working, View: c.view.GetNodeId()}
	r.Limited = slices.ContainsFunc(answers, func(a Answer) bool { return a.Status.GetLimited() })
	if r.Limited {
		r.State = Available
	} else {
		for _, rule := range rules {
			r.Problems = append(r.Problems, rule(c)...)
		}
	}
	r.Problems = secondClusterFirst(r.Problems)
	if !r.Limited {
		r.Items = items(c, r.Problems)
	}
	if c.leader != nil {
		r.Survives = max(c.current-quorum(c.voters), 0)
	} else {
		r.State = Down
	}
	for _, p := range r.Problems {
		switch {
		case p.Severity == Failure:
			r.State = Down
		case p.Severity == Warning && r.State == Healthy:
			r.State = Degraded
		}
	}
	if r.State == Down {
		r.Survives = 0
	}
	r.Summary = r.summary(c)
	// Any other notice says that something is going wrong, and must not stand below the word "healthy".
	if r.State == Healthy && len(r.Problems) > len(setupNotices(c))+r.past() {
		r.Summary = "The cluster works, but see the notices below. It stops if a node fails."
		if r.Survives > 0 {
			r.Summary = fmt.Sprintf("The cluster works, but see the notices below. It keeps working if %s.", fail(r.Survives))
		}
	}
	if refused := refusedNow(c); len(refused) > 0 && r.State != Down && !r.Limited {
		r.Summary += fmt.Sprintf(" It is refusing events from %s.", list(refused, mostNamed))
	}
	return r
}

// past counts the problems that are over.
func (r *Report) past() (count int) {
	for _, item := range r.Items {
		if item.Past {
			count += item.Count
		}
	}
	return count
}

// setupNotices returns the problems that describe how the cluster was set up, or how the caller reaches it.
func setupNotices(c *cluster) []Problem {
	return slices.Concat(small(c), open(c), hosts(c), unreachable(c), backupSetup(c))
}

func (r *Report) summary(c *cluster) string {
	switch {
	case r.State == Available:
		return "The cluster is available. Your roles are limited, so its health isn't shown."
	case r.State == Healthy && r.Survives == 0:
		return "The cluster is healthy, but it stops if a node fails."
	case r.State == Healthy:
		return fmt.Sprintf("The cluster is healthy. It keeps working if %s.", fail(r.Survives))
	case r.State == Degraded && c.hasSecondCluster():
		return "The ledger has split: this cluster takes writes, but a second one has another chain. Stop one of the two."
	case r.State == Degraded && slices.ContainsFunc(c.nodes, func(n *node) bool { return n.member() && c.atRisk(n.GetNodeId()) }):
		return "The cluster works but needs attention: its archive disagrees with the chain, so losing a node's disk could lose entries."
	case r.State == Degraded && c.blockingLoss() != nil:
		return "The cluster works but needs attention: entries are lost, so no node can join it."
	case r.State == Degraded && !slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Severity == Warning && p.Code != CodeRunningOut }):
		return "The cluster works but needs attention: tokens or certificates that it can't do without are running out."
	case r.State == Degraded && r.Survives == 0:
		return "The cluster works but needs attention: it stops if another node fails."
	case r.State == Degraded:
		return fmt.Sprintf("The cluster works but needs attention. It keeps working if %s.", fail(r.Survives))
	case len(forks(c)) > 0:
		return "The chain has forked: a node has entries that contradict a final checkpoint, or its leader's."
	case c.tooManyReverted():
		return "The cluster is down: too many of its disks have gone back in time."
	case c.view == nil:
		return "The cluster's state is unknown: no node answered."
	case c.voters == 0:
		return "The cluster is down: it has not formed yet."
	case c.leader != nil:
		return "The cluster is down: see the problems below."
	case c.splitByBuilds():
		return "The cluster is down: too few of its voters run a compatible build."
	case c.running < quorum(c.voters):
		return fmt.Sprintf("The cluster is down: %d of its %s can be reached, and it needs %d.", c.running, plural.Of(c.voters, "voter"), quorum(c.voters))
	case c.together < quorum(c.voters):
		return "The cluster is down: too few of its voters reach each other."
	}
	return "The cluster is down: it has no leader at the moment."
}

func fail(nodes int) string {
	if nodes == 1 {
		return "a node fails"
	}
	return fmt.Sprintf("%d nodes fail", nodes)
}

func quorum(voters int) int { return voters/2 + 1 }
