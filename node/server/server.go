package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/api"
)

const (
	// DefaultMaxRequest is the maximum size of an RPC message or a request body, in bytes.
	DefaultMaxRequest = 8 << 20

	// drainTimeout is how long Run waits for requests after its context has ended.
	drainTimeout  = 5 * time.Second
	headerTimeout = 10 * time.Second
	// stallTimeout is how long a client may make no progress while it sends a body or reads a response.
	stallTimeout = 30 * time.Second
	idleTimeout  = 3 * time.Minute
	// clientPatience is how long a connection may be idle while other clients wait to connect.
	clientPatience = 500 * time.Millisecond
	// bodyPatience is how long a body may make no progress while other clients wait to connect.
	bodyPatience = 2 * time.Second
	// leftoverTimeout is how long net/http waits for the rest of a body that the response didn't need.
	leftoverTimeout = 5 * time.Second
	// maxHeader is the maximum size of a request's headers. net/http adds some slack.
	maxHeader = 64 << 10
	// maxStreams is the maximum number of concurrent requests on one HTTP/2 connection.
	maxStreams = 4096
	// These HTTP/2 windows are large enough that a stream of events doesn't wait for window updates on a slow
	// link.
	streamReceive = 4 << 20
	connReceive   = 16 << 20
)

// Config configures a Server. All fields except Node have defaults.
type Config struct {
	// Node is required.
	Node Node
	// Maintenance serves the routes for operators. If it is nil, they are unimplemented.
	Maintenance Maintenance
	// Forked, if not nil, is closed when the node's chain turns out to differ from a final checkpoint, or its disk to have
	// gone back to an earlier state. The server then
	// ends all requests, and serves only status, metrics, liveness and diagnostics.
	Forked <-chan struct{}
	// History, if not nil, returns the history in which the node acknowledges events, or the zero value if it doesn't
	// know that yet. Once known, it must not change.
	History func() api.History
	// HasLeader, if not nil, reports whether the node knows a leader at this moment. It must not block.
	HasLeader func() bool
	// Rehearsal refuses applications' events, and fails the checks of load balancers.
	Rehearsal bool
	// Lab serves the routes under /v1/lab. If it is nil, they are unimplemented.
	Lab Lab
	// Latency, if not nil, returns the cluster's 99th percentile of commit time by latency.Slot.
	Latency func(context.Context) map[int64]time.Duration
	// Listener is required by Run, which closes it. Call CheckListen before opening it.
	Listener net.Listener
	// Connections is the maximum number of connections; 0 is 1024. Further clients wait, or replace idle
	// connections.
	Connections int
	// TLS contains the server's certificate. If it is nil, the server speaks plaintext: HTTP/1.1,
	// and HTTP/2 with prior knowledge.
	TLS *tls.Config
	// Access authorizes callers. If it is nil, every caller is "local", with all roles.
	Access Access
	// PublicLog serves checkpoints and tiles without authorization, as other transparency logs do. They
	// contain the headers of all entries, but no payloads.
	PublicLog bool
	// PrivateMetrics serves /metrics only to callers who may see the whole status.
	PrivateMetrics bool
	// Hooks are the webhooks under /v1/hooks/, by name.
	Hooks map[string]Hook
	// HookFile, if not nil, replaces Hooks.
	HookFile HookFile
	// Registry receives the server's metrics, and /metrics serves it. If it is nil, the server creates one.
	Registry *prometheus.Registry
	// Tracer, if not nil, records spans of requests and events.
	Tracer trace.Tracer
	// Wrap, if not nil, returns a handler that sees each request before the API does.
	Wrap func(http.Handler) http.Handler
	// Log can be nil.
	Log *slog.Logger

	// WorkspaceRate is the most events per second that the server accepts for one workspace. 0 is unlimited.
	WorkspaceRate int
	// MaxRequest is in bytes. 0 is DefaultMaxRequest.
	MaxRequest int
	// RequestTimeout is the time limit of requests without a deadline, except streams. 0 is 30 seconds.
	RequestTimeout time.Duration
}

// Server is the API of one node.
type Server struct {
	cfg     Config
	http    *http.Server
	metrics *metrics
	// stopping ends when the server begins to shut down, or the node forks. Streams then end.
	stopping  context.Context
	beginStop context.CancelFunc
	readers   tracker
	// upgraded counts the connections that net/http no longer knows. They are closed when closing ends.
	upgraded   tracker
	closing    context.Context
	beginClose context.CancelFunc
	// forked ends when Config.Forked is closed.
	forked context.Context
	// guarded and public are the patterns of the routes with and without authorization.
	guarded, public []string
}

