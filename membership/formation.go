package membership

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/standby"
)

// FormationInput is everything that a forming node bases its decision on.
type FormationInput struct {
	Now     time.Time
	Self    Member
	Genesis chain.Hash
	// Expect is the number of servers in the first configuration. If at least twice as many
	// nodes look for each other while the network is partitioned, two clusters can form.
	Expect int
	// Doubt is why this node may form no cluster until an operator confirms that, or "". It may still join one.
	Doubt string
	// Promise is the proposal that this node has durably promised to follow, or nil.
	Promise *Proposal
	// Hellos are the authenticated answers of peers.
	Hellos []HeardHello
	// Fresh is the maximum age of a hello. Older ones don't count.
	Fresh time.Duration
}

// HeardHello is a hello that a peer answered with.
type HeardHello struct {
	Hello
	// Addr is the address that answered.
	Addr string
	At   time.Time
}

// Step is what a forming node does next.
type Step string

// The steps.
const (
	// StepWait: ask again later.
	StepWait Step = "wait"
	// StepConfirm: wait for an operator to confirm a new cluster, and keep looking for an existing one.
	StepConfirm Step = "confirm"
	// StepStart: other nodes have started a configuration that includes this node. Start raft,
	// and wait for the leader.
	StepStart Step = "start"
	// StepJoin: a cluster exists without this node. Join it.
	StepJoin Step = "join"
	// StepPropose: promise to form a cluster of Members, unless Promise already does, and ask
	// the nodes at Ask to promise the same.
	StepPropose Step = "propose"
	// StepWithdraw: withdraw this node's own proposal. Release its own promise first.
	StepWithdraw Step = "withdraw"
	// StepVoid: drop the promise, since its proposer is in another configuration by now.
	StepVoid Step = "void"
	// StepBootstrap: all members have promised. Members is the first configuration.
	StepBootstrap Step = "bootstrap"
)

// FormationDecision is the next step and why.
type FormationDecision struct {
	Step Step `json:"step"`
	// Reason explains the step to operators.
	Reason string `json:"reason"`
	// Members is the configuration to propose, bootstrap or start with.
	Members []Member `json:"members,omitempty"`
	// Addrs are the addresses of members through which to join.
	Addrs []string `json:"addrs,omitempty"`
	// Ask lists the addresses of members that haven't promised yet.
	Ask []string `json:"ask,omitempty"`
	// Release lists promises that peers hold for earlier proposals of this node. Withdraw them
	// whatever the step is.
	Release []Orphan `json:"release,omitempty"`
}

// Orphan is a promise to a proposal that the proposer has given up.
type Orphan struct {
	Addr   string     `json:"addr"`
	Digest chain.Hash `json:"digest"`
}

// DecideFormation makes all decisions of the formation protocol. It is a pure function.
//
// Two configurations are never bootstrapped if fewer than twice Expect nodes take part:
//   - Any two sets of Expect nodes share a node, and a node holds only one promise at a time.
//   - Only the proposer releases promises to its proposal, and only with the server ID that it
//     had when it proposed. It durably releases its own promise before any other.
//   - It bootstraps only while all members, including itself, hold promises to the same attempt.
func DecideFormation(in FormationInput) FormationDecision {
	peers := freshHellos(in)
	d := decideStep(in, peers)
	for _, h := range peers {
		if h.State == Forming && h.Promise != nil && h.Promise.Proposer == in.Self.ServerID &&
			(in.Promise == nil || in.Promise.Digest() != h.Promise.Digest) {
			d.Release = append(d.Release, Orphan{Addr: h.Addr, Digest: h.Promise.Digest})
		}
	}
	return d
}

func decideStep(in FormationInput, peers []HeardHello) FormationDecision {
	if d, ok := decideExisting(in, peers); ok {
		return d
	}
	candidates, notes := formingPeers(in, peers)
	if in.Doubt != "" {
		found := fmt.Sprintf("%d of %d nodes found", len(candidates), in.Expect)
		return because(StepConfirm, "%s", strings.Join(append([]string{in.Doubt, found}, notes...), "; "))
	}
	if in.Promise == nil {
		return decideUnbound(in, candidates, notes)
	}
	if in.Promise.Proposer().ServerID != in.Self.ServerID {
		return because(StepWait, "promised to %s; waiting for it to start the cluster or to withdraw", in.Promise.Proposer().NodeID)
	}
	return decideProposer(in, peers, candidates)
}

