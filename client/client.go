package client

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/auditrun"
)

// Client is a client of one cluster. It is safe for concurrent use. Its own read methods, such as
// Get, List and Watch, come from the embedded Reader and use Config.Consistency. Use At to read at
// another level.
type Client struct {
	Reader

	cfg Config
	log *slog.Logger
	// durableLog gets the warnings of a Durable, which has no caller to tell.
	durableLog *slog.Logger
	name       string // identifies this client to the cluster: only it can get its permits again
	http       *http.Client
	endpoints  []*endpoint
	roads      *roads
	detector   *proxyDetector
	prober     *prober
	ownHTTP    *transport // nil if the caller provided one
	audited    bool       // `exonode audit run` started this process
	away       bool       // and keeps the node from answering
	calls      sync.Pool  // of *call
	histories  histories
	narrowing  narrowing

	// current is the index of the endpoint that unary calls try first.
	current atomic.Uint32
	// writing is the index of the endpoint to which a lane has last moved on. New lanes start there.
	writing atomic.Uint32
	// seen is the largest chain size that a node has reported to this client. Session reads ask for
	// it.
	seen atomic.Uint64

	// ctx ends when Close begins. wg counts the goroutines of the lanes.
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// New returns a client. It connects on first use, so New doesn't report unreachable nodes. The
// caller must close the client.
func New(cfg Config) (*Client, error) {
	configured := cfg.Workspace // withDefaults replaces ""
	durableLog := orStderr(cfg.Logger)
	cfg, urls, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg, log: cfg.Logger, durableLog: durableLog, name: newID(cfg.Rand), audited: os.Getenv(auditrun.Env) != ""}
	c.narrowing = narrowing{configured}
	c.Reader = Reader{c: c, level: cfg.Consistency}
	c.calls.New = func() any { return &call{done: make(chan struct{}, 1)} }
	c.ctx, c.cancel = context.WithCancel(context.Background())

	rt := cfg.Transport
	if rt == nil {
		c.ownHTTP = newTransport(c.tlsConfig, cfg.Proxy)
		rt = c.ownHTTP
	}
	c.detector = &proxyDetector{next: AskForSigns(rt), wait: cfg.ProxyWait}
	c.http = &http.Client{Transport: c.detector}
	for _, u := range urls {
		c.endpoints = append(c.endpoints, c.newEndpoint(u))
	}
	if mode, _, _ := auditrun.Running(); mode == auditrun.Away && auditrun.Counted(c.endpoints[0].address) {
		c.away = true
		c.cfg.RetryFor = awayFor
	}
	c.prober = newProber(c.endpoints, c.askNode)
	c.roads = newRoads(c)
	return c, nil
}

// Close ends the streams and waits for the client's goroutines. Events without an acknowledgement
// fail with an [*IncompleteError] that wraps ErrClosed. Close may be called more than once.
func (c *Client) Close() error {
	c.roads.close()
	c.cancel()
	c.wg.Wait()
	c.prober.close()
	if c.ownHTTP != nil {
		c.ownHTTP.close()
	}
	return nil
}

// Addresses returns the client's addresses as host:port or unix:PATH.
func (c *Client) Addresses() []string {
	return convert(c.endpoints, func(ep *endpoint) string { return ep.address })
}

// endpointAt returns the endpoint with an address, in the form of Addresses or of Config.Addresses.
func (c *Client) endpointAt(address string) (*endpoint, error) {
	u, err := parseAddress(address, c.cfg.TLS != nil)
	if err != nil {
		return nil, err
	}
	for _, ep := range c.endpoints {
		if ep.address == shown(u.Host) {
			return ep, nil
		}
	}
	return nil, fmt.Errorf("client: %q is not one of Config.Addresses", address)
}

// observe raises the chain size that Session reads ask for.
func (c *Client) observe(size uint64) {
	for {
		old := c.seen.Load()
		if size <= old || c.seen.CompareAndSwap(old, size) {
			return
		}
	}
}

// userAgent names the release that this source is or leads to, and gates.NewestRules. A later release can then tell a
// client that it is too old to verify the chain.
const userAgent = "exonode-go/0.6.0 rules/7"

// authorizeRequest adds the caller's token and the client's version to a request. Its error is an *api.Error.
func (c *Client) authorizeRequest(r *http.Request) error {
	if err := c.checkToken(); err != nil {
		return err
	}
	r.Header.Set("User-Agent", userAgent)
	if r.Context().Value(sharedLaneKey{}) != nil {
		r.Header.Set(api.PartialHeader, "true")
	}
	if c.cfg.Sender || r.Context().Value(senderKey{}) != nil {
		r.Header.Set(api.SenderHeader, "true")
	}
	for _, code := range c.cfg.Handles {
		r.Header.Add(api.HandlesHeader, string(code))
	}
	var token string
	if c.cfg.Token != nil {
		var err error
		if token, err = c.cfg.Token(r.Context()); err != nil {
			return noToken("get the caller's token: " + err.Error())
		}
	} else if now := c.credential(); now != nil {
		token = now.Token
	}
	token = strings.TrimSpace(token) // files with tokens end with a newline
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

// authorized sends calls with the caller's token.
type authorized struct {
	c    *Client
	http *http.Client
}

// Do implements connect.HTTPClient.
func (a authorized) Do(r *http.Request) (*http.Response, error) {
	if err := a.c.authorizeRequest(r); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // ends a stream's Send
		}
		return nil, connect.NewError(connect.CodeUnauthenticated, err)
	}
	//exonode:exempt it only carries RPCs, and the cluster records what they change
	res, err := a.http.Do(r)
	if err == nil {
		a.c.passWarnings(res.Header)
	}
	return res, err
}

// passWarnings hands a response's warnings to Config.OnWarning.
func (c *Client) passWarnings(h http.Header) {
	if c.cfg.OnWarning == nil {
		return
	}
	for _, text := range h.Values(api.WarningHeader) {
		c.cfg.OnWarning(text)
	}
}
