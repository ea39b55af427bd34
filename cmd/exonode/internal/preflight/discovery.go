package preflight

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

// seedAnswer is the response from an address that a seed or mDNS has led to.
type seedAnswer struct {
	addr string
	// via is "mDNS", the seed's DNS name, or "" if the seed is the address.
	via string
	node.About
	err error
}

const viaMDNS = "mDNS"

// seedTimeout is how long a seed's name may take to resolve, and its nodes to respond.
const seedTimeout = 5 * time.Second

// askSeeds asks the nodes at all addresses of the seeds. self may be nil.
func askSeeds(ctx context.Context, cluster *node.ClusterFile, self *transport.Identity, seeds []string) []seedAnswer {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	answers := make([][]seedAnswer, len(seeds))
	var wg sync.WaitGroup
	for i, seed := range seeds {
		wg.Go(func() {
			name, addrs, err := resolveSeed(ctx, seed)
			if err != nil {
				answers[i] = []seedAnswer{{addr: seed, err: err}}
				return
			}
			answers[i] = make([]seedAnswer, len(addrs))
			for k, addr := range addrs {
				wg.Go(func() {
					about, err := node.AskSeed(ctx, cluster, self, addr)
					answers[i][k] = seedAnswer{addr, name, about, err}
				})
			}
		})
	}
	wg.Wait()
	return slices.Concat(answers...)
}

func resolveSeed(ctx context.Context, text string) (name string, addrs []string, err error) {
	seed, err := discovery.ParseSeed(text, node.DefaultPeerPort)
	ips := []netip.Addr{seed.Addr}
	if err == nil && seed.Name != "" {
		ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", seed.Name)
	}
	for _, ip := range ips {
		addrs = append(addrs, netip.AddrPortFrom(ip.Unmap(), seed.Port).String())
	}
	return seed.Name, addrs, err
}

// askAnnounced asks the nodes that mDNS has found. It returns one answer per node, since a node needs only one
// address that works.
func askAnnounced(ctx context.Context, cluster *node.ClusterFile, self *transport.Identity, nodes []discovery.Candidate) (answers []seedAnswer) {
	var addrs []string
	for _, c := range nodes {
		addrs = append(addrs, c.Addr)
	}
	index := make(map[string]int) // by node ID
	for i, a := range askSeeds(ctx, cluster, self, addrs) {
		a.via = viaMDNS
		if k, ok := index[nodes[i].NodeID]; !ok {
			index[nodes[i].NodeID] = len(answers)
			answers = append(answers, a)
		} else if answers[k].err != nil && a.err == nil {
			answers[k] = a
		}
	}
	return answers
}

// judgeMDNS explains the result of discovery.SurveyMDNS. first says whether the node may be its cluster's first,
// so that silence is no sign of a problem.
func judgeMDNS(s discovery.Survey, err error, first bool) Finding {
	const check = "discovery"
	nodes := make(map[string]bool)
	for _, c := range s.Nodes {
		nodes[c.NodeID] = true
	}
	switch {
	case err != nil:
		return Warning(check, "bring up an interface with multicast (ip link set NAME up multicast on), or set --seeds", "mDNS is unavailable: %v", err)
	case s.Busy != nil:
		return Warning(check, "let the other responder share the port (Avahi: disallow-other-stacks=no), or set --seeds",
			"other nodes can't find this one by mDNS, because UDP port 5353 can't be opened: %s", SeedProblem(s.Busy))
	case len(nodes) > 0:
		return Passed(check, "mDNS finds %s", plural.Of(len(nodes), "node"))
	case len(s.Deaf) == len(s.Interfaces):
		return Warning(check, "open UDP port 5353 in this host's firewall, for multicast to 224.0.0.251 and ff02::fb, or set --seeds",
			"mDNS finds no node, and does not hear its own queries on %s: a firewall probably drops UDP 5353", strings.Join(s.Deaf, ", "))
	}
	text := "mDNS finds no node of this cluster on " + strings.Join(s.Interfaces, ", ")
	remedy := "start the other nodes with --mdns, and open UDP port 5353 on their hosts; if the network has no multicast, as in most clouds, or they are in another subnet, set --seeds"
	if len(s.Deaf) > 0 {
		text += fmt.Sprintf(" (a firewall probably drops UDP 5353 on %s)", strings.Join(s.Deaf, ", "))
		remedy = "open UDP port 5353 in this host's firewall; " + remedy
	}
	if s.Foreign {
		text += ", only nodes of other clusters"
		remedy = "use the same cluster file as the other nodes; " + remedy
	}
	if first {
		return Passed(check, "%s; that is normal for the first node, but if others run, check UDP 5353 and multicast between the hosts", text)
	}
	return Warning(check, remedy, "%s", text)
}

// unreachableRemedy returns the remedy for the likely cause of a seed's error.
func unreachableRemedy(s seedAnswer) string {
	const unless = "unless that node is this one or has yet to start, "
	_, port, _ := net.SplitHostPort(s.addr)
	_, unresolved := errors.AsType[*net.DNSError](s.err)
	switch {
	case unresolved:
		return "correct the name in --seeds, or this host's DNS settings; some names resolve only once a node runs"
	case s.via == viaMDNS:
		return "open TCP port " + port + " in the firewalls, and check that node's --peer-listen and --advertise"
	case errors.Is(s.err, syscall.ECONNREFUSED):
		return unless + "compare the port with its --peer-listen, and check that no firewall rejects TCP port " + port
	}
	return unless + "check its address, and open TCP port " + port + " in the firewalls"
}