// decideExisting handles the case that some peers are already in a cluster.
func decideExisting(in FormationInput, peers []HeardHello) (FormationDecision, bool) {
	var member *HeardHello
	var addrs []string
	void := false
	for _, h := range peers {
		if h.State != InRaft {
			continue
		}
		if hasServer(h.Members, in.Self.ServerID) {
			return FormationDecision{
				Step:    StepStart,
				Reason:  fmt.Sprintf("%s started a cluster with this node", h.Self.NodeID),
				Members: slices.Clone(h.Members),
				Addrs:   []string{h.Addr},
			}, true
		}
		member = &h
		addrs = append(addrs, h.Addr)
		// The proposer is in a configuration without this node. Either it promised another
		// proposal or joined a cluster, and gave up this attempt first. Or this attempt
		// succeeded, and this node has been removed since.
		void = void || in.Promise != nil && hasServer(h.Members, in.Promise.Proposer().ServerID)
	}
	switch {
	case member == nil:
		return FormationDecision{}, false
	case in.Promise == nil:
		return FormationDecision{
			Step:   StepJoin,
			Reason: joinReason(peers, member),
			Addrs:  addrs,
		}, true
	case in.Promise.Proposer().ServerID == in.Self.ServerID:
		return because(StepWithdraw, "%s is already in a cluster", member.Self.NodeID), true
	case void:
		return because(StepVoid, "%s, which this node promised to join, is in a cluster without this node", in.Promise.Proposer().NodeID), true
	default:
		return because(StepWait, "promised to %s, but %s is in a cluster without this node; waiting for %[1]s to withdraw",
			in.Promise.Proposer().NodeID, member.Self.NodeID), true
	}
}

// joinReason says why a node joins the cluster of a member, instead of forming one.
func joinReason(peers []HeardHello, member *HeardHello) string {
	mayVote := func(h HeardHello) bool { return h.State == InRaft && !standby.Marked(h.Self.ServerID) }
	reason := member.Self.NodeID + " is already in a cluster"
	if slices.ContainsFunc(peers, mayVote) {
		return reason
	}
	return reason + ", which it joined as a standby; if that cluster's voters have lost their disks, let it take over: see docs/run/lose-a-site.md"
}

// decideUnbound decides for a node that holds no promise. candidates are sorted and
// include this node.
func decideUnbound(in FormationInput, candidates []HeardHello, notes []string) FormationDecision {
	if len(candidates) < in.Expect {
		reason := fmt.Sprintf("%d of %d nodes found", len(candidates), in.Expect)
		return because(StepWait, "%s", strings.Join(append([]string{reason}, notes...), "; "))
	}
	first := candidates[:in.Expect]
	if first[0].Self.ServerID == in.Self.ServerID {
		return FormationDecision{
			Step:    StepPropose,
			Reason:  "this node has the lowest id of the nodes found",
			Members: membersOf(first),
			Ask:     addrsOf(first[1:]),
		}
	}
	return because(StepWait, "waiting for %s, which has the lowest id, to propose", first[0].Self.NodeID)
}

