// Package discovery finds addresses where peers may listen, by multicast DNS and from seeds. An
// address proves nothing: the transport's handshake tells which node answers there.
//
// This package is not meant for use in other programs.
// To work with a cluster, use [github.com/exonode/exonode/client].
//
// The package doesn't connect to the addresses, and remembers nothing across restarts. Package node
// records what it reports as discovery.found and discovery.lost.
package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// Method is how a candidate was found.
type Method string

// The methods.
const (
	ByMDNS Method = "mdns"
	BySeed Method = "seed" // a seed that is an address
	ByDNS  Method = "dns"  // a seed that is a name
)

// Candidate is an address where a peer may listen.
type Candidate struct {
	// Addr is host:port. The host is an IP address, with a zone if it is link-local IPv6.
	Addr   string
	Method Method
	// NodeID is the node ID in the announcement, or "" for a seed.
	NodeID string
	// Seen is when the address was last announced or resolved.
	Seen time.Time
}

// Event reports that a candidate was found or lost.
type Event struct {
	Candidate
	// Lost is set if the node has left many queries unanswered, or if the name resolves to other
	// addresses.
	Lost bool
}

// Config configures New. Without seeds and MDNS, nothing is found.
type Config struct {
	// Seeds are addresses or DNS names, with or without a port. See ParseSeed.
	Seeds []string
	// DefaultPort is for seeds without one.
	DefaultPort uint16
	// Resolver resolves names. The default is net.DefaultResolver.
	Resolver Resolver
	// MDNS is nil if multicast DNS is off.
	MDNS *MDNS
	// Rand returns jitter in [0,1). The default is math/rand/v2.
	Rand func() float64
	// Log is required.
	Log *slog.Logger
}

// Discovery looks for candidates while Run runs.
type Discovery struct {
	cfg   Config
	seeds []Seed
	mdns  *multicast // nil if it is off
	// tried has a channel per seed, which is closed once the first attempt has reported its addresses, or has failed.
	tried []chan struct{}

	// mu protects found, and serialises calls of the sink.
	mu    sync.Mutex
	found map[key]Candidate
}

// key identifies a candidate. An address may be found in several ways.
type key struct {
	addr   string
	method Method
	origin string // the name that resolved to it
}

// New returns an error that wraps ErrSeed if a seed can't be parsed.
func New(cfg Config) (*Discovery, error) {
	if cfg.Log == nil {
		return nil, errors.New("discovery: Config.Log is nil")
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Float64
	}
	d := &Discovery{cfg: cfg, found: make(map[key]Candidate)}
	for _, text := range cfg.Seeds {
		s, err := ParseSeed(text, cfg.DefaultPort)
		if err != nil {
			return nil, fmt.Errorf("discovery: %w", err)
		}
		d.seeds = append(d.seeds, s)
		d.tried = append(d.tried, make(chan struct{}))
	}
	if cfg.MDNS != nil {
		r, err := newMulticast(*cfg.MDNS, cfg.Rand, cfg.Log)
		if err != nil {
			return nil, fmt.Errorf("discovery: %w", err)
		}
		d.mdns = r
	}
	return d, nil
}

// Run looks for candidates until ctx ends, and then returns nil. It retries after network errors. It
// calls sink when a candidate appears or disappears, one call at a time. sink may block, but must not
// call d. Call Run only once.
func (d *Discovery) Run(ctx context.Context, sink func(Event)) error {
	var wg sync.WaitGroup
	for i, s := range d.seeds {
		tried := sync.OnceFunc(func() { close(d.tried[i]) })
		wg.Go(func() { d.runSeed(ctx, s, sink, tried) })
	}
	if d.mdns != nil {
		wg.Go(func() {
			d.mdns.run(ctx, func(e Event) { d.report(e, "", sink) })
		})
	}
	wg.Wait()
	return nil
}

// AwaitSeeds waits until Run has tried to resolve each seed once, or until ctx ends. It is safe for concurrent use.
func (d *Discovery) AwaitSeeds(ctx context.Context) error {
	for _, tried := range d.tried {
		select {
		case <-tried:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Candidates returns the present candidates, one per address, ordered by address. It is safe for
// concurrent use.
func (d *Discovery) Candidates() []Candidate {
	d.mu.Lock()
	defer d.mu.Unlock()
	byAddr := make(map[string]Candidate)
	for _, c := range d.found {
		have, ok := byAddr[c.Addr]
		if !ok || better(c, have) {
			byAddr[c.Addr] = c
		}
	}
	return slices.SortedFunc(maps.Values(byAddr), func(a, b Candidate) int {
		return strings.Compare(a.Addr, b.Addr)
	})
}

// better reports whether a is preferred to b, which has the same address. Candidates with a node ID
// come first.
func better(a, b Candidate) bool {
	if (a.NodeID != "") != (b.NodeID != "") {
		return a.NodeID != ""
	}
	return a.Method < b.Method
}

// report records e, and calls sink if that changes the candidates.
func (d *Discovery) report(e Event, origin string, sink func(Event)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	k := key{e.Addr, e.Method, origin}
	have, known := d.found[k]
	switch {
	case e.Lost && !known:
		return
	case e.Lost:
		delete(d.found, k)
	default:
		d.found[k] = e.Candidate
		if known && have.NodeID == e.NodeID {
			return
		}
	}
	sink(e)
}
