package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

// Config configures a Client. The zero value is usable if the environment variable EXONODE_ADDR is
// set. New copies it.
type Config struct {
	// Addresses are the API addresses of the cluster's nodes, as host:port or as http:// or
	// https:// URLs without a path. For host:port, the client uses TLS if the field TLS is set, and
	// clear text otherwise. An address may be that of a reverse proxy. Calls start at the first address
	// and fail over to the next. If there are none, the client uses those in EXONODE_ADDR.
	// A host name may have the IP addresses of several nodes. The client then fails over among those too.
	// unix:PATH is the socket of a relay on this host (`exonode relay`), which only accepts events.
	Addresses []string
	// TLS enables TLS for host:port addresses, and configures it. If there is no Token, its client
	// certificate identifies the caller.
	TLS *tls.Config
	// Token returns the bearer token for a call. It is called before every attempt and must be safe
	// for concurrent use. If it is nil, no token is sent.
	Token func(context.Context) (string, error)
	// Credentials replaces TLS, and Token if that is nil, with values that can change. Calls and streams
	// continue with a replacement if the old credential is revoked. Package client/credentials reads
	// them from files. With a Transport, only their token applies.
	Credentials Credentials

	// Workspace is the default for events without one. It also narrows lists, watches, extracts and erasures, unless they
	// name a workspace or set AllWorkspaces. A legal hold must do one of the two. Calls by sequence are never narrowed.
	// If Workspace is "", events go to "default", and nothing is narrowed.
	Workspace string
	// Source is the default for events without one.
	Source string
	// Consistency is the level of reads, unless Client.At sets another.
	Consistency Consistency
	// Spread opens each stream to every address instead of a single one, and sends each event on the
	// stream with the fewest pending events. This spreads the load of a busy process among the
	// nodes. With or without it, the events of two concurrent Appends may commit in any order.
	// A host name counts as one address.
	Spread bool
	// VerifyAcks reads every acknowledged entry back and compares it with the submitted event. This
	// costs one more round trip per Append.
	VerifyAcks bool

	// RetryFor is how long a call is retried if its context has no deadline. The default is 30
	// seconds.
	RetryFor time.Duration
	// Stall is how long a node may leave events unanswered before they are sent to another node.
	// With several addresses, they move much sooner if the node is silent or has no leader.
	// The default is 10 seconds, or less if RetryFor would otherwise not leave time for each
	// address.
	Stall time.Duration
	// MaxInFlight limits the unanswered events on one stream; the default is 8,192. Further events
	// wait in memory.
	MaxInFlight int

	// Proxy returns the forward proxy for a request, as in http.Transport. If it is nil, the client uses none.
	// Set it to http.ProxyFromEnvironment to honour HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
	Proxy func(*http.Request) (*url.URL, error)
	// ProxyWait limits how long a proxy's failures, such as 502, are retried while no node has ever answered this
	// client. It suits commands, whose users would rather know. If it is 0, they are retried like any failure.
	ProxyWait time.Duration
	// Transport carries the requests. If it is nil, the client creates one from TLS and Proxy. With a
	// Transport, appends don't use the framed protocol, which is cheaper.
	Transport http.RoundTripper
	// Logger gets failovers (Info) and retries (Debug). If it is nil, they are discarded. Payloads
	// are never logged. It also gets a Durable's warnings, which otherwise go to standard error.
	Logger *slog.Logger
	// OnHistoryChange is called if acknowledgements begin to come from another chain or epoch, but at most once per
	// minute for each history. It must be safe for concurrent use, and must neither block nor wait for this client.
	// If it is nil, the client writes a warning to Logger, or to standard error if that is nil too.
	OnHistoryChange func(HistoryChange)
	// OnWarning, if not nil, is called if a change has left too few people for some duty, now or once their tokens expire.
	// The text is for people. The function must be safe for concurrent use.
	OnWarning func(text string)
	// Handles lists the errors after which this program records an event in another form, such as api.Conflict if it
	// then chooses another ID. The cluster's status doesn't report those refusals as lost events.
	Handles []api.Code
	// Sender says that this program's other calls, such as WhoAmI, only prepare its events. If those fail because its
	// credential has expired, the cluster then reports undelivered events.
	Sender bool
	// Observer is called for events on the streams. Its fields may be nil.
	Observer Observer
	// Rand generates ids and the jitter of retries. If it is nil, the client uses the runtime's
	// random generator. It must be safe for concurrent use.
	Rand func() uint64
}

// Observer holds hooks for metrics. The client calls them on its own goroutines, so they must not
// block.
type Observer struct {
	// Sent is called for each message sent on a stream.
	Sent func(address string, events, bytes int)
	// Acked is called for each response on a stream.
	Acked func(address string, events int)
	// Retried is called before events are sent again.
	Retried func(address string, events int, cause error)
}

