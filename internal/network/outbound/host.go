package outbound

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lookupFresh is how long new connections share the answer to a lookup.
	lookupFresh = time.Second
	// lookupTimeout limits a lookup.
	lookupTimeout = 3 * time.Second
)

// LookupFunc returns the IP addresses of a host name.
type LookupFunc func(ctx context.Context, name string) ([]string, error)

// TestNames replaces the system's resolver while it is set. Only package outboundtest sets it.
var TestNames atomic.Pointer[LookupFunc]

// Host chooses among the IP addresses of a host name, each of which may lead to another server. New connections go to the
// preferred address until it fails. It is safe for concurrent use.
//
// A frozen server still accepts connections. So the caller must report the attempts that fail after they have connected.
type Host struct {
	name, port string

	mu sync.Mutex // guards the fields below
	// addresses begins with the preferred address, and ends with the one that failed last.
	addresses []hostAddress
	lookedUp  time.Time
	failures  uint64 // of dials and attempts
	turn      uint64 // the number of failures that Failed has counted
}

type hostAddress struct {
	ip     string
	failed uint64 // the value of Host.failures after its last failure, or 0
}

// NewHost returns the Host of a host and port. The host may be an IP address.
func NewHost(hostPort string) *Host {
	name, port, _ := net.SplitHostPort(hostPort) // an empty name fails in Dial
	return &Host{name: name, port: port}
}

// Servers returns how many servers the name had at the last lookup, or 0 before the first. A server may have one address
// of each family.
func (h *Host) Servers() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	v6 := 0
	for _, a := range h.addresses {
		if ip, _ := netip.ParseAddr(a.ip); ip.Is6() {
			v6++
		}
	}
	return max(v6, len(h.addresses)-v6)
}

// LookUp asks for the name's addresses, unless it has just done so. It returns them in the order of preference.
func (h *Host) LookUp(ctx context.Context) ([]string, error) {
	h.mu.Lock()
	fresh := time.Since(h.lookedUp) < lookupFresh
	h.mu.Unlock()
	if !fresh {
		found, err := resolve(ctx, h.name)
		if err != nil {
			return nil, err
		}
		h.replace(found)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	var ips []string
	for _, a := range h.addresses {
		ips = append(ips, a.ip)
	}
	return ips, nil
}

// resolve returns at least one address, or an error.
func resolve(ctx context.Context, name string) ([]string, error) {
	if _, err := netip.ParseAddr(name); err == nil {
		return []string{name}, nil
	}
	if replaced := TestNames.Load(); replaced != nil {
		return (*replaced)(ctx, name)
	}
	if TestNetwork.Load() != nil {
		return []string{name}, nil // that network connects by name
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupIPAddr(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	var ips []string
	for _, a := range found {
		ips = append(ips, a.String())
	}
	return ips, nil
}

// replace takes over the answer to a lookup. Known addresses keep their order, since many name servers shuffle each answer.
func (h *Host) replace(found []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lookedUp = time.Now()
	h.addresses = slices.DeleteFunc(h.addresses, func(a hostAddress) bool { return !slices.Contains(found, a.ip) })
	for _, ip := range found {
		if h.index(ip) < 0 {
			h.addresses = append(h.addresses, hostAddress{ip: ip})
		}
	}
	h.sort()
}

// index returns the position of an address, or -1. The caller holds mu.
func (h *Host) index(ip string) int {
	return slices.IndexFunc(h.addresses, func(a hostAddress) bool { return a.ip == ip })
}

// sort restores the order of the addresses. The caller holds mu.
func (h *Host) sort() {
	slices.SortStableFunc(h.addresses, func(a, b hostAddress) int { return cmp.Compare(a.failed, b.failed) })
}

// demote moves an address behind all others. The caller holds mu.
func (h *Host) demote(ip string) {
	if i := h.index(ip); i >= 0 {
		h.failures++
		h.addresses[i].failed = h.failures
		h.sort()
	}
}

// preferred returns the first address, or "". The caller holds mu.
func (h *Host) preferred() string {
	if len(h.addresses) == 0 {
		return ""
	}
	return h.addresses[0].ip
}

// Turn is the time between two failures of a Host. If concurrent attempts fail at one address, they move the Host on only
// once, because they began in the same turn.
type Turn struct {
	number uint64
	ip     string
}

// Turn returns the current turn. Call it before an attempt.
func (h *Host) Turn() Turn {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Turn{h.turn, h.preferred()}
}

// Used returns the address at which an attempt has most likely ended, or "" before the first lookup.
func (h *Host) Used(t Turn) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t.number != h.turn && t.ip != "" {
		return t.ip
	}
	return h.preferred() // Dial may have passed over t.ip
}

// Failed reports that an attempt has failed. If it returns true, the next connection may go to another address, and the caller
// must stop using its open ones. That includes a name with one address, which may have another by now.
func (h *Host) Failed(t Turn) (moved bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t.number != h.turn {
		return false
	}
	h.turn++
	h.demote(h.preferred())
	_, err := netip.ParseAddr(h.name)
	isName := err != nil
	return isName
}
