package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/standby"
)

// Kinds of the entries that record changes.
const (
	KindPeerAdd    = "cluster.peer.add"
	KindPeerRemove = "cluster.peer.remove"
	KindPeerState  = "cluster.peer.state"
	KindPromote    = "cluster.promote"
	KindDemote     = "cluster.demote"
	KindTransfer   = "cluster.transfer"
)

// PlanInput is everything that the leader bases a plan on. The slices may be in any order.
type PlanInput struct {
	Now time.Time `json:"now"`
	// Self is this node's server ID.
	Self string `json:"self"`
	// LeaderSince is when this node became leader, or zero if it isn't the leader.
	LeaderSince time.Time `json:"leader_since"`
	// GossipSince is when this node began to listen to gossip.
	GossipSince time.Time `json:"gossip_since"`
	// Servers is the latest raft configuration.
	Servers []Server       `json:"servers"`
	Gossip  []GossipMember `json:"gossip"`
	// Removed lists the node IDs that are locked out, according to the chain: the nodes were
	// removed, or have left.
	Removed []string `json:"removed"`
	// Confirming lists the node IDs of the voters in the newest recorded checkpoint, if there
	// is one. The next checkpoint needs signatures from more than half of them.
	Confirming []string `json:"confirming,omitempty"`
	// Keyed lists the IDs of the nodes whose cosigning keys are recorded in the chain.
	Keyed []string `json:"keyed,omitempty"`
	// Stuck is set if a problem keeps the next checkpoint from becoming final.
	Stuck bool `json:"stuck,omitempty"`
	// Goal is the number of entries that a voter needs to count as caught up: the chain's size when the removal in
	// question was requested or recorded.
	Goal uint64 `json:"goal,omitempty"`
	// Noted is the newest cluster.peer.state of each node in the chain. Nodes
	// without one are alive.
	Noted map[string]PeerState `json:"noted"`
	// Full holds, for each node that was recorded as failed, the number of voters at that time,
	// including the node itself.
	Full map[string]int `json:"full,omitempty"`
	// Joins are the nodes that have asked to join.
	Joins []Member `json:"joins"`
	// Promotions has the node IDs of the standbys that an operator wants to vote.
	Promotions []string `json:"promotions,omitempty"`
	Policy     Policy   `json:"policy"`
}

// find returns the first configured server that matches.
func (in PlanInput) find(match func(Server) bool) (Server, bool) {
	if i := slices.IndexFunc(in.Servers, match); i >= 0 {
		return in.Servers[i], true
	}
	return Server{}, false
}

// Server is a server of the raft configuration.
type Server struct {
	ServerID string `json:"server_id"`
	NodeID   string `json:"node_id"`
	Voter    bool   `json:"voter"`
	// Contact is how long ago raft heard from the server. It is negative if raft hasn't heard
	// from it since this node became leader.
	Contact time.Duration `json:"contact"`
	// Entries is the size of the server's chain, or 0 if it didn't answer when it was last asked.
	Entries uint64 `json:"entries,omitempty"`
	// Name is the name that the node gave itself, and PeerAddr its last known
	// address; "" if unknown.
	Name     string `json:"name,omitempty"`
	PeerAddr string `json:"peer_addr,omitempty"`
	// Joined is the sequence of the entry that admitted the node, or 0 for the first configuration.
	Joined uint64 `json:"joined,omitempty"`
}

func (s Server) standby() bool { return standby.Is(s.ServerID, s.Voter) }

// PeerState is a server's condition.
type PeerState string

// The states.
const (
	PeerAlive PeerState = "alive"
	// PeerFailed: gossip and raft have both been silent for the period that Policy sets.
	PeerFailed PeerState = "failed"
	// peerDoubtful is never recorded: the server is silent, but not for long enough to count as
	// failed. The last recorded state still applies.
	peerDoubtful PeerState = "doubtful"
	// PeerReplaced: the node came back with an empty disk, and this server is its
	// older incarnation.
	PeerReplaced PeerState = "replaced"
)

// Do is what an action does.
type Do string

