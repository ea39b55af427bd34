//go:build linux && netns

package netns_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/test/netns"
)

// found returns the payloads of the entries discovery.found.
func found(ctx context.Context, n *nodeAt) (payloads []string) {
	for _, e := range n.entries(ctx, n.mustStatus(ctx).Head.Size) {
		if e.Header.Kind == catalog.KindDiscoveryFound {
			payloads = append(payloads, string(e.Envelope.Payload))
		}
	}
	return payloads
}

// TestLinks forms clusters behind firewalls, on several kinds of network. # stands for a host's number.
func TestLinks(t *testing.T) {
	const noIPv4, noIPv6 = "-4 addr flush dev eth0", "-6 addr flush dev eth0"
	// This interface leads nowhere, and all hosts have the same address on it.
	bridge := []string{"link add docker0 type veth peer name inner", "addr add 172.17.0.1/16 dev docker0", "link set docker0 up", "link set inner up"}
	for name, commands := range map[string][]string{
		"IPv4 only":          {noIPv6},
		"IPv6 only":          {noIPv4, "addr add fd00::#/64 dev eth0 nodad"},
		"several interfaces": append(bridge, "route add default dev docker0"),
	} {
		t.Run(name, func(t *testing.T) {
			ctx := bounded(t, time.Minute)
			c := newCluster(ctx, t, newNet(ctx, t))
			var nodes []*nodeAt
			for i := range 3 {
				nodes = append(nodes, c.node(c.walled(ctx, 1+i, commands...), forming...))
			}
			formed(ctx, t, nodes...)
			gossiping(ctx, t, nodes...)
			for _, payload := range found(ctx, nodes[0]) {
				if !strings.Contains(payload, `"10.77.0.`) && !strings.Contains(payload, `"[fd00::`) {
					t.Errorf("a node was found at an address of no use: %s", payload)
				}
			}
		})
	}
}

// TestLinkLocal forms a cluster on hosts that have only link-local addresses, which gossip can't use.
func TestLinkLocal(t *testing.T) {
	ctx := bounded(t, time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	var nodes []*nodeAt
	for i := range 3 {
		nodes = append(nodes, c.node(c.walled(ctx, 1+i, "-4 addr flush dev eth0"), forming...))
	}
	formed(ctx, t, nodes...)
}

// TestLateLink starts a node before its host has a network.
func TestLateLink(t *testing.T) {
	ctx := bounded(t, time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	late := c.walled(ctx, 3)
	must(t, late.Link(ctx, false))
	nodes := []*nodeAt{c.node(c.walled(ctx, 1), forming...), c.node(c.walled(ctx, 2), forming...), c.node(late, forming...)}
	nodes[2].says(ctx, t, 0, "forming the cluster")
	must(t, late.Link(ctx, true))
	formed(ctx, t, nodes...)
	gossiping(ctx, t, nodes...)
}

// TestOneHost forms a cluster of nodes that share port 5353.
func TestOneHost(t *testing.T) {
	for name, host := range map[string]struct {
		listen string
		online bool
	}{
		"with a network":      {"0.0.0.0", true},
		"without a network":   {"0.0.0.0", false},
		"listening privately": {"127.0.0.1", true},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := bounded(t, time.Minute)
			c := newCluster(ctx, t, newNet(ctx, t))
			h := c.walled(ctx, 1)
			must(t, h.Link(ctx, host.online))
			var nodes []*nodeAt
			for i := range 3 {
				nodes = append(nodes, c.nodeNamed(h, fmt.Sprint("node", i), apiPort+10*i, append([]string{
					"--peer-listen", fmt.Sprint(host.listen, ":", peerPort+10*i), "--gossip-listen", fmt.Sprint(host.listen, ":", gossipPort+10*i),
				}, forming...)...))
			}
			formed(ctx, t, nodes...)
		})
	}
}

// avahi runs Debian's avahi-daemon on a host, with a /run of its own. settings go into its section [server].
func (c *cluster) avahi(ctx context.Context, h *netns.Host, settings string) *process {
	c.t.Helper()
	config := filepath.Join(c.t.TempDir(), "avahi.conf")
	must(c.t, os.WriteFile(config, []byte("[server]\nenable-dbus=no\nhost-name="+h.Name()+"\n"+settings+"\n"), 0o644))
	// ip netns exec gives the shell a mount namespace of its own.
	p := c.start(h.Name(), "avahi on "+h.Name(), "sh", "-c",
		`mount -t tmpfs tmpfs /run && exec avahi-daemon --no-drop-root --no-chroot --no-rlimits --file "$0"`, config)
	p.says(ctx, c.t, 0, "Server startup complete")
	return p
}

