package preflight

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
)

// TestDiscoveryFindings checks each cause and remedy. TestCheck in test/netns produces the causes.
func TestDiscoveryFindings(t *testing.T) {
	one, two := []string{"eth0"}, []string{"eth0", "eth1"}
	nodes := []discovery.Candidate{{NodeID: "a"}, {NodeID: "a"}, {NodeID: "b"}}
	last := func(d node.Discovery, seeds ...seedAnswer) Finding {
		found := judgeSeeds(seeds, d, false)
		return found[len(found)-1]
	}
	forming, joining := node.Discovery{MDNS: true, Expect: 3}, node.Discovery{MDNS: true}
	stranger := seedAnswer{via: viaMDNS, err: membership.ErrWrongSecret}
	for i, c := range []struct {
		got                  Finding
		result, text, remedy string
	}{
		{judgeMDNS(discovery.Survey{Interfaces: one, Nodes: nodes}, nil, false), ResultOK, "finds 2 nodes", ""},
		{judgeMDNS(discovery.Survey{Interfaces: one}, nil, true), ResultOK, "normal for the first node", ""},
		{judgeMDNS(discovery.Survey{Interfaces: two, Deaf: one}, nil, true), ResultOK, "drops UDP 5353 on eth0)", ""},
		{judgeMDNS(discovery.Survey{Interfaces: two, Deaf: one}, nil, false), ResultWarning, "drops UDP 5353 on eth0)", "this host's firewall"},
		{judgeMDNS(discovery.Survey{Interfaces: one, Deaf: one}, nil, true), ResultWarning, "its own queries", "this host's firewall"},
		{judgeMDNS(discovery.Survey{Interfaces: one}, nil, false), ResultWarning, "no node", "on their hosts"},
		{judgeMDNS(discovery.Survey{Interfaces: one, Foreign: true}, nil, false), ResultWarning, "other clusters", "same cluster file"},
		{judgeMDNS(discovery.Survey{Interfaces: one, Busy: syscall.EADDRINUSE}, nil, true), ResultWarning, "can't be opened", "share the port"},
		{judgeMDNS(discovery.Survey{}, errors.New("no interface"), true), ResultWarning, "no interface", "multicast on"},
		{last(forming), ResultOK, "", ""},
		{last(joining), ResultFailed, "no cluster to join", "--bootstrap-expect"},
		{last(joining, seedAnswer{via: "nodes.example"}), ResultOK, "found by nodes.example", ""},
		{last(joining, stranger), ResultFailed, "secret", "same cluster file"},
		{last(joining, seedAnswer{via: viaMDNS}, stranger), ResultWarning, "secret", "stop it"},
		{last(forming, seedAnswer{addr: "a:1", err: &net.DNSError{Err: "no such host"}}), ResultWarning, "no such host", "DNS settings"},
		{last(forming, seedAnswer{addr: "a:1", err: syscall.ECONNREFUSED}), ResultWarning, "refused", "--peer-listen"},
		{last(forming, seedAnswer{addr: "a:1", err: context.DeadlineExceeded}), ResultWarning, "no response", "open TCP port 1"},
	} {
		if c.got.Result != c.result || !strings.Contains(c.got.Message, c.text) || !strings.Contains(c.got.Remedy, c.remedy) {
			t.Errorf("case %d: got %+v, want %s with %q and %q", i, c.got, c.result, c.text, c.remedy)
		}
	}
}