// The actions.
const (
	DoAdd      Do = "add_nonvoter"
	DoPromote  Do = "promote"
	DoDemote   Do = "demote"
	DoRemove   Do = "remove"
	DoTransfer Do = "transfer" // leadership, to this server
	DoNote     Do = "note"     // only record it in the chain
	DoWait     Do = "wait"     // not yet, but probably soon: callers keep waiting
	DoHold     Do = "hold"     // not yet: the reason may go away
	DoRefuse   Do = "refuse"   // never: reject the request
)

// Action is one step of a plan.
type Action struct {
	Do       Do     `json:"do"`
	NodeID   string `json:"node_id"`
	ServerID string `json:"server_id,omitempty"`
	// Record is the kind of the entry to commit first. It is "" if none is needed, or if it
	// was committed before.
	Record string `json:"witness,omitempty"`
	// From and To are the states for KindPeerState.
	From PeerState `json:"from,omitempty"`
	To   PeerState `json:"to,omitempty"`
	// Reason explains the action to operators.
	Reason string `json:"reason"`
}

// Plan returns what the leader should do now. First come the states to record, and then at most
// one change of the configuration, since each change affects the next decision. Requests that
// can't be met now are held, and those that never can are refused, with the reason. If this
// node isn't the leader, the plan is empty.
func Plan(in PlanInput) []Action {
	if in.LeaderSince.IsZero() {
		return nil
	}
	in.Servers = slices.SortedFunc(slices.Values(in.Servers), func(a, b Server) int { return cmp.Compare(a.ServerID, b.ServerID) })
	in.Joins = slices.SortedFunc(slices.Values(in.Joins), func(a, b Member) int { return cmp.Compare(a.NodeID, b.NodeID) })
	p := planner{in: in}
	p.note()
	// Removals that are already committed come before new requests.
	p.lockedOut()
	p.joins()
	p.promotions()
	return p.actions
}

type planner struct {
	in      PlanInput
	actions []Action
	changed bool
}

// change adds a change of configuration or leadership. A plan has only one, so it
// ignores later ones.
func (p *planner) change(a Action) {
	if !p.changed {
		p.actions = append(p.actions, a)
		p.changed = true
	}
}

func (p *planner) say(a Action) { p.actions = append(p.actions, a) }

func (p *planner) note() {
	for _, s := range p.in.Servers {
		if s.ServerID == p.in.Self {
			continue
		}
		from := cmp.Or(p.in.Noted[s.NodeID], PeerAlive)
		state, why := assess(p.in, s)
		if state == from || state == peerDoubtful {
			continue
		}
		p.say(Action{
			Do: DoNote, NodeID: s.NodeID, ServerID: s.ServerID,
			Record: KindPeerState, From: from, To: state, Reason: why,
		})
	}
}

// lockedOut removes servers whose removal is committed, by this leader or an earlier one.
//
// A voter stays until a final checkpoint confirms the remaining voters: its signature may be
// needed, and removed nodes aren't asked. Without it, raft could also keep a quorum while too
// few voters are left to confirm the change. This usually takes a second. If checkpoints have
// stalled, a dead voter is removed at once. It can't sign anyway, and keeping it means that
// raft tolerates one failure fewer.
func (p *planner) lockedOut() {
	for _, s := range p.in.Servers {
		if !slices.Contains(p.in.Removed, s.NodeID) {
			continue
		}
		if s.Voter && slices.Contains(p.in.Confirming, s.NodeID) && !(p.in.Stuck && stateOf(p.in, s) == PeerFailed) {
			continue
		}
		p.remove(s, Action{
			Do: DoRemove, NodeID: s.NodeID, ServerID: s.ServerID,
			Reason: "its removal is recorded in the chain",
		})
	}
}

// remove plans a removal if mayRemove allows it. If the server is the leader, it transfers
// leadership first.
func (p *planner) remove(s Server, a Action) {
	if do, why := mayRemove(p.in, s); do != DoRemove {
		p.say(Action{Do: do, NodeID: s.NodeID, ServerID: s.ServerID, Reason: why})
		return
	}
	if s.ServerID != p.in.Self {
		p.change(a)
		return
	}
	to := p.successor(s)
	p.change(Action{
		Do: DoTransfer, NodeID: to.NodeID, ServerID: to.ServerID, Record: KindTransfer,
		Reason: "the leader is being removed",
	})
}

