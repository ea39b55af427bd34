package node

import (
	"crypto/x509"
	"net/netip"
	"strings"
	"testing"
)

func TestOwnName(t *testing.T) {
	dns := map[string]string{
		"10.0.0.1": "10.0.0.1", "a.example.com": "10.0.0.1 2001:db8::1", "a": "10.0.0.1", "b.example.com": "10.0.0.2",
		"all-the-nodes.example.com": "10.0.0.1 10.0.0.2", "pod-0.peers.svc": "10.0.0.1", "debian": "127.0.1.1",
	}
	lookup := func(name string) (addrs []netip.Addr) {
		for text := range strings.FieldsSeq(dns[name]) {
			addrs = append(addrs, netip.MustParseAddr(text))
		}
		return addrs
	}
	for _, c := range []struct{ what, names, address, hostname, want string }{
		{"a shared certificate", "b.example.com a a.example.com all-the-nodes.example.com", "10.0.0.1", "ip-10-0-0-1", "a.example.com"},
		{"only a name for all nodes", "all-the-nodes.example.com", "10.0.0.1", "a", ""},
		{"a wildcard", "service *.peers.svc", "10.0.0.1", "pod-0", "pod-0.peers.svc"},
		{"a wildcard without a record", "*.example.org", "10.0.0.1", "pod-0", ""},
		{"a name that resolves to loopback", "debian10 debian", "10.0.0.1", "Debian.lan", "debian"},
		{"a node on loopback", "a.example.com localhost", "127.0.0.1", "a", "localhost"},
		{"a host without a name", "localhost", "10.0.0.1", "localhost", ""},
	} {
		if got := ownName(&x509.Certificate{DNSNames: strings.Fields(c.names)}, c.address, c.hostname, lookup); got != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
}
