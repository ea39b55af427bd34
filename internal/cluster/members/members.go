package node

import (
	"crypto/ed25519"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// members tells the transport which nodes belong to the cluster, and where they are. It
// combines raft's latest configuration, the members pinned by a join answer or a formation
// promise, the chain and gossip.
type members struct {
	self string
	raft func() *instance // may return nil
	view func() *fsm.View

	mu     sync.RWMutex // guards the fields below
	pinned map[string]raft.ServerID
	// addrs holds the addresses where each node may be, by node ID, best first.
	addrs map[string][]string
}

func newMembers(self string, r func() *instance, view func() *fsm.View) *members {
	return &members{self: self, raft: r, view: view, pinned: make(map[string]raft.ServerID), addrs: make(map[string][]string)}
}

// configuration returns raft's latest configuration. It is empty before raft runs.
func (m *members) configuration() raft.Configuration {
	r := m.raft()
	if r == nil {
		return raft.Configuration{}
	}
	f := r.GetConfiguration()
	if f.Error() != nil {
		return raft.Configuration{}
	}
	return f.Configuration()
}

func (m *members) server(nodeID string) (raft.Server, bool) {
	for _, s := range m.configuration().Servers {
		if fsm.NodeID(string(s.ID)) == nodeID {
			return s, true
		}
	}
	return raft.Server{}, false
}

// voters returns the number of voters in the configuration.
func (m *members) voters() int {
	others, self := m.otherVoters()
	if self {
		return len(others) + 1
	}
	return len(others)
}

// Member implements transport.Members.
func (m *members) Member(nodeID string) (raft.ServerID, bool) {
	if s, ok := m.server(nodeID); ok {
		return s.ID, true
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	id, ok := m.pinned[nodeID]
	return id, ok && !m.removed(nodeID)
}

// Leader implements transport.Members.
func (m *members) Leader() string { return m.raft().leader() }

// Voter implements transport.Members.
func (m *members) Voter(nodeID string) bool {
	s, ok := m.server(nodeID)
	return ok && s.Suffrage == raft.Voter
}

// Removed implements transport.Members. A node that is in the configuration doesn't count as
// removed, whatever the chain says.
func (m *members) Removed(nodeID string) bool {
	_, configured := m.server(nodeID)
	return !configured && m.removed(nodeID)
}

// allowed reports whether a node may take part in gossip and ask to join.
func (m *members) allowed(nodeID string) bool { return !m.Removed(nodeID) }

func (m *members) removed(nodeID string) bool { return m.view().Removed(nodeID) }

// key implements transport.Config.Key.
func (m *members) key(nodeID string) ed25519.PublicKey {
	n, _ := m.view().Node(nodeID)
	return n.Key()
}

// pin accepts a node as a member before raft's configuration has it, on the word of another
// member.
func (m *members) pin(serverID raft.ServerID, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := fsm.NodeID(string(serverID))
	m.pinned[id] = serverID
	m.addrs[id] = membership.AddAddr(m.addrs[id], addr, maxAddrs)
}

// maxAddrs is the number of addresses kept per node.
const maxAddrs = 4

// locate records the address that a node announces. A new address comes first. A known one
// keeps its place, since several nodes may announce the same address, such as their router's.
func (m *members) locate(nodeID, addr string) {
	m.mu.RLock()
	known := slices.Contains(m.addrs[nodeID], addr)
	m.mu.RUnlock()
	if !known {
		m.reached(nodeID, addr)
	}
}

// reached records the address where a node answered.
func (m *members) reached(nodeID, addr string) {
	if nodeID == "" || addr == "" || nodeID == m.self {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(m.addrs[nodeID]), func(a string) bool { return a == addr })
	m.addrs[nodeID] = append([]string{addr}, others[:min(len(others), maxAddrs-1)]...)
}

// missed records that a node wasn't at an address. If that was the node's first address, the
// next one is tried.
func (m *members) missed(nodeID, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if all := m.addrs[nodeID]; len(all) > 1 && all[0] == addr {
		m.addrs[nodeID] = append(slices.Clone(all[1:]), addr)
	}
}

// moved records the address that a member announces. If a member comes back at another address,
// this is the first that other nodes hear of it: gossip keeps the old address until it gives
// the member up.
func (m *members) moved(nodeID, addr string) {
	if _, ok := m.Member(nodeID); ok {
		m.locate(nodeID, addr)
	}
}

// suggest records the address that one member gives for another, unless an address is already
// known.
func (m *members) suggest(nodeID, addr string) {
	if _, known := m.resolve(nodeID); !known {
		m.moved(nodeID, addr)
	}
}

// resolve implements transport.Config.Resolve.
func (m *members) resolve(nodeID string) (string, bool) {
	m.mu.RLock()
	addrs := m.addrs[nodeID]
	m.mu.RUnlock()
	if len(addrs) > 0 {
		return addrs[0], true
	}
	if n, ok := m.view().Node(nodeID); ok && n.PeerAddr != "" {
		return n.PeerAddr, true
	}
	return "", false
}

// at returns the node that was last known to be at a peer address, or "".
func (m *members) at(addr string) string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, addrs := range m.addrs {
		if len(addrs) > 0 && addrs[0] == addr {
			return id
		}
	}
	return ""
}

// others returns the node IDs of all members except this one.
func (m *members) others() []string {
	m.mu.RLock()
	ids := slices.Collect(maps.Keys(m.pinned))
	m.mu.RUnlock()
	for _, s := range m.configuration().Servers {
		ids = append(ids, fsm.NodeID(string(s.ID)))
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == m.self || m.Removed(id) })
}

// otherVoters implements clocks.Config.Voters.
func (m *members) otherVoters() (others []string, self bool) {
	for _, s := range m.configuration().Servers {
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

// pinAll accepts the members that a formation promise or a join answer names.
func (m *members) pinAll(all []membership.Member) {
	for _, other := range all {
		if other.NodeID != m.self {
			m.pin(raft.ServerID(other.ServerID), other.PeerAddr)
		}
	}
}

// fetchPeers returns the members from which to fetch ranges. The leader comes last because it
// has more to do than the others.
func (m *members) fetchPeers() []transport.PeerRef {
	var peers, last []transport.PeerRef
	leader := m.Leader()
	for _, id := range m.others() {
		if id == leader {
			last = append(last, transport.PeerRef{NodeID: id})
			continue
		}
		peers = append(peers, transport.PeerRef{NodeID: id})
	}
	return append(peers, last...)
}