// successor returns the voter to which a leader hands over: of those that raft is in contact with, the one with the
// most entries. There is one, since mayRemove has checked.
func (p *planner) successor(leader Server) Server {
	_, heard := otherVoters(p.in, leader, nil)
	return slices.MinFunc(heard, func(a, b Server) int {
		return cmp.Or(cmp.Compare(b.Entries, a.Entries), cmp.Compare(silence(p.in, a), silence(p.in, b)))
	})
}

func (p *planner) joins() {
	for _, j := range p.in.Joins {
		switch old, ok := p.in.find(func(s Server) bool { return s.NodeID == j.NodeID }); {
		case slices.Contains(p.in.Removed, j.NodeID):
			p.say(Action{Do: DoRefuse, NodeID: j.NodeID, ServerID: j.ServerID, Reason: "the node was removed"})
		case ok && old.ServerID == j.ServerID: // it is already a member
		case ok:
			// Raft allows one server per address, and the votes of the old server and the new
			// one must not both count.
			p.remove(old, Action{
				Do: DoRemove, NodeID: old.NodeID, ServerID: old.ServerID,
				Record: KindPeerState, From: cmp.Or(p.in.Noted[old.NodeID], PeerAlive), To: PeerReplaced,
				Reason: "the node came back with an empty disk",
			})
		default:
			p.change(Action{
				Do: DoAdd, NodeID: j.NodeID, ServerID: j.ServerID,
				Record: KindPeerAdd, Reason: "the node asked to join",
			})
		}
	}
}

// promotions makes standbys voters on request. A request waits while MayPromote forbids it.
func (p *planner) promotions() {
	for _, s := range p.in.Servers {
		wanted := slices.Contains(p.in.Promotions, s.NodeID) && !slices.Contains(p.in.Removed, s.NodeID)
		if wanted && s.standby() && inContact(p.in, s) && MayPromote(p.in, s.ServerID) {
			p.change(Action{Do: DoPromote, NodeID: s.NodeID, ServerID: s.ServerID, Record: KindPromote, Reason: "an operator asked for it"})
		}
	}
}

// silence returns how long raft hasn't heard from a server.
func silence(in PlanInput, s Server) time.Duration {
	switch {
	case s.ServerID == in.Self:
		return 0
	case s.Contact < 0:
		return in.Now.Sub(in.LeaderSince)
	default:
		return s.Contact
	}
}

// stateOf returns the state that assess determines, without the reason.
func stateOf(in PlanInput, s Server) PeerState {
	state, _ := assess(in, s)
	return state
}

// assess determines the state of a server from gossip and raft together. Neither is
// enough by itself.
func assess(in PlanInput, s Server) (PeerState, string) {
	quiet := silence(in, s)
	said := "unknown"
	since := in.GossipSince
	for _, g := range in.Gossip {
		if g.NodeID == s.NodeID {
			said = string(g.State)
			since = g.Since
		}
	}
	gossips := said == string(GossipAlive)
	// A new leader considers a dead server alive until its first heartbeat fails.
	unproven := in.Noted[s.NodeID] == PeerFailed && in.Now.Sub(in.LeaderSince) < in.Policy.FailedAfter
	patience := in.Policy.FailedAfter
	if _, ok := successor(in, s, false); ok {
		patience = in.Policy.ReplacedAfter
	}
	gone := in.Now.Sub(since)
	switch {
	case quiet <= in.Policy.LastContact && (gossips || !unproven):
		return PeerAlive, "in contact with raft"
	case gossips && quiet >= in.Policy.FailedAfter:
		return PeerAlive, "in contact by gossip"
	case gossips || quiet < patience || gone < patience:
		return peerDoubtful, "silent, but not long enough to be considered failed"
	default:
		return PeerFailed, fmt.Sprintf("gossip: %s for %s, raft: silent for %s", said, gone.Round(time.Second), quiet.Round(time.Second))
	}
}

