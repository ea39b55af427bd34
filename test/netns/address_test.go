//go:build linux && netns

package netns_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/test/netns"
)

// TestAddresses runs clusters on hosts whose first address is of no use to their peers. Node n is reachable at
// 10.77.0.n, and by the name nn.example.
func TestAddresses(t *testing.T) {
	const (
		byAddress = "--seeds " + threeSeeds
		byName    = "--seeds n1.example,n2.example,n3.example"
	)
	for name, tc := range map[string]struct {
		nat   bool   // or else two interfaces
		flags string // # stands for the node's number
	}{
		"two interfaces, mdns":      {flags: "--mdns"},
		"two interfaces, addresses": {flags: byAddress},
		"two interfaces, names":     {flags: byName},
		"gossip on its own address": {flags: byAddress + " --gossip-listen 10.78.0.#:7481"},
		"nat":                       {nat: true, flags: byAddress},
		"nat, advertised address":   {nat: true, flags: byAddress + " --advertise 10.77.0.#"},
		"nat, advertised name":      {nat: true, flags: byName + " --advertise n#.example"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := bounded(t, 150*time.Second)
			c := newCluster(ctx, t, newNet(ctx, t))
			server, names := c.host(ctx, 53), make(map[string][]*netns.Host)
			var hosts []*netns.Host
			for i := 1; i <= 4; i++ {
				h := c.host(ctx, i)
				names[h.Name()+".example."] = []*netns.Host{h}
				if tc.nat {
					var err error
					h, err = h.Container(ctx, fmt.Sprint("c", i))
					must(t, err)
				} else {
					secondInterface(ctx, t, h)
					if strings.Contains(tc.flags, "10.78.0.#") {
						must(t, h.IP(ctx, fmt.Sprintf("addr add 10.78.0.%d/24 dev eth0", i)))
					}
				}
				must(t, h.UseDNS(server.Addr()))
				hosts = append(hosts, h)
			}
			serveDNS(ctx, t, server, names)
			var nodes []*nodeAt
			want := make(map[*nodeAt]string)
			start := func(i int) {
				flags := strings.ReplaceAll(tc.flags, "#", fmt.Sprint(i)) + " --bootstrap-expect 3 --api-listen :7482 --api-insecure --api-open"
				n := c.node(hosts[i-1], strings.Fields(flags)...)
				nodes, want[n] = append(nodes, n), fmt.Sprint("10.77.0.", i)
				if strings.Contains(tc.flags, "--advertise n#") {
					want[n] = fmt.Sprintf("n%d.example", i)
				}
			}
			start(3)
			start(1)
			start(2)
			reachable(ctx, t, want)

			// Node 2 restarts, first with multicast and then without. Then a node joins that is in no list of seeds.
			for round := range 2 {
				if round == 1 {
					must(t, hosts[1].Drop(ctx, "-p", "udp", "--sport", "5353"))
				}
				must(t, nodes[2].lifeline.Close())
				must(t, nodes[2].ended(ctx))
				nodes[2].restart()
				reachable(ctx, t, want)
			}
			start(4)
			reachable(ctx, t, want)
			neverDead(ctx, t, nodes[1])
		})
	}
}

// secondInterface gives a host an interface that comes first, and has the default route. All hosts have the same
// address on it, as in Vagrant.
func secondInterface(ctx context.Context, t *testing.T, h *netns.Host) {
	t.Helper()
	for _, command := range []string{
		"link add nat0 index 50 type veth peer name nat1", "addr add 10.0.2.15/24 dev nat0", "link set nat0 up", "link set nat1 up",
		"route add default via 10.0.2.2",
	} {
		must(t, h.IP(ctx, command))
	}
}

// reachable waits until each node shows all nodes as alive, at the hosts in want. That must then hold for longer than
// gossip needs to give up a node.
func reachable(ctx context.Context, t *testing.T, want map[*nodeAt]string) {
	t.Helper()
	for n := range want {
		awaitReady(ctx, t, n)
	}
	since := time.Now()
	eventually(ctx, t, "all nodes are alive at their addresses", func(ctx context.Context) (err error) {
		for by := range want {
			s, failed := by.status(ctx)
			for n, host := range want {
				shown := "nothing"
				for _, m := range s.Members {
					if m.NodeID == n.id {
						shown = fmt.Sprint(m.Gossip, " ", m.PeerAddr, " ", m.APIAddr)
					}
				}
				// A node may also be shown at the address that its name resolves to.
				shown = strings.Replace(shown, "10.77.0."+n.name[1:]+":7480 n", "n"+n.name[1:]+".example:7480 n", 1)
				if shown != fmt.Sprintf("alive %s:%d %[1]s:%[3]d", host, peerPort, apiPort) {
					err, since = fmt.Errorf("%s shows %s for %s (%v)", by.name, shown, n.name, failed), time.Now()
				}
			}
		}
		if err == nil && time.Since(since) < 12*time.Second {
			<-time.After(time.Second) // a status asks all nodes
			return fmt.Errorf("only since %v", since)
		}
		return err
	})
}

// neverDead checks that the chain records no node as dead.
func neverDead(ctx context.Context, t *testing.T, n *nodeAt) {
	t.Helper()
	for _, e := range n.entries(ctx, n.mustStatus(ctx).Head.Size) {
		payload := string(e.Envelope.Payload)
		if e.Header.Kind == catalog.KindMeshDisconnect && strings.Contains(payload, `"dead"`) {
			t.Errorf("entry %d, by %s: %s", e.Sequence, e.Header.ID, payload)
		}
	}
}

// TestNewAddress changes the address of a host while its node runs. Behind NAT, the node can't see that.
func TestNewAddress(t *testing.T) {
	for name, nat := range map[string]bool{"own": false, "nat": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := bounded(t, 2*time.Minute)
			c := newCluster(ctx, t, newNet(ctx, t))
			var hosts []*netns.Host
			var nodes []*nodeAt
			want := make(map[*nodeAt]string)
			for i := 1; i <= 3; i++ {
				h := c.host(ctx, i)
				hosts = append(hosts, h)
				if nat {
					var err error
					h, err = h.Container(ctx, fmt.Sprint("c", i))
					must(t, err)
				}
				n := c.node(h, "--seeds", threeSeeds, "--bootstrap-expect", "3", "--api-listen", ":7482", "--api-insecure", "--api-open")
				nodes, want[n] = append(nodes, n), fmt.Sprint("10.77.0.", i)
			}
			reachable(ctx, t, want)
			must(t, hosts[0].Readdress(ctx, "10.77.0.99"))
			for _, h := range hosts {
				must(t, h.IP(ctx, "neigh flush all")) // or NAT would keep the open connections working
			}
			want[nodes[0]] = "10.77.0.99"
			reachable(ctx, t, want)
			formed(ctx, t, nodes...)
		})
	}
}
