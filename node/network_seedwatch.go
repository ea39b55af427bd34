package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/membership"
)

const (
	// seedsEvery is the time between two looks at the same seeds, unless the members change.
	seedsEvery = time.Minute
	// seedWithin limits each seed's lookup and call.
	seedWithin = 3 * time.Second
)

// seedWatch finds out whether a node's seeds still lead to a member. The node itself remembers its peers, but a new one with
// the same settings would find none. The zero value is usable. Not safe for concurrent use.
type seedWatch struct {
	// judged describes the seeds and members of the last look.
	judged string
	at     time.Time
	// misses counts the looks in a row that have found no member.
	misses int
}

// lost is false if that is unknown.
func (w *seedWatch) lost(ctx context.Context, n *network, d Discovery) bool {
	if len(d.Seeds) == 0 || d.MDNS || n.cfg.Rehearsal {
		return false
	}
	members := n.memberAddresses()
	judged := fmt.Sprint(d.Seeds, members)
	unconfirmed := w.misses == 1 // a name may be missing for a moment
	if judged == w.judged && time.Since(w.at) < seedsEvery && !unconfirmed {
		return w.misses > 0
	}
	w.judged = judged
	w.at = time.Now()
	w.misses++
	mayLead := func(seed string) bool { return mayName(ctx, seed, members) }
	answers := func(seed string) bool { return n.answersAt(ctx, seed) }
	if slices.ContainsFunc(d.Seeds, mayLead) || slices.ContainsFunc(d.Seeds, answers) {
		w.misses = 0
	}
	return w.misses > 0
}

// memberAddresses returns the peer addresses of all members, even of those that are down. It has both their names and the
// IP addresses that gossip knows.
func (n *network) memberAddresses() (all []string) {
	for _, id := range append(n.members.Others(), n.id) {
		l := n.listing(id)
		if id == n.id {
			self := n.handler.Self()
			l.peer = self.PeerAddr
			l.gossip = membership.GossipMember{Addr: self.GossipAddr}
		}
		all = append(all, l.peer)
		_, port, badPeer := net.SplitHostPort(l.peer)
		if ip, _, badGossip := net.SplitHostPort(l.gossip.Addr); badPeer == nil && badGossip == nil {
			all = append(all, net.JoinHostPort(ip, port))
		}
	}
	slices.Sort(all)
	return all
}

// mayName reports whether a seed names one of some addresses. It may if DNS doesn't answer.
func mayName(ctx context.Context, text string, addresses []string) bool {
	seed, err := discovery.ParseSeed(text, DefaultPeerPort)
	if err != nil {
		return false
	}
	if seed.Name != "" && slices.Contains(addresses, net.JoinHostPort(seed.Name, strconv.Itoa(int(seed.Port)))) {
		return true
	}
	ips := []netip.Addr{seed.Addr}
	if seed.Name != "" {
		ctx, cancel := context.WithTimeout(ctx, seedWithin)
		defer cancel()
		ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", seed.Name)
	}
	if failure, isDNS := errors.AsType[*net.DNSError](err); err != nil && (!isDNS || !failure.IsNotFound) {
		return true
	}
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool {
		return slices.Contains(addresses, netip.AddrPortFrom(ip.Unmap(), seed.Port).String())
	})
}

// answersAt reports whether a node of this cluster answers at a seed, which may be a second interface or a balancer.
func (n *network) answersAt(ctx context.Context, seed string) bool {
	ctx, cancel := context.WithTimeout(ctx, seedWithin)
	defer cancel()
	_, err := AskSeed(ctx, &ClusterFile{Secret: n.secret.current(), Hash: n.cfg.Cluster.Hash}, nil, seed)
	return err == nil
}
