package discovery

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/mdns"

	"github.com/exonode/exonode/internal/backoff"
)

// MDNS configures multicast DNS. The node announces itself under _exonode._tcp.local and looks for
// other nodes with the same genesis.
type MDNS struct {
	// Genesis is the hash of the genesis document. The node announces a shortened form of it,
	// and ignores the announcements of other clusters.
	Genesis [32]byte
	// NodeID is the node ID to announce: 1 to 128 letters, digits and "-._:".
	NodeID string
	// Port is the port on which this node listens for peers.
	Port uint16
	// Protocol is the version of the peer protocol. It is announced, but not checked.
	Protocol int
	// Advertise lists the addresses to announce. If it is empty, the node announces the addresses
	// of its interfaces.
	Advertise []netip.Addr
	// Wanted reports whether this node looks for others. It sends no queries otherwise, because
	// each needs new sockets. It must be safe for concurrent use; nil means always.
	Wanted func() bool
}

const (
	service    = "_exonode._tcp"
	queryFirst = time.Second
	queryMax   = 10 * time.Second
	// maxMissed is the number of queries in a row that a node may leave unanswered.
	maxMissed = 12
	// maxKnown is the maximum number of addresses, since any host on the network can announce some.
	maxKnown = 1024
)

var (
	nodeIDs = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[-._:A-Za-z0-9]{1,128}$`)
	})
	errNoInterface = errors.New("no network interface supports multicast")
)

// multicast answers queries on each interface of the host, and queries for other nodes. One
// goroutine owns it.
type multicast struct {
	cfg     MDNS
	text    []string      // the TXT record
	lasts   time.Duration // how long a query waits for answers
	rand    func() float64
	log     *slog.Logger
	library *log.Logger

	servers map[string]*mdns.Server // by the interface's name and addresses
	known   map[string]*heard       // by address
	down    bool                    // the log says that multicast is unavailable
}

type heard struct {
	Candidate
	missed int
}

func newMulticast(cfg MDNS, rand func() float64, logger *slog.Logger) (*multicast, error) {
	switch {
	case !nodeIDs().MatchString(cfg.NodeID):
		return nil, fmt.Errorf("mdns: node id %q: want 1 to 128 of letters, digits, dash, dot, underscore and colon", cfg.NodeID)
	case cfg.Port == 0:
		return nil, errors.New("mdns: no port to announce")
	}
	return &multicast{
		cfg: cfg, rand: rand, log: logger, lasts: 500 * time.Millisecond,
		text: []string{
			"v=" + strconv.Itoa(cfg.Protocol), "g=" + hex.EncodeToString(cfg.Genesis[:8]), "id=" + cfg.NodeID, "port=" + strconv.Itoa(int(cfg.Port)),
		},
		library: slog.NewLogLogger(logger.Handler(), slog.LevelDebug), // it logs each malformed packet
		servers: make(map[string]*mdns.Server), known: make(map[string]*heard),
	}, nil
}

func (m *multicast) run(ctx context.Context, sink func(Event)) {
	defer func() { m.serve(nil) }()
	again := backoff.Delays{First: queryFirst, Max: queryMax, Rand: m.rand}
	for {
		links, err := interfaces()
		if err == nil {
			err = m.serve(links)
		}
		if err != nil && !m.down {
			m.log.Warn("mdns is unavailable; will retry", "error", err)
		}
		m.down = err != nil
		if m.cfg.Wanted == nil || m.cfg.Wanted() {
			m.query(ctx, links, sink)
		} else {
			again.Reset()
		}
		if again.Wait(ctx) != nil {
			return
		}
	}
}

// link is an interface with its addresses.
type link struct {
	net.Interface
	addrs []net.IP
}

func (l link) has(v4 bool) bool {
	return slices.ContainsFunc(l.addrs, func(ip net.IP) bool { return (ip.To4() != nil) == v4 })
}

// interfaces returns the interfaces that can multicast. Loopback is among them only if there is no
// other, as on a laptop without a network.
func interfaces() ([]link, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var links, loopback []link
	deaf := false // there is a network, but without multicast
	for _, i := range all {
		addrs, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 {
			continue
		}
		l := link{Interface: i}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok {
				l.addrs = append(l.addrs, n.IP)
			}
		}
		switch {
		case len(l.addrs) == 0:
		case i.Flags&net.FlagLoopback != 0:
			loopback = append(loopback, l)
		case i.Flags&net.FlagMulticast != 0:
			links = append(links, l)
		default:
			deaf = true
		}
	}
	if len(links) == 0 && !deaf {
		links = loopback
	}
	if len(links) == 0 {
		return nil, errNoInterface
	}
	return links, nil
}

// serve runs a server on each link, and stops the others. It returns an error if no server runs.
func (m *multicast) serve(links []link) error {
	wanted := make(map[string]bool)
	var failed error
	for _, l := range links {
		key := fmt.Sprint(l.Index, l.Name, l.addrs)
		wanted[key] = true
		if m.servers[key] != nil {
			continue
		}
		addrs := l.addrs
		if len(m.cfg.Advertise) > 0 {
			addrs = nil
			for _, a := range m.cfg.Advertise {
				addrs = append(addrs, a.AsSlice())
			}
		}
		// Every server receives the queries of all interfaces, and queriers keep one address per
		// name. So each interface has its own name.
		name := fmt.Sprintf("%s-%d", strings.Map(label, m.cfg.NodeID[:min(len(m.cfg.NodeID), 40)]), l.Index)
		zone, err := mdns.NewMDNSService(name, service, "", "exonode-"+name+".local.", int(m.cfg.Port), addrs, m.text)
		if err == nil {
			m.servers[key], err = mdns.NewServer(&mdns.Config{Zone: zone, Iface: &l.Interface, Logger: m.library})
		}
		if err != nil {
			delete(m.servers, key)
			failed = fmt.Errorf("%s: %w", l.Name, err)
		}
	}
	for key, s := range m.servers {
		if !wanted[key] {
			_ = s.Shutdown() // always nil
			delete(m.servers, key)
		}
	}
	if len(m.servers) == 0 {
		return failed
	}
	return nil
}

// label replaces characters that aren't allowed in a host name.
func label(r rune) rune {
	if strings.ContainsRune("._:", r) {
		return '-'
	}
	return r
}

// query asks on all links, and reports the nodes that were found or lost.
func (m *multicast) query(ctx context.Context, links []link, sink func(Event)) {
	entries := make(chan *mdns.ServiceEntry, maxKnown) // the library drops what doesn't fit
	var wg sync.WaitGroup
	for _, l := range links {
		wg.Go(func() {
			err := mdns.QueryContext(ctx, &mdns.QueryParam{
				Service: service, Timeout: m.lasts, Interface: &l.Interface, Entries: entries,
				DisableIPv4: !l.has(true), DisableIPv6: !l.has(false), Logger: m.library,
			})
			if err != nil {
				m.log.Debug("failed to send an mdns query", "interface", l.Name, "error", err)
			}
		})
	}
	wg.Wait() // only then does the library stop changing entries
	if ctx.Err() != nil {
		return
	}
	close(entries)
	for _, h := range m.known {
		h.missed++
	}
	for e := range entries {
		id, ok := m.accept(e)
		if !ok {
			continue
		}
		for _, addr := range addresses(e) {
			h := m.known[addr]
			if h == nil && len(m.known) >= maxKnown {
				continue
			}
			c := Candidate{Addr: addr, Method: ByMDNS, NodeID: id, Seen: time.Now()}
			m.known[addr] = &heard{Candidate: c}
			sink(Event{Candidate: c})
		}
	}
	for addr, h := range m.known {
		if h.missed >= maxMissed {
			delete(m.known, addr)
			sink(Event{Candidate: h.Candidate, Lost: true})
		}
	}
}

// accept returns the node ID in an answer, if it comes from another node of this cluster.
func (m *multicast) accept(e *mdns.ServiceEntry) (nodeID string, ok bool) {
	if len(e.InfoFields) != len(m.text) || e.InfoFields[1] != m.text[1] || e.InfoFields[3] != "port="+strconv.Itoa(e.Port) {
		return "", false
	}
	id, ok := strings.CutPrefix(e.InfoFields[2], "id=")
	return id, ok && id != m.cfg.NodeID && nodeIDs().MatchString(id)
}

// addresses returns the usable addresses in an answer.
func addresses(e *mdns.ServiceEntry) (addrs []string) {
	ips := []net.IPAddr{{IP: e.AddrV4}}
	if e.AddrV6IPAddr != nil {
		ips = append(ips, *e.AddrV6IPAddr)
	}
	for _, ip := range ips {
		if ip.IP != nil && !ip.IP.IsUnspecified() && !ip.IP.IsMulticast() {
			addrs = append(addrs, net.JoinHostPort(ip.String(), strconv.Itoa(e.Port)))
		}
	}
	return addrs
}