const (
	defaultRetryFor    = 30 * time.Second
	defaultStall       = 10 * time.Second
	defaultMaxInFlight = 8192

	// Limits of one message. The leader packs up to 128 KiB into one command, so larger messages
	// would only add latency.
	maxMessageBytes  = 128 << 10
	maxMessageEvents = 1024

	// Backoff after every address has failed once: a random time between zero and a bound that
	// doubles.
	backoffBase = 20 * time.Millisecond
	backoffMax  = 2 * time.Second

	attemptTimeout = 5 * time.Second

	// The largest response: a page of entries or a Watch message.
	maxReadBytes = 64 << 20
)

// withDefaults validates cfg and fills in its defaults.
func (cfg Config) withDefaults() (Config, []*url.URL, error) {
	if len(cfg.Addresses) == 0 {
		cfg.Addresses = strings.FieldsFunc(os.Getenv("EXONODE_ADDR"), func(r rune) bool { return r == ',' || r == ' ' })
	}
	if len(cfg.Addresses) == 0 {
		return cfg, nil, errors.New("client: no address: set Config.Addresses or EXONODE_ADDR to at least one node's API address (host:port)")
	}
	if cfg.Credentials != nil {
		cfg.TLS = cfg.Credentials.Current().TLS
	}
	// A comma in a password splits its address, so check all addresses before an error quotes one.
	if slices.ContainsFunc(cfg.Addresses, hasLogin) {
		return cfg, nil, errLogin
	}
	urls := make([]*url.URL, 0, len(cfg.Addresses))
	for _, a := range cfg.Addresses {
		u, err := parseAddress(a, cfg.TLS != nil)
		if err != nil {
			return cfg, nil, err
		}
		if !slices.ContainsFunc(urls, func(seen *url.URL) bool { return seen.String() == u.String() }) {
			urls = append(urls, u)
		}
	}
	if cfg.RetryFor < 0 || cfg.Stall < 0 || cfg.MaxInFlight < 0 {
		return cfg, nil, errors.New("client: RetryFor, Stall and MaxInFlight must not be negative")
	}
	cfg.Workspace = cmp.Or(cfg.Workspace, api.DefaultWorkspace)
	cfg.RetryFor = cmp.Or(cfg.RetryFor, defaultRetryFor)
	cfg.Stall = cmp.Or(cfg.Stall, defaultStall)
	cfg.MaxInFlight = cmp.Or(cfg.MaxInFlight, defaultMaxInFlight)
	if cfg.Consistency > Stale {
		return cfg, nil, fmt.Errorf("client: unknown consistency %d", cfg.Consistency)
	}
	if cfg.OnHistoryChange == nil {
		cfg.OnHistoryChange = logHistoryChanges(cfg.Logger)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Uint64
	}
	return cfg, urls, nil
}

// identifies reports whether calls identify the caller.
func (cfg *Config) identifies() bool {
	if cfg.Credentials != nil && cfg.Credentials.Current().Token != "" {
		return true
	}
	return cfg.Token != nil || cfg.TLS != nil && (len(cfg.TLS.Certificates) > 0 || cfg.TLS.GetClientCertificate != nil)
}

// errLogin doesn't quote the address, which may have a password.
var errLogin = fmt.Errorf("client: %w: it has a user name; give the credential as a token instead", ErrAddress)

// hasLogin reports whether an address has a user name.
func hasLogin(address string) bool {
	_, isSocket := parseSocket(address)
	return !isSocket && strings.Contains(address, "@")
}

// parseAddress parses host:port or a URL into a base URL.
func parseAddress(a string, useTLS bool) (*url.URL, error) {
	const hint = `want host:port ("127.0.0.1:7482"), a URL ("https://node1.example:7482") or a relay's socket ("unix:/run/exonode.sock")`
	if u, ok := parseSocket(a); ok {
		return u, nil
	}
	if hasLogin(a) {
		return nil, errLogin
	}
	scheme := ""
	switch {
	case strings.Contains(a, "://"):
	case useTLS:
		scheme = "https://"
	default:
		scheme = "http://"
	}
	u, err := url.Parse(scheme + strings.TrimSpace(a))
	if err != nil {
		return nil, fmt.Errorf("client: %w %q: %s", ErrAddress, a, hint)
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("client: %w %q: scheme %q; %s", ErrAddress, a, u.Scheme, hint)
	}
	if u.Hostname() == "" || u.RawQuery != "" || u.Fragment != "" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("client: %w %q: %s", ErrAddress, a, hint)
	}
	if u.Port() == "" {
		if scheme != "" {
			return nil, fmt.Errorf("client: %w %q has no port: %s", ErrAddress, a, hint)
		}
		port := "80"
		if u.Scheme == "https" {
			port = "443"
		}
		u.Host = net.JoinHostPort(u.Hostname(), port)
	} else if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil {
		return nil, fmt.Errorf("client: %w %q: port %s is not between 1 and 65535", ErrAddress, a, u.Port())
	}
	u.Path = ""
	return u, nil
}
