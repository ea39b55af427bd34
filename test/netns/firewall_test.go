//go:build linux && netns

package netns_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/test/netns"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// documentedPorts returns the ports in the table of docs/run/deploy.md, except the one for clients.
func documentedPorts(t *testing.T) (ports []netns.Port) {
	t.Helper()
	text, err := os.ReadFile("../../docs/run/deploy.md")
	must(t, err)
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+) (TCP and UDP|TCP|UDP) \|`).FindAllStringSubmatch(string(text), -1) {
		number, err := strconv.ParseUint(row[1], 10, 16)
		must(t, err)
		for protocol := range strings.SplitSeq(strings.ToLower(row[2]), " and ") {
			if number != apiPort {
				ports = append(ports, netns.Port{Protocol: protocol, Number: uint16(number)})
			}
		}
	}
	if len(ports) == 0 {
		t.Fatal("docs/run/deploy.md lists no ports")
	}
	return ports
}

// walled makes a host whose firewall opens only the documented ports, after running ip with each of the
// commands. The test fails if anything on the host tries another port.
func (c *cluster) walled(ctx context.Context, number int, commands ...string) *netns.Host {
	c.t.Helper()
	h := c.host(ctx, number)
	for _, command := range commands {
		must(c.t, h.IP(ctx, strings.ReplaceAll(command, "#", strconv.Itoa(number))))
	}
	must(c.t, h.Firewall(ctx, documentedPorts(c.t)...))
	c.t.Cleanup(func() {
		if n, err := h.Blocked(context.Background()); n > 0 || err != nil {
			c.t.Errorf("the firewall of %s dropped %d packets to undocumented ports (%v)", h.Name(), n, err)
		}
	})
	return h
}

// forming has the flags of a cluster's first nodes.
var forming = []string{"--mdns", "--bootstrap-expect", "3"}

// gossiping waits until each node hears all others by gossip.
func gossiping(ctx context.Context, t *testing.T, nodes ...*nodeAt) {
	t.Helper()
	for _, n := range nodes {
		eventually(ctx, t, "gossip at "+n.name, func(ctx context.Context) error {
			s, err := n.status(ctx)
			for _, m := range s.Members {
				if m.Gossip != "alive" {
					return fmt.Errorf("%s is %q", m.Name, m.Gossip)
				}
			}
			return err
		})
	}
}

// TestFirewall takes a cluster through every kind of connection between nodes: discovery, formation, Raft,
// gossip, forwarded events, catch-up and joins.
func TestFirewall(t *testing.T) {
	ctx := bounded(t, 4*time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	var nodes []*nodeAt
	for i := range 3 {
		nodes = append(nodes, c.node(c.walled(ctx, 1+i), forming...))
	}
	formed(ctx, t, nodes...)
	gossiping(ctx, t, nodes...)
	events := make([]chain.Event, 100)
	for i := range events {
		events[i] = event(fmt.Sprint("history-", i))
	}
	for _, r := range nodes[0].AppendBatch(ctx, events) {
		must(t, r.Err)
	}
	accepts := func(id string) {
		t.Helper()
		awaitReady(ctx, t, nodes...)
		awaitVoters(ctx, t, nodes)
		gossiping(ctx, t, nodes...)
		for _, n := range nodes {
			sameChain(ctx, t, n.submit(ctx, id).Sequence+1, nodes...)
		}
	}

	// A new host replaces a lost one.
	nodes[2].kill()
	nodes[2] = c.node(c.walled(ctx, 4), "--mdns")
	accepts("replaced")
	if got := nodes[2].metric(ctx, "exonode_catchup_fetched_entries_total"); int(got) < len(events) {
		t.Errorf("the new node fetched %.0f entries, want %d or more", got, len(events))
	}

	eventually(ctx, t, "no query leaves a socket behind", func(context.Context) error {
		table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/udp", nodes[0].cmd.Process.Pid))
		// The table has a heading and the library's server. Gossip's socket is in udp6.
		if bytes.Count(table, []byte("\n")) != 2 {
			return fmt.Errorf("sockets (%v):\n%s", err, table)
		}
		return nil
	})

	// One node returns at a new address. Then all do, so that only mDNS can bring them together.
	for round, moving := range [][]*nodeAt{nodes[:1], nodes} {
		for _, n := range moving {
			n.kill()
		}
		for i, n := range moving {
			must(t, n.host.Readdress(ctx, fmt.Sprintf("10.77.0.%d", 100+10*round+i)))
			n.restart()
		}
		accepts(fmt.Sprint("moved-", round))
	}
}
