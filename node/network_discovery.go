package node

import (
	"cmp"
	"net"
	"slices"
	"sync"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/membership"
)

// sightings decides when the chain records an address as found or lost. Discovery alone seldom notices that a peer
// has gone: a seed stays in the configuration, a name outlives its host, and members stop asking by multicast DNS. So
// an address is also lost when gossip loses the peer there, and found again when gossip hears one.
//
// The zero value is usable, and safe for concurrent use.
type sightings struct {
	mu    sync.Mutex
	found []sighting
	alive []membership.GossipMember
}

// sighting is an address that discovery has found.
type sighting struct {
	discovery.Candidate
	silent bool // recorded as lost, because of gossip
}

// discovered notes an event of discovery, and reports whether to record it.
func (s *sightings) discovered(e discovery.Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	silent := false
	if i := slices.IndexFunc(s.found, func(f sighting) bool { return f.Addr == e.Addr && f.Method == e.Method }); i >= 0 {
		silent = s.found[i].silent
		s.found = slices.Delete(s.found, i, i+1)
	}
	if e.Lost {
		return !silent
	}
	s.found = append(s.found, sighting{Candidate: e.Candidate})
	return true
}

// gossiped notes the state of a peer, and returns the events to record.
func (s *sightings) gossiped(m membership.GossipMember) (events []discovery.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alive = slices.DeleteFunc(s.alive, func(a membership.GossipMember) bool { return a.NodeID == m.NodeID })
	if m.State == membership.GossipAlive {
		s.alive = append(s.alive, m)
	}
	for i := range s.found {
		f := &s.found[i]
		concerned := f.at(m) || f.NodeID == m.NodeID && m.State != membership.GossipAlive
		// A new node may answer at the address before gossip gives up the old one.
		if silent := !slices.ContainsFunc(s.alive, f.at); concerned && silent != f.silent {
			f.silent = silent
			events = append(events, discovery.Event{Candidate: discovery.Candidate{Addr: f.Addr, Method: f.Method, NodeID: m.NodeID}, Lost: silent})
		}
	}
	return events
}

// at reports whether a peer listens at the address. A peer may advertise a name, but its gossip has an IP address.
func (f *sighting) at(m membership.GossipMember) bool {
	ip, _, badGossip := net.SplitHostPort(m.Addr)
	_, port, badPeer := net.SplitHostPort(m.Meta.PeerAddr)
	return f.Addr == m.Meta.PeerAddr || cmp.Or(badGossip, badPeer) == nil && f.Addr == net.JoinHostPort(ip, port)
}
