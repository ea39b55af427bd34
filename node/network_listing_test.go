package node

import (
	"testing"

	"github.com/exonode/exonode/membership"
)

func TestListing(t *testing.T) {
	at := func(host string) addresses { return addresses{host + ":7480", host + ":7482"} }
	gossip := func(a addresses) membership.GossipMember {
		return membership.GossipMember{NodeID: "n", Meta: membership.Meta{PeerAddr: a.peer, APIAddr: a.api}}
	}
	home := at("home")
	moved := at("new")
	clone := at("clone")
	nat := addresses{"nat:7480", home.api}
	otherPort := addresses{home.peer, "home:443"}
	homeCard := card{addresses: home, recorded: home}
	for name, test := range map[string]struct {
		claims
		want addresses
		// heard is set if gossip counts.
		heard bool
	}{
		"a member":                        {claims{true, homeCard, home, home.peer, gossip(home), home.peer}, home, true},
		"a name in --advertise":           {claims{true, homeCard, home, "10.0.0.1:7480", gossip(home), home.peer}, home, true},
		"behind NAT":                      {claims{true, homeCard, home, nat.peer, gossip(home), nat.peer}, nat, true},
		"behind NAT, with a seed's name":  {claims{true, homeCard, home, nat.peer, gossip(home), "seed:7480"}, nat, true},
		"behind NAT, and unreachable":     {claims{true, card{home, nat.peer, home}, home, home.peer, gossip(home), nat.peer}, nat, true},
		"down since this node started":    {claims{meets: true, recorded: home, seat: "10.0.0.1:7480", dialled: home.peer}, home, false},
		"moved without a quorum":          {claims{true, card{moved, "", home}, home, moved.peer, gossip(home), home.peer}, moved, false},
		"moved while it was cut off":      {claims{true, homeCard, moved, home.peer, gossip(moved), moved.peer}, moved, true},
		"cut off, and gossip lags":        {claims{true, card{home, home.peer, home}, moved, home.peer, gossip(home), home.peer}, moved, false},
		"cut off, and left its NAT":       {claims{true, card{home, nat.peer, home}, moved, nat.peer, gossip(home), nat.peer}, moved, false},
		"cut off, with another API port":  {claims{true, card{home, nat.peer, home}, otherPort, nat.peer, gossip(home), nat.peer}, addresses{nat.peer, otherPort.api}, false},
		"another API port":                {claims{true, card{otherPort, "", home}, home, home.peer, gossip(otherPort), home.peer}, otherPort, true},
		"joining":                         {claims{meets: true, gossip: gossip(home), dialled: home.peer}, home, true},
		"admitted before it gossiped":     {claims{meets: true, recorded: addresses{peer: home.peer}, gossip: gossip(home)}, home, true},
		"rules without meetings":          {claims{recorded: home, gossip: gossip(moved), dialled: moved.peer}, moved, true},
		"a clone":                         {claims{true, homeCard, home, home.peer, gossip(clone), clone.peer}, home, false},
		"a clone of a member that's down": {claims{meets: true, recorded: home, seat: home.peer, gossip: gossip(clone), dialled: clone.peer}, home, false},
		"a clone of a member never met":   {claims{meets: true, recorded: home, gossip: gossip(clone), dialled: clone.peer}, home, false},
		"a clone with its --advertise":    {claims{true, homeCard, home, home.peer, gossip(addresses{home.peer, clone.api}), home.peer}, home, false},
	} {
		got := test.listing()
		if heard := got.gossip.NodeID != ""; got.addresses != test.want || heard != test.heard {
			t.Errorf("%s: got %v, and gossip counts: %t", name, got.addresses, heard)
		}
	}
}
