package node

import (
	"net/netip"
	"testing"
	"time"
)

func TestOwnAddress(t *testing.T) {
	var own ownAddress
	for _, step := range []struct {
		about               string
		second              int64
		report, local, want string
	}{
		{"no network yet", 0, "", "127.0.0.1", "127.0.0.1"},
		{"the network comes", 0, "", "172.17.0.2", "172.17.0.2"},
		{"a peer on the same link", 1, "fe80::1", "172.17.0.2", "172.17.0.2"},
		{"a peer on the same host", 1, "172.17.0.2", "172.17.0.2", "172.17.0.2"},
		{"a peer outside", 2, "10.0.0.1", "172.17.0.2", "10.0.0.1"},
		{"it confirms that", 12, "10.0.0.1", "172.17.0.2", "10.0.0.1"},
		{"the first peer disagrees", 20, "172.17.0.2", "172.17.0.2", "10.0.0.1"},
		{"the network fails", 25, "", "127.0.0.1", "10.0.0.1"},
		{"the NAT has moved", 30, "10.0.0.9", "172.17.0.2", "10.0.0.9"},
		{"the host has moved", 31, "", "192.168.0.5", "192.168.0.5"},
	} {
		reported, _ := netip.ParseAddr(step.report)
		own.report(reported, time.Unix(step.second, 0))
		_, got, err := own.choose(func(netip.Addr) (netip.Addr, error) { return netip.ParseAddr(step.local) })
		if err != nil || got.String() != step.want {
			t.Errorf("%s: %v (%v), want %s", step.about, got, err, step.want)
		}
	}
}

func TestBoundGossip(t *testing.T) {
	for _, c := range []struct {
		bind, advertise string
		announced       bool
	}{
		{"0.0.0.0", "", false}, {"192.0.2.1", "", true}, {"192.0.2.1", "n1.example", true},
		{"192.0.2.1", "127.0.0.1", true}, {"192.0.2.1", "198.51.100.1", false},
	} {
		if got := boundGossip(netip.MustParseAddr(c.bind), c.advertise); got.IsValid() != c.announced {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
