package node

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/transport"
)

// This file decides which addresses a node gives out for another member: to operators, clients, approvers and new nodes.
//
// Gossip, discovery and greetings need no meeting, so a refused clone speaks there too. They are good enough for
// dialling, since a meeting follows. But a node gives out only what the process that it counts has announced, on its
// card or in the chain.

// addresses are those that a process announces.
type addresses struct{ peer, api string }

// card is the latest card of a member's counted process.
type card struct {
	addresses
	// source is the peer address on the host at the connection's other end, which differs behind NAT.
	source string
	// recorded is what the chain had when the card arrived.
	recorded addresses
}

// cards has the members' cards, by node ID. The zero value is usable, and safe for concurrent use.
type cards struct {
	mu     sync.Mutex // guards latest
	latest map[string]card
}

func (c *cards) put(nodeID string, latest card) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest == nil {
		c.latest = make(map[string]card)
	}
	c.latest[nodeID] = latest
}

func (c *cards) get(nodeID string) card {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest[nodeID]
}

// keepCard implements runs.Config.Counted.
func (n *network) keepCard(from transport.Peer, theirs runs.Card) {
	c := card{addresses: addresses{theirs.Self.Addr, theirs.API}, recorded: n.recordedAddresses(from.NodeID)}
	if source, err := netip.ParseAddrPort(from.Addr); err == nil {
		c.source = members.OnHost(source.Addr(), c.peer)
	}
	n.cards.put(from.NodeID, c)
}

// recordedAddresses returns what a node has announced in the chain. Only a counted process can write there.
func (n *network) recordedAddresses(nodeID string) addresses {
	rec, _ := n.store.view().Node(nodeID)
	return addresses{rec.PeerAddr, rec.APIAddr}
}

// claims are all that a node has heard of another node's addresses. Each field may be empty.
type claims struct {
	// meets is set if the rules in force have meetings. Without them, a node counts every process.
	meets bool

	// These come from the counted process. seat is the address in its mark.
	card     card
	recorded addresses
	seat     string

	// These may come from any process. dialled is the address that the node tries first.
	gossip  membership.GossipMember
	dialled string
}

// listing is what a node gives out for another node.
type listing struct {
	addresses
	// gossip is the zero value if gossip describes another process.
	gossip membership.GossipMember
}

// listing returns what this node gives out for another node.
func (n *network) listing(nodeID string) listing {
	server, _ := n.members.Member(nodeID)
	dialled, _ := n.members.Resolve(nodeID)
	c := claims{
		meets:    n.store.view().Rules() >= gates.RunRules,
		card:     n.cards.get(nodeID),
		recorded: n.recordedAddresses(nodeID),
		seat:     n.copies.Book().Mark(server).Addr,
		gossip:   n.heard(nodeID),
		dialled:  dialled,
	}
	return c.listing()
}

// countedGossip returns what gossip knows, except about processes that this node doesn't count. A clone's gossip would
// keep a dead member alive.
func (n *network) countedGossip() []membership.GossipMember {
	isOfAnother := func(g membership.GossipMember) bool { return n.listing(g.NodeID).gossip.NodeID == "" }
	return slices.DeleteFunc(n.gossip.Members(), isOfAnother)
}

// listing is the rule.
func (c claims) listing() listing {
	gossiped := addresses{c.gossip.Meta.PeerAddr, c.gossip.Meta.APIAddr}
	own, fromCard := c.announced()
	isNew := own.peer == "" // no process has been counted yet
	if !c.meets || isNew {
		return listing{addresses{cmp.Or(c.dialled, gossiped.peer), cmp.Or(gossiped.api, own.api)}, c.gossip}
	}

	l := listing{addresses: own}
	gossipAgrees := gossiped.peer == own.peer && (own.api == "" || own.api == gossiped.api)
	if gossipAgrees {
		l.gossip = c.gossip
	}
	l.api = cmp.Or(own.api, l.gossip.Meta.APIAddr, c.recorded.api)

	movedSinceCard := c.card.peer != "" && c.card.peer != own.peer
	if movedSinceCard {
		return l // the seat and the card's source are where the process was before
	}

	// This node may reach the process at another address than the announced one.
	leadsThere := c.dialled != "" && slices.Contains([]string{own.peer, c.seat, c.card.source}, c.dialled)
	switch {
	case leadsThere:
		l.peer = c.dialled
	case fromCard:
		l.peer = cmp.Or(c.seat, own.peer)
	}
	return l
}

// announced returns the latest addresses of the counted process. The card has them first, and without a quorum. The chain
// has them if the member moved while this node couldn't meet it.
func (c claims) announced() (own addresses, fromCard bool) {
	chainIsNewer := c.recorded != c.card.recorded && c.recorded != c.card.addresses
	if c.card.peer == "" || chainIsNewer {
		return c.recorded, false
	}
	return c.card.addresses, true
}