// New returns a server. Run starts it.
func New(cfg Config) (*Server, error) {
	if cfg.Node == nil {
		return nil, errors.New("server: config without a node")
	}
	if cfg.MaxRequest < 0 || cfg.RequestTimeout < 0 || cfg.Connections < 0 || cfg.WorkspaceRate < 0 {
		return nil, errors.New("server: negative limit in config")
	}
	if cfg.Registry == nil {
		cfg.Registry = prometheus.NewRegistry()
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Access == nil {
		cfg.Access = open{}
	}
	if cfg.History == nil {
		cfg.History = func() api.History { return api.History{} }
	}
	cfg.MaxRequest = cmp.Or(cfg.MaxRequest, DefaultMaxRequest)
	cfg.RequestTimeout = cmp.Or(cfg.RequestTimeout, 30*time.Second)
	cfg.Connections = cmp.Or(cfg.Connections, 1024)
	if cfg.Listener != nil {
		cfg.Listener = pooled(cfg.Listener, cfg.Connections, cfg.Log)
	}
	s := &Server{cfg: cfg}
	s.stopping, s.beginStop = context.WithCancel(context.Background())
	s.closing, s.beginClose = context.WithCancel(context.Background())
	var err error
	if s.metrics, err = newMetrics(cfg.Registry, cfg.Node); err != nil {
		return nil, fmt.Errorf("server: register metrics: %w", err)
	}
	s.forked = s.watchFork()
	handler := moving(s.withConsole(repeatMark(delayed(s.foreignPages(sized(s.routes()))))), stallTimeout)
	if cfg.WorkspaceRate > 0 {
		handler = notingPartial(handler)
	}
	if cfg.Wrap != nil {
		handler = cfg.Wrap(handler)
	}
	handler = batched(handler)
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(cfg.TLS != nil)
	protocols.SetUnencryptedHTTP2(cfg.TLS == nil)
	s.http = &http.Server{
		Handler:           handler,
		Protocols:         protocols,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		ConnState:         keepBusy,
		ConnContext:       withConn,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          maxStreams,
			MaxReceiveBufferPerStream:     streamReceive,
			MaxReceiveBufferPerConnection: connReceive,
			SendPingTimeout:               30 * time.Second,
			PingTimeout:                   15 * time.Second,
		},
	}
	if cfg.TLS != nil {
		s.http.TLSConfig = cfg.TLS.Clone()
		if !cfg.Access.Open() && cfg.TLS.ClientAuth == tls.NoClientCert {
			// The handshake proves that the client has the key, and Access knows registered keys. No
			// certificate authority is needed.
			s.http.TLSConfig.ClientAuth = tls.RequestClientCert
		}
	}
	return s, nil
}

// Handler returns the API as a handler, for tests and embedding. AppendStream works only if the caller serves
// HTTP/2.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Run serves until ctx ends. It then ends streams with an error that sends clients to another node, and waits up to
// five seconds for other requests before it closes their connections. It returns nil if ctx ended it. Call it only
// once.
func (s *Server) Run(ctx context.Context) error {
	if s.cfg.Listener == nil {
		return errors.New("server: config without a listener")
	}
	served := make(chan error, 1)
	go func() { served <- s.serve() }()
	select {
	case err := <-served:
		s.Close()
		if errors.Is(err, http.ErrServerClosed) {
			return nil // by Close
		}
		return fmt.Errorf("server: serve %s: %w", s.cfg.Listener.Addr(), err)
	case <-ctx.Done():
	}

	// End streams first, since Shutdown waits for them.
	s.beginStop()
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	context.AfterFunc(drain, s.beginClose)
	err := s.http.Shutdown(drain)
	s.upgraded.wait()
	s.Close()
	<-served
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("server: shut down: %w", err)
	}
	return nil
}

func (s *Server) serve() error {
	if s.cfg.TLS != nil {
		return s.http.ServeTLS(s.cfg.Listener, "", "")
	}
	return s.http.Serve(s.cfg.Listener)
}

// Close closes all connections and waits for the server's goroutines. It can be called more than once, and without
// Run.
func (s *Server) Close() error {
	s.beginStop()
	s.beginClose()
	err := s.http.Close()
	if s.cfg.Listener != nil {
		// http.Server closes it only after Serve.
		if cerr := s.cfg.Listener.Close(); err == nil && !errors.Is(cerr, net.ErrClosed) {
			err = cerr
		}
	}
	s.upgraded.wait()
	s.readers.wait()
	if err != nil {
		return fmt.Errorf("server: close: %w", err)
	}
	return nil
}

func errStopping() *api.Error {
	return &api.Error{Code: api.NotReady, Message: "the node is stopping", Hint: "continue with another node, using the same ids"}
}

// tracker counts goroutines that can outlive the handler that started them.
type tracker struct {
	mu     sync.Mutex // guards closed, and start against wait
	closed bool
	wg     sync.WaitGroup
}

// start runs f in a goroutine. It returns an error if wait has been called.
func (t *tracker) start(f func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return errStopping()
	}
	t.wg.Go(f)
	return nil
}

// wait prevents further goroutines, and returns once all have ended.
func (t *tracker) wait() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.wg.Wait()
}