// successor returns the node that replaces a silent server, as when a machine lost its disk and
// came back with a new identity. The successor joined later, has the same name or address, and
// is a voter only if votes is set. If several live servers have the same name or address, there
// is no successor: these don't identify a machine then.
//
// Only a standby succeeds a standby, and needn't vote for that. It succeeds another server only once an operator
// wants it to vote.
func successor(in PlanInput, s Server, votes bool) (next Server, ok bool) {
	same := func(a, b string) bool { return a != "" && a == b }
	for _, o := range in.Servers {
		if o.ServerID == s.ServerID || silence(in, o) > in.Policy.LastContact || !same(o.Name, s.Name) && !same(o.PeerAddr, s.PeerAddr) {
			continue
		}
		wantedAsVoter := o.standby() && slices.Contains(in.Promotions, o.NodeID)
		if o.standby() != s.standby() && !wantedAsVoter {
			continue
		}
		if ok {
			return Server{}, false
		}
		next = o
		ok = true
	}
	hasRole := next.Voter == votes || next.standby() && s.standby()
	return next, ok && next.Joined > s.Joined && hasRole
}

// confirmable reports whether a change of the voters would be confirmed at once: checkpoints become
// final, and no earlier change is still unconfirmed. If changes piled up, raft could have a
// quorum without the voters that must confirm them. If these were then lost, no checkpoint
// could ever become final again.
func confirmable(in PlanInput) bool {
	if len(in.Confirming) == 0 {
		return true // there are no voters yet that must confirm a change
	}
	return !in.Stuck && !slices.ContainsFunc(in.Servers, func(s Server) bool { return s.Voter && !slices.Contains(in.Confirming, s.NodeID) })
}

// MayPromote reports whether a stable non-voter may become a voter. It must be able to sign at
// once, and no voter may be in doubt: the non-voter may be there to replace that voter. If it
// were promoted first, there would be one more voter at the time of the failure, and so one
// more healthy voter would be needed before the failed one is removed. For the same reason,
// a voter's failure must be recorded first.
func MayPromote(in PlanInput, serverID string) bool {
	s, ok := in.find(func(s Server) bool { return s.ServerID == serverID })
	if !ok || !confirmable(in) {
		return false
	}
	lacksKeys := len(in.Confirming) > 0 && !slices.Contains(in.Keyed, s.NodeID)
	if lacksKeys {
		return false
	}
	return !slices.ContainsFunc(in.Servers, func(s Server) bool {
		state := stateOf(in, s)
		unrecorded := state == PeerFailed && in.Noted[s.NodeID] != PeerFailed
		return s.Voter && (state == peerDoubtful || unrecorded)
	})
}

// MayRemoveDead decides whether to record the removal of a failed server that autopilot wants
// to remove. A removal locks the node out for good, but a node that is only restarting or cut
// off must be able to come back. So another node must have taken its place:
//   - A voter is removed once its successor is a voter, or once there are as many healthy
//     voters as when it failed.
//   - A non-voter doesn't affect the quorum. It is removed only if it has a successor.
//
// Plan then carries out the removal, as it does those on request.
func MayRemoveDead(in PlanInput, serverID string) (Action, bool) {
	s, ok := in.find(func(s Server) bool { return s.ServerID == serverID })
	if in.LeaderSince.IsZero() || !in.Policy.RemoveDead || !ok || serverID == in.Self || slices.Contains(in.Removed, s.NodeID) {
		return Action{}, false
	}
	state, why := assess(in, s)
	if state != PeerFailed || !replaced(in, s) || !confirmable(in) {
		return Action{}, false
	}
	if do, _ := mayRemove(in, s); do != DoRemove {
		return Action{}, false
	}
	return Action{Do: DoNote, NodeID: s.NodeID, ServerID: s.ServerID, Record: KindPeerRemove, Reason: why}, true
}

// replaced reports whether another node has taken the place of a failed server: its successor
// is a voter, or there are as many healthy voters as when it failed.
func replaced(in PlanInput, s Server) bool {
	if _, succeeded := successor(in, s, true); succeeded || !s.Voter {
		return succeeded
	}
	full, noted := in.Full[s.NodeID]
	_, healthy := otherVoters(in, s, in.Removed)
	return noted && len(healthy) >= max(full, in.Policy.MinVoters)
}
