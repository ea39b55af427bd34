package client

import (
	"context"
	"crypto/tls"
	"net/http"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/network/outbound"
)

// probeIdle is how long the prober keeps a connection. That spares a slow cluster most handshakes, and is too short for a
// firewall to forget the connection.
const probeIdle = 10 * time.Second

// askNode sends one of the prober's probes. Any response is a success, but only one with the status 200 has an answer.
func (c *Client) askNode(ep *endpoint) (probeAnswer, error) {
	if err := c.detector.rests.check(ep.hostPort); err != nil {
		return probeAnswer{}, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, pingTimeout)
	defer cancel()
	req, err := livezRequest(ctx, ep.base)
	if err != nil {
		return probeAnswer{}, err
	}
	over := c.cfg.Transport
	if c.ownHTTP != nil {
		over = c.ownHTTP.probes.current(c.ownHTTP)
	}
	asked := time.Now()
	res, err := over.RoundTrip(req)
	if err != nil {
		return probeAnswer{}, err
	}
	discard(res)
	if res.StatusCode != http.StatusOK {
		return probeAnswer{}, nil
	}
	return probeAnswer{asked: asked, took: time.Since(asked), leader: leaderIn(res.Header)}, nil
}

func leaderIn(h http.Header) leaderClaim {
	switch h.Get(api.LeaderHeader) {
	case "true":
		return hasLeader
	case "false":
		return noLeader
	}
	return leaderUnstated
}

// probePool has the prober's own connections, so that a probe doesn't queue behind an upload.
type probePool struct {
	mu   sync.Mutex          // guards the fields below
	pool *outbound.Transport // nil before the first probe
	tls  *tls.Config
}

// current returns the connections that have the transport's configuration of TLS.
func (p *probePool) current(t *transport) *outbound.Transport {
	p.mu.Lock()
	defer p.mu.Unlock()
	cfg := t.config()
	if p.pool != nil && cfg == p.tls {
		return p.pool
	}
	p.tls = cfg
	p.pool = outbound.New(func(s *http.Transport) { // the previous pool's connections expire
		t.configure(s)
		s.TLSClientConfig = cfg
		s.Proxy = t.proxy
		s.IdleConnTimeout = probeIdle
	})
	return p.pool
}