// decideProposer decides for a node that holds a promise to its own proposal.
func decideProposer(in FormationInput, peers, candidates []HeardHello) FormationDecision {
	digest := in.Promise.Digest()
	var missing, gone, askAddrs []string
	for _, m := range in.Promise.Members {
		if m.ServerID == in.Self.ServerID {
			continue
		}
		i := slices.IndexFunc(peers, func(h HeardHello) bool { return h.Self.ServerID == m.ServerID })
		if i < 0 {
			missing = append(missing, m.NodeID)
			gone = append(gone, m.NodeID)
			continue
		}
		if p := peers[i].Promise; p == nil || p.Digest != digest {
			missing = append(missing, m.NodeID)
			askAddrs = append(askAddrs, peers[i].Addr)
		}
	}
	if len(missing) == 0 {
		return FormationDecision{
			Step:    StepBootstrap,
			Reason:  "all members have promised to form the cluster",
			Members: in.Promise.Members,
		}
	}
	if lowest := candidates[0].Self; lowest.ServerID < in.Self.ServerID {
		return because(StepWithdraw, "%s has a lower id", lowest.NodeID)
	}
	if len(in.Promise.Members) != in.Expect {
		return because(StepWithdraw, "this node now expects %d nodes, not %d", in.Expect, len(in.Promise.Members))
	}
	if len(gone) > 0 && len(candidates) >= in.Expect {
		return because(StepWithdraw, "%s does not respond, but enough other nodes do", strings.Join(gone, ", "))
	}
	return FormationDecision{
		Step:    StepPropose,
		Reason:  fmt.Sprintf("waiting for %s to promise", strings.Join(missing, ", ")),
		Members: in.Promise.Members,
		Ask:     askAddrs,
	}
}

// freshHellos returns the newest fresh hello of each node with the same genesis,
// sorted by server ID.
func freshHellos(in FormationInput) []HeardHello {
	newest := make(map[string]HeardHello)
	for _, h := range in.Hellos {
		if h.Genesis != in.Genesis || h.Self.NodeID == in.Self.NodeID || in.Now.Sub(h.At) > in.Fresh {
			continue
		}
		if have, ok := newest[h.Self.NodeID]; !ok || h.At.After(have.At) {
			newest[h.Self.NodeID] = h
		}
	}
	return slices.SortedFunc(maps.Values(newest), byServerID)
}

func byServerID(a, b HeardHello) int { return strings.Compare(a.Self.ServerID, b.Self.ServerID) }

// formingPeers returns the nodes that could be in a first configuration, including this one,
// sorted by server ID. notes say why other nodes could not.
func formingPeers(in FormationInput, peers []HeardHello) (candidates []HeardHello, notes []string) {
	candidates = append(candidates, HeardHello{Hello: Hello{Self: in.Self}})
	for _, h := range peers {
		switch {
		case h.State != Forming:
		case standby.Marked(h.Self.ServerID):
			notes = append(notes, h.Self.NodeID+" is a standby, which doesn't count")
		case h.Expect != in.Expect:
			notes = append(notes, fmt.Sprintf("%s expects %d nodes, this node %d: set the same --bootstrap-expect on all nodes", h.Self.NodeID, h.Expect, in.Expect))
		case boundElsewhere(in, peers, h):
			notes = append(notes, fmt.Sprintf("%s has promised to join a node that does not respond; if that node is permanently lost, run `exonode reset` on %[1]s", h.Self.NodeID))
		default:
			candidates = append(candidates, h)
		}
	}
	slices.SortFunc(candidates, byServerID)
	return candidates, notes
}

// boundElsewhere reports whether a peer has promised to a node that doesn't respond, and so
// can't release the promise.
func boundElsewhere(in FormationInput, peers []HeardHello, h HeardHello) bool {
	if h.Promise == nil || h.Promise.Proposer == in.Self.ServerID || h.Promise.Proposer == h.Self.ServerID {
		return false
	}
	return !slices.ContainsFunc(peers, func(o HeardHello) bool { return o.Self.ServerID == h.Promise.Proposer })
}

func membersOf(hs []HeardHello) []Member {
	out := make([]Member, len(hs))
	for i, h := range hs {
		out[i] = h.Self
		if out[i].PeerAddr == "" {
			out[i].PeerAddr = h.Addr
		}
	}
	return out
}

func addrsOf(hs []HeardHello) []string {
	out := make([]string, len(hs))
	for i, h := range hs {
		out[i] = h.Addr
	}
	return out
}

// because returns a decision that needs only a reason.
func because(step Step, format string, args ...any) FormationDecision {
	return FormationDecision{Step: step, Reason: fmt.Sprintf(format, args...)}
}
