package certfile

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/outbound"
)

// Client holds a client's certificate and the authorities that it trusts. A replacement of either takes over
// once it has worked with the server. Safe for concurrent use, after the calls that load its files.
type Client struct {
	pair  *reread.File[*tls.Certificate]
	roots *reread.File[bundle]
	// pinned is the digest of the only certificate to trust, or nil.
	pinned *[sha256.Size]byte
	// now is the clock by which the server's certificate must be valid, or nil for time.Now.
	now func() time.Time

	mu      sync.Mutex // guards configs
	configs map[parts]*tls.Config
}

type parts struct {
	pair  *tls.Certificate
	roots *x509.CertPool
}

// NewClient returns a client without a certificate, which trusts the system's authorities.
func NewClient() *Client {
	return &Client{pair: reread.Fixed[*tls.Certificate](nil), roots: reread.Fixed(bundle{}), configs: make(map[parts]*tls.Config)}
}

// LoadPair reads the client's certificate and key, in PEM form. After an error, the client is unchanged.
func (c *Client) LoadPair(set *reread.Set, cert, key string) error {
	source := pair(set, cert, key)
	source.Trial = true
	loaded, err := reread.Load(set, source)
	if err != nil {
		return err
	}
	c.pair = loaded
	set.AddDates(func() []reread.Dated { return clientDates(loaded.Value(), cert) })
	return nil
}

// LoadAuthorities reads the certificates to trust instead of the system's. After an error, the client is unchanged.
func (c *Client) LoadAuthorities(set *reread.Set, path string) error {
	loaded, err := reread.Load(set, authorities(path))
	if err != nil {
		return err
	}
	c.roots = loaded
	set.AddDates(func() []reread.Dated {
		last := loaded.Value().last
		return []reread.Dated{dated(last, "the trusted authority "+nameOf(last), path)}
	})
	c.now = set.Time
	return nil
}

// Config returns the configuration in use, or nil if the client has no files. It returns the same
// pointer until a replacement takes over. Don't change it.
func (c *Client) Config() *tls.Config { return c.config(parts{c.pair.Value(), c.roots.Value().pool}) }

func (c *Client) config(p parts) *tls.Config {
	if p == (parts{}) && c.pinned == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.configs[p] == nil {
		const keep = 16
		if len(c.configs) == keep {
			clear(c.configs)
		}
		cfg := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: p.roots, Time: c.now}
		if p.pair != nil { // with Certificates, package tls might withhold it
			cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.pair, nil }
		}
		if c.pinned != nil {
			cfg.InsecureSkipVerify = true // of names and issuers, which a pinned certificate needn't have
			cfg.VerifyConnection = c.verifyPinned
		}
		c.configs[p] = cfg
	}
	return c.configs[p]
}

// Try is reread.File.Try for both values. It tries the replacements first.
func (c *Client) Try(use func(*tls.Config) error) error {
	return c.pair.Try(func(pair *tls.Certificate) error {
		return c.roots.Try(func(roots bundle) error { return use(c.config(parts{pair, roots.pool})) })
	})
}

// Check reads the files now.
func (c *Client) Check() {
	c.pair.Check()
	c.roots.Check()
}

// Changes reports whether the configuration can change.
func (c *Client) Changes() bool { return c.pair.Changes() || c.roots.Changes() }

// Waiting returns when the last replacement on trial was found, or the zero time if there is none.
func (c *Client) Waiting() time.Time {
	a := c.pair.Waiting()
	b := c.roots.Waiting()
	if a.After(b) {
		return a
	}
	return b
}

// Transports makes sure that requests use no connection that was made with another configuration. The
// zero value is usable. Safe for concurrent use.
type Transports struct {
	// Proxy replaces the environment's proxy, unless it is nil.
	Proxy func(*http.Request) (*url.URL, error)

	mu   sync.Mutex // guards the fields below
	cfg  *tls.Config
	last *outbound.Transport
}

// For returns a transport with a configuration, which may be nil.
func (t *Transports) For(cfg *tls.Config) *outbound.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil || t.cfg != cfg {
		if t.last != nil {
			t.last.Retire()
		}
		t.cfg = cfg
		t.last = outbound.New(func(s *http.Transport) {
			s.TLSClientConfig = cfg
			if t.Proxy != nil {
				s.Proxy = t.Proxy
			}
		})
	}
	return t.last
}
