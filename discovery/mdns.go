package discovery

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/timing/backoff"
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
	// Wanted reports whether this node looks for others. Otherwise it sends no queries, and ignores
	// announcements, which any host can forge. It must be safe for concurrent use; nil means always.
	Wanted func() bool
	// Own, if not nil, gets the addresses that are announced under NodeID, by this host or by another.
	Own func(addr string)
}

const (
	service     = "_exonode._tcp"
	serviceName = service + ".local."

	queryFirst = time.Second
	queryMax   = 10 * time.Second
	// serveAgain is the pause before another attempt to open port 5353.
	serveAgain = 30 * time.Second
	// deafAfter is the number of queries in a row that must vanish before the log blames the firewall.
	deafAfter = 3
)

var nodeIDs = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[-._:A-Za-z0-9]{1,128}$`)
})

// clusterField returns the field of the TXT record that names a cluster.
func clusterField(genesis [32]byte) string { return "g=" + hex.EncodeToString(genesis[:8]) }

// text returns the TXT record. Released versions accept only these four fields, in this order.
func (c MDNS) text() []string {
	return []string{"v=" + strconv.Itoa(c.Protocol), clusterField(c.Genesis), "id=" + c.NodeID, "port=" + strconv.Itoa(int(c.Port))}
}

// multicast runs a responder and a search on the host's current interfaces.
type multicast struct {
	cfg  MDNS
	rand func() float64
	log  *slog.Logger
}

func newMulticast(cfg MDNS, rand func() float64, logger *slog.Logger) (*multicast, error) {
	switch {
	case !nodeIDs().MatchString(cfg.NodeID):
		return nil, fmt.Errorf("mdns: node id %q: want 1 to 128 of letters, digits, dash, dot, underscore and colon", cfg.NodeID)
	case cfg.Port == 0:
		return nil, errors.New("mdns: no port to announce")
	}
	if cfg.Wanted == nil {
		cfg.Wanted = func() bool { return true }
	}
	return &multicast{cfg: cfg, rand: rand, log: logger}, nil
}

// run starts afresh whenever the interfaces change: the library's servers have fixed addresses, and a
// node must announce itself after such a change (RFC 6762, section 8).
func (m *multicast) run(ctx context.Context, sink func(Event)) {
	s := newSearch(m.cfg, sink)
	for down := false; ctx.Err() == nil; {
		links, err := interfaces()
		r, failed := respond(m.cfg, links)
		if err = errors.Join(err, failed); err != nil && !down {
			m.log.Warn("mdns is unavailable; will retry", "error", err)
		}
		down = err != nil

		session, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		if len(r.servers) > 0 {
			wg.Go(func() { pace(session, r.asked, m.rand, func() { m.sent(r.announce()) }) })
		}
		if len(links) > 0 {
			wg.Go(func() { m.look(session, s, links) })
		}
		awaitChange(ctx, links, failed != nil)
		cancel()
		wg.Wait()
		if ctx.Err() != nil {
			m.sent(r.goodbye())
		}
		r.close()
	}
}

func (m *multicast) sent(err error) {
	if err != nil {
		m.log.Debug("failed to send by mdns", "error", err)
	}
}

// look queries with growing pauses while the node wants to find others.
func (m *multicast) look(ctx context.Context, s *search, links []link) {
	again := backoff.Delays{First: queryFirst, Max: queryMax, Rand: m.rand}
	for n, deaf := 0, 0; ctx.Err() == nil; {
		if !m.cfg.Wanted() {
			n = 0
			again.Reset()
			_ = backoff.Sleep(ctx, queryFirst) // the loop checks ctx
			continue
		}
		result := s.query(ctx, links, n, again.Next())
		n++
		m.sent(result.failed)
		if len(result.deaf) < len(links) || len(s.known) > 0 {
			deaf = 0
			continue
		}
		deaf++
		if deaf == deafAfter {
			m.log.Warn("mdns does not hear its own queries", "hint", "open UDP port 5353 in this host's firewall, or set --seeds")
		}
	}
}