// resolves asks the Avahi process for a host name, by the protocol of libnss-mdns.
func (p *process) resolves(name string) (string, error) {
	conn, err := net.Dial("unix", fmt.Sprintf("/proc/%d/root/run/avahi-daemon/socket", p.cmd.Process.Pid))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	var answer bytes.Buffer
	if _, err = fmt.Fprintf(conn, "RESOLVE-HOSTNAME-IPV4 %s\n", name); err == nil {
		_, err = answer.ReadFrom(conn)
	}
	return answer.String(), err
}

// TestAvahi checks that nodes and Avahi share port 5353, and that both still work.
func TestAvahi(t *testing.T) {
	ctx := bounded(t, time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	var nodes []*nodeAt
	var daemons []*process
	for i := range 3 {
		h := c.walled(ctx, 1+i)
		daemons = append(daemons, c.avahi(ctx, h, ""))
		nodes = append(nodes, c.node(h, forming...))
	}
	formed(ctx, t, nodes...)
	announced := fmt.Sprintf("exonode-%.40s-%s.local", nodes[1].id, netns.InterfaceIndex)
	for _, name := range []string{"n2.local", announced} {
		if answer, err := daemons[0].resolves(name); !strings.HasSuffix(answer, " 10.77.0.2\n") {
			t.Errorf("Avahi resolves %s to %q (%v)", name, answer, err)
		}
	}
}

// TestPortNotShared checks that a node still finds others if Avahi keeps port 5353 to itself.
func TestPortNotShared(t *testing.T) {
	ctx := bounded(t, time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	first := c.node(c.host(ctx, 1), "--mdns", "--bootstrap-expect", "1")
	awaitReady(ctx, t, first)
	h := c.host(ctx, 2)
	c.avahi(ctx, h, "disallow-other-stacks=yes")
	c.checks(ctx, h, "--mdns").has("discovery", "warning", "address already in use", "disallow-other-stacks=no")
	second := c.node(h, "--mdns")
	second.says(ctx, t, 0, "level=WARN", "mdns is unavailable", "5353")
	awaitReady(ctx, t, second)
}

// noise returns packets that no node would send: random, huge, incomplete, and with the IDs of absent nodes.
func noise(t *testing.T, genesis [32]byte) (packets [][]byte) {
	const service = "_exonode._tcp.local."
	pack := func(m dns.Msg) {
		m.Compress = true
		data, err := m.Pack()
		must(t, err)
		packets = append(packets, data)
	}
	question := dns.Question{Name: service, Qtype: dns.TypePTR, Qclass: dns.ClassINET}
	pack(dns.Msg{Question: slices.Repeat([]dns.Question{question}, 10000)})
	pack(dns.Msg{MsgHdr: dns.MsgHdr{Truncated: true}, Question: slices.Repeat([]dns.Question{question}, 1000)})
	packets = append(packets, nil, []byte("\x00\x00\x84\x00\x00\x01\x00\x00\x00\x00\x00\x00\x08_exonode\xc0\x0c")) // a name that loops
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{1, 100, 9000, 65000} {
		packets = append(packets, make([]byte, size))
		_, _ = random.Read(packets[len(packets)-1]) // never fails
	}
	for i := range 50 {
		var records []dns.RR
		for _, text := range []string{
			"%[1]s PTR x%[2]d.%[1]s", "x%[2]d.%[1]s SRV 0 0 1%[2]d x%[2]d.local.",
			"x%[2]d.%[1]s TXT v=1 g=%[3]s id=absent%[2]d port=1%[2]d",
		} {
			rr, err := dns.NewRR(fmt.Sprintf(text, service, i, hex.EncodeToString(genesis[:8])))
			must(t, err)
			records = append(records, rr)
		}
		records = append(records, &dns.A{Hdr: dns.RR_Header{Name: fmt.Sprintf("x%d.local.", i), Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 120}, A: net.IPv4(10, 77, 0, 66)})
		pack(dns.Msg{MsgHdr: dns.MsgHdr{Response: true}, Answer: records})
		pack(dns.Msg{MsgHdr: dns.MsgHdr{Response: true}, Answer: records[:1]})
		pack(dns.Msg{Question: []dns.Question{question}})
	}
	return packets
}

// TestNoise forms a cluster amid bad packets. The nodes must send and record little because of them.
func TestNoise(t *testing.T) {
	ctx := bounded(t, time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	noisy := c.host(ctx, 66)
	conn, err := noisy.ListenPacket(ctx, "udp4", noisy.At(5353))
	must(t, err)
	defer conn.Close()
	hosts := []*netns.Host{c.host(ctx, 1), c.host(ctx, 2), c.host(ctx, 3)}
	sent, err := hosts[0].CountSent(ctx, "-p", "udp", "-m", "multiport", "--ports", "5353")
	must(t, err)
	packets, began := noise(t, c.read().Hash), time.Now()
	var nodes []*nodeAt
	// The third node starts once the first has tried an absent one.
	for _, h := range hosts[:2] {
		nodes = append(nodes, c.node(h, forming...))
	}
	rounds := 0
	eventually(ctx, t, "the cluster forms", func(ctx context.Context) error {
		for _, p := range packets {
			_, err := conn.WriteTo(p, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353})
			must(t, err)
		}
		rounds++
		if _, ok := nodes[0].log.find(0, "10.77.0.66:1"); ok && len(nodes) == 2 {
			nodes = append(nodes, c.node(hosts[2], forming...))
		}
		return nodes[0].ready(ctx)
	})
	formed(ctx, t, nodes...)
	n, err := sent(ctx)
	must(t, err)
	// Per second, a node sends 10 answers, and an announcement and a query for each IP version. The rest is a margin.
	seconds := int(time.Since(began).Seconds()) + 1
	t.Logf("%d packets in, %d out in %d s", rounds*len(packets), n, seconds)
	if n == 0 || n > 20*seconds {
		t.Errorf("the node sent %d packets in %d s", n, seconds)
	}
	absent := slices.DeleteFunc(found(ctx, nodes[0]), func(p string) bool { return !strings.Contains(p, "absent") })
	if len(absent) == 0 || len(absent) > 3*8 {
		t.Errorf("the chain has %d absent nodes, want 1 to 8 per node", len(absent))
	}
	for _, line := range nodes[0].log.all() {
		if len(line) > 2000 {
			t.Fatalf("the log has a line of %d bytes: %.200s", len(line), line)
		}
	}
}

// TestHugeQuery checks that the library's server answers a plain query by unicast, and never sees a huge one.
func TestHugeQuery(t *testing.T) {
	ctx := bounded(t, time.Minute)
	c := newCluster(ctx, t, newNet(ctx, t))
	awaitReady(ctx, t, c.node(c.host(ctx, 1), "--mdns", "--bootstrap-expect", "1"))
	h := c.host(ctx, 2)
	conn, err := h.ListenPacket(ctx, "udp4", h.At(0))
	must(t, err)
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	must(t, conn.SetDeadline(deadline))
	// The top bit of the class makes the answer repeat the query's ID.
	one := []dns.Question{{Name: "_exonode._tcp.local.", Qtype: dns.TypePTR, Qclass: dns.ClassINET | 1<<15}}
	padding := &dns.TXT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeTXT}, Txt: slices.Repeat([]string{"padding"}, 1000)}
	queries := []dns.Msg{
		{Question: slices.Repeat(one, 33)},
		{Question: one, Extra: []dns.RR{padding}},
		{Question: one, MsgHdr: dns.MsgHdr{Response: true}},
		{Question: one},
	}
	for i, q := range queries {
		q.Id, q.Compress = uint16(i), true
		data, err := q.Pack()
		must(t, err)
		_, err = conn.WriteTo(data, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353})
		must(t, err)
	}
	data := make([]byte, 1<<16)
	n, _, err := conn.ReadFrom(data)
	must(t, err)
	var answer dns.Msg
	must(t, answer.Unpack(data[:n]))
	if int(answer.Id) != len(queries)-1 {
		t.Errorf("the node answered query %d", answer.Id)
	}
}
