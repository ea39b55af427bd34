package membership

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"
)

// TestMove checks that a node whose address changes keeps its port, and that no node takes another for dead.
func TestMove(t *testing.T) {
	open := func(id string, events chan GossipEvent) *Gossip {
		g, err := NewGossip(GossipConfig{
			NodeID: id, Meta: Meta{ServerID: id + ".1", PeerAddr: "127.0.0.1:1"}, Key: make([]byte, 32), Profile: Loopback,
			Bind: netip.MustParseAddrPort("127.0.0.1:0"), Allowed: func(string) bool { return true },
			OnEvent: func(e GossipEvent) {
				if e.NodeID != id {
					events <- e
				}
			}, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		return g
	}
	ofB, ofA := make(chan GossipEvent, 16), make(chan GossipEvent, 16)
	a, b := open("a", ofB), open("b", ofA)
	if _, err := b.Join(t.Context(), []string{a.Addr().String()}); err != nil {
		t.Fatal(err)
	}
	<-ofA
	<-ofB
	port := b.Addr().Port()
	if got := a.Route(t.Context(), "b", b.Addr().String(), fmt.Sprint("127.0.0.2:", port)); got != b.Addr().String() {
		t.Errorf("a sends gossip to %s, where b doesn't listen", got)
	}
	if l, err := net.Listen("tcp", "[::1]:0"); err == nil {
		defer l.Close()
		if got := a.Route(t.Context(), "b", b.Addr().String(), l.Addr().String()); got != b.Addr().String() {
			t.Errorf("a sends gossip from an IPv4 socket to %s", got)
		}
	}
	a.Route(t.Context(), "b", netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), port).String(), b.Addr().String()) // b listens only there
	if err := b.Move(netip.MustParseAddr("127.0.0.2"), Meta{ServerID: "b.1", PeerAddr: "127.0.0.2:1"}); err != nil {
		t.Fatal(err)
	}
	if got := b.Addr(); got != netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), port) {
		t.Errorf("b is at %s", got)
	}
	for e := range ofB {
		if e.State == GossipDead {
			t.Errorf("a saw %+v", e)
		}
		if e.State == GossipAlive && e.Addr == b.Addr().String() && e.Meta.PeerAddr == "127.0.0.2:1" {
			break
		}
	}
	if e := <-ofA; e.State != GossipAlive {
		t.Errorf("b saw %+v", e)
	}
	if err := a.current.Load().list.SendReliable(b.current.Load().list.LocalNode(), nil); err != nil {
		t.Errorf("a doesn't follow its route to b: %v", err)
	}

	// A node that can't listen at its new address may still be stopped.
	if err := b.Move(netip.IPv4Unspecified(), Meta{ServerID: "b.1", PeerAddr: "0.0.0.0:1"}); err == nil {
		t.Error("b moved to an unspecified address")
	}
	for e := range ofA {
		if e.State == GossipDead {
			break
		}
	}
	if err := b.Leave(time.Second); err == nil {
		t.Error("b left gossip without listening")
	}
}
