// Package members knows which nodes belong to the cluster, and where to dial them. It makes no call, and changes no
// membership: package membership and the node's planner do that.
package members

import (
	"crypto/ed25519"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// Set tells the transport which nodes belong to the cluster, and where they are. It
// combines raft's latest configuration, the members pinned by a join answer or a formation
// promise, the chain and gossip.
type Set struct {
	self string
	raft Raft
	view func() *fsm.View

	mu     sync.RWMutex // guards the fields below
	pinned map[string]raft.ServerID
	// addrs holds the addresses where each node may be, by node ID, best first.
	addrs map[string][]string
}

// Raft is the node's raft. It must be safe for concurrent use, and returns zero values before raft runs.
type Raft interface {
	Configuration() raft.Configuration
	LeaderID() string
}

// New returns the members as the node with the ID self knows them.
func New(self string, r Raft, view func() *fsm.View) *Set {
	return &Set{self: self, raft: r, view: view, pinned: make(map[string]raft.ServerID), addrs: make(map[string][]string)}
}

// Configuration returns raft's latest configuration. It is empty before raft runs.
func (m *Set) Configuration() raft.Configuration { return m.raft.Configuration() }

// Server returns a node's entry in raft's configuration.
func (m *Set) Server(nodeID string) (raft.Server, bool) {
	for _, s := range m.Configuration().Servers {
		if fsm.NodeID(string(s.ID)) == nodeID {
			return s, true
		}
	}
	return raft.Server{}, false
}

// Voters returns the number of voters in the configuration.
func (m *Set) Voters() int {
	others, self := m.OtherVoters()
	if self {
		return len(others) + 1
	}
	return len(others)
}

// Member implements transport.Members.
func (m *Set) Member(nodeID string) (raft.ServerID, bool) {
	if s, ok := m.Server(nodeID); ok {
		return s.ID, true
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	id, ok := m.pinned[nodeID]
	return id, ok && !m.RemovalRecorded(nodeID)
}

// Leader implements transport.Members.
func (m *Set) Leader() string { return m.raft.LeaderID() }

// Voter implements transport.Members.
func (m *Set) Voter(nodeID string) bool {
	s, ok := m.Server(nodeID)
	return ok && s.Suffrage == raft.Voter
}

// Standby reports whether a node is a standby. That includes one that is only pinned.
func (m *Set) Standby(nodeID string) bool {
	id, member := m.Member(nodeID)
	return member && standby.Is(id, m.Voter(nodeID))
}

// Standbys returns the node IDs of the standbys in raft's configuration.
func (m *Set) Standbys() (ids []string) {
	for _, s := range m.Configuration().Servers {
		if standby.Is(s.ID, s.Suffrage == raft.Voter) {
			ids = append(ids, fsm.NodeID(string(s.ID)))
		}
	}
	return ids
}

// Removed implements transport.Members. A node that is in the configuration doesn't count as
// removed, whatever the chain says.
func (m *Set) Removed(nodeID string) bool {
	_, configured := m.Server(nodeID)
	return !configured && m.RemovalRecorded(nodeID)
}

// Allowed reports whether a node may take part in gossip and ask to join.
func (m *Set) Allowed(nodeID string) bool { return !m.Removed(nodeID) }

// RemovalRecorded reports whether the chain records a node's removal. Raft may not have carried it out yet.
func (m *Set) RemovalRecorded(nodeID string) bool { return m.view().Removed(nodeID) }

// Key implements transport.Config.Key.
func (m *Set) Key(nodeID string) ed25519.PublicKey {
	n, _ := m.view().Node(nodeID)
	return n.Key()
}

// Pin accepts a node as a member before raft's configuration has it, on the word of another
// member.
func (m *Set) Pin(serverID raft.ServerID, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := fsm.NodeID(string(serverID))
	m.pinned[id] = serverID
	m.addrs[id] = membership.AddAddr(m.addrs[id], addr, maxAddrs)
}

// Others returns the node IDs of all members except this one.
func (m *Set) Others() []string {
	m.mu.RLock()
	ids := slices.Collect(maps.Keys(m.pinned))
	m.mu.RUnlock()
	for _, s := range m.Configuration().Servers {
		ids = append(ids, fsm.NodeID(string(s.ID)))
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == m.self || m.Removed(id) })
}

// OtherVoters implements clocks.Config.Voters.
func (m *Set) OtherVoters() (others []string, self bool) {
	for _, s := range m.Configuration().Servers {
		switch id := fsm.NodeID(string(s.ID)); {
		case s.Suffrage != raft.Voter:
		case id == m.self:
			self = true
		default:
			others = append(others, id)
		}
	}
	return others, self
}

// PinAll accepts the members that a formation promise or a join answer names.
func (m *Set) PinAll(all []membership.Member) {
	for _, other := range all {
		if other.NodeID != m.self {
			m.Pin(raft.ServerID(other.ServerID), other.PeerAddr)
		}
	}
}

// FetchPeers returns the members from which to fetch ranges. The leader comes late because it
// has more to do than the others. Standbys come last, since they are far away.
func (m *Set) FetchPeers() []transport.PeerRef {
	var near, busy, far []transport.PeerRef
	leader := m.Leader()
	for _, id := range m.Others() {
		peer := transport.PeerRef{NodeID: id}
		switch {
		case id == leader:
			busy = append(busy, peer)
		case m.Standby(id):
			far = append(far, peer)
		default:
			near = append(near, peer)
		}
	}
	return slices.Concat(near, busy, far)
}
