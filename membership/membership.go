// Package membership decides which nodes belong to the cluster. It makes a plan from gossip and
// the raft configuration, and the leader carries it out.
//
// This package is not meant for use in other programs.
// To work with a cluster, use [github.com/exonode/exonode/client].
//
// Each kind of change has exactly one part of the package that decides on it:
//
//	first configuration       Form: the node with the lowest server ID proposes,
//	                          and all others promise
//	add a non-voter           Plan, on a join request
//	remove, on request        Plan: the node leaves, an operator removes it, a
//	                          removed node is still configured, or a node came
//	                          back and its old server is still configured
//	remove a dead server      Autopilot, if the policy allows it
//	promote to voter          Autopilot
//	demote                    nothing does so automatically
//	record a peer's state     Plan
//
// Every change goes through one Changer, which commits an entry that records the change before
// it asks raft. Gossip alone never removes a server: a server counts as failed only once both
// gossip and raft have been silent for as long as Policy says.
//
// The package doesn't open raft, write entries or authenticate peers. Package node passes it
// functions that do.
package membership

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
)

// Member is a server of a configuration, with its last known addresses. The addresses are
// hints: raft uses the node ID as the server's address.
type Member struct {
	NodeID   string `json:"node_id"`
	ServerID string `json:"server_id"`
	// PeerAddr is the host:port of the peer listener. It is "" if only the dialled
	// address is known.
	PeerAddr string `json:"peer_addr,omitempty"`
	// GossipAddr is the host:port for gossip, or "" if unknown.
	GossipAddr string `json:"gossip_addr,omitempty"`
}

// Limits on what peers may send.
const (
	maxID      = 256
	maxAddr    = 300
	maxMembers = 128
	maxPeers   = 64
)

func (m Member) validate() error {
	switch {
	case m.NodeID == "" || len(m.NodeID) > maxID:
		return fmt.Errorf("node_id: want 1 to %d bytes, got %d", maxID, len(m.NodeID))
	case m.ServerID == "" || len(m.ServerID) > maxID:
		return fmt.Errorf("server_id: want 1 to %d bytes, got %d", maxID, len(m.ServerID))
	case len(m.PeerAddr) > maxAddr:
		return fmt.Errorf("peer_addr: want at most %d bytes, got %d", maxAddr, len(m.PeerAddr))
	case len(m.GossipAddr) > maxAddr:
		return fmt.Errorf("gossip_addr: want at most %d bytes, got %d", maxAddr, len(m.GossipAddr))
	}
	return nil
}

// hasServer reports whether ms contains a server ID.
func hasServer(ms []Member, serverID string) bool {
	return slices.ContainsFunc(ms, func(m Member) bool { return m.ServerID == serverID })
}

// Policy says when the leader promotes, replaces and removes servers.
type Policy struct {
	// FailedAfter is how long both gossip and raft must be silent before a server counts as failed.
	FailedAfter time.Duration `json:"failed_after"`
	// ReplacedAfter is the same for a server whose successor is waiting to become a voter.
	ReplacedAfter time.Duration `json:"replaced_after"`
	// Stabilization is how long a non-voter must be healthy before it is
	// promoted.
	Stabilization time.Duration `json:"stabilization"`
	// LastContact is how long raft may not hear from a server before it counts as unhealthy.
	LastContact time.Duration `json:"last_contact"`
	// MaxTrailingLogs is how many log entries a healthy server may lag behind.
	MaxTrailingLogs uint64 `json:"max_trailing_logs"`
	// RemoveDead allows failed servers to be removed once enough healthy voters remain.
	RemoveDead bool `json:"remove_dead"`
	// MinVoters is the number of healthy voters below which dead voters are never removed.
	MinVoters int `json:"min_voters"`
}

// DefaultPolicy suits nodes on one network.
func DefaultPolicy() Policy {
	return Policy{
		FailedAfter:     30 * time.Second,
		ReplacedAfter:   5 * time.Second,
		Stabilization:   10 * time.Second,
		LastContact:     2 * time.Second,
		MaxTrailingLogs: 2048,
		RemoveDead:      true,
		MinVoters:       3,
	}
}

// Errors from a peer's refusal, or from this node's own state.
var (
	// ErrRemoved: the node was removed from this cluster for good. To come back, it needs a new
	// key and an empty data directory.
	ErrRemoved = errors.New("membership: this node was removed from the cluster")
	// ErrForeignCluster: the peer belongs to another cluster. Check the cluster file and the seeds.
	ErrForeignCluster = errors.New("membership: the peer belongs to another cluster")
	// ErrWrongSecret: the peer rejected the join proof. Check the cluster file. The error of
	// a Call wraps it.
	ErrWrongSecret = errors.New("membership: the peer has a different cluster secret")
	// ErrUnavailable: the peer can't help now. Try again, or ask another peer.
	ErrUnavailable = errors.New("membership: temporarily unavailable")
	// ErrRefused: the peer understood the request and refused it. The text says why.
	ErrRefused = errors.New("membership: refused")
	// ErrMalformed: a message is invalid for its method. This is a bug, or the versions
	// are incompatible.
	ErrMalformed = errors.New("membership: malformed message")
	// ErrHasState: the node already has raft state, and must start from that.
	ErrHasState = errors.New("membership: the node already has raft state")
	// ErrPromised: the node has promised to form another configuration.
	ErrPromised = errors.New("membership: already promised to form another cluster")
)

// Proposal is a first configuration that its members promise to start with.
type Proposal struct {
	Genesis chain.Hash `json:"genesis"`
	// Nonce distinguishes attempts at the same configuration, so that a delayed withdrawal
	// can't cancel a later attempt.
	Nonce chain.ID `json:"nonce"`
	// Members are sorted by server ID. The first one proposes.
	Members []Member `json:"members"`
}

// Proposer returns the member that proposes. Only this member bootstraps.
func (p Proposal) Proposer() Member { return p.Members[0] }

// validate checks the form of a proposal.
func (p Proposal) validate() error {
	if len(p.Members) == 0 || len(p.Members) > maxMembers {
		return fmt.Errorf("members: want 1 to %d, got %d", maxMembers, len(p.Members))
	}
	nodes := make(map[string]bool, len(p.Members))
	for i, m := range p.Members {
		if err := m.validate(); err != nil {
			return fmt.Errorf("members[%d].%w", i, err)
		}
		if i > 0 && m.ServerID <= p.Members[i-1].ServerID {
			return fmt.Errorf("members[%d]: not sorted by server id", i)
		}
		if nodes[m.NodeID] {
			return fmt.Errorf("members[%d]: node %s is listed twice", i, m.NodeID)
		}
		nodes[m.NodeID] = true
	}
	return nil
}
