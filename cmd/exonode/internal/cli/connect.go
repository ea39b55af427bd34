package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials/renew"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/outbound"
)

// dialTimeout limits how long Connect waits for an address to accept a connection.
const dialTimeout = 2 * time.Second

// proxyWait is how long a command retries if a proxy reaches no node from the start. A balancer has tried them all by then.
const proxyWait = 5 * time.Second

// Connect returns a client of the cluster at --addr. If every address refuses the connection, it returns an error
// at once instead of retrying until --timeout: the addresses are wrong, or the cluster isn't running.
func (a *App) Connect(ctx context.Context) (*client.Client, error) {
	return a.ConnectTo(ctx, a.Addrs, client.Config{})
}

// ConnectTo connects to other addresses. The shared flags set the remaining fields of cfg.
func (a *App) ConnectTo(ctx context.Context, addrs []string, cfg client.Config) (*client.Client, error) {
	if len(addrs) == 0 {
		return nil, Usagef("--addr is empty: give at least one node's API address, such as 127.0.0.1:7482")
	}
	cfg.Addresses = addrs
	cfg.RetryFor = a.Timeout
	cfg.ProxyWait = proxyWait
	c, err := a.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	if a.Proxy.Func != nil { // with a proxy, this host needn't reach the addresses
		return c, nil
	}
	if err := refused(ctx, c.Addresses()); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// NewClient returns a client with the caller's credentials. The cluster may be down.
func (a *App) NewClient(cfg client.Config) (*client.Client, error) {
	if err := a.Authenticate(&cfg); err != nil {
		return nil, err
	}
	if cfg.Logger == nil && cfg.OnHistoryChange == nil {
		cfg.OnHistoryChange = func(change client.HistoryChange) { a.Note("warning: %v", change) }
	}
	cfg.OnWarning = func(text string) { a.Note("warning: %s", Visible(text)) }
	c, err := client.New(cfg)
	if err != nil {
		return nil, Misuse("", "", err)
	}
	return c, nil
}

// Authenticate adds the caller's credentials and proxy to a configuration.
func (a *App) Authenticate(cfg *client.Config) error {
	a.identify(a.Bearer)
	if a.Caller.err == nil {
		cfg.TLS = a.Caller.TLS
		cfg.Credentials = a.Caller.keeper
		cfg.Proxy = a.Proxy.Func
	}
	return a.Caller.err
}

// caller holds the credentials that the shared flags name. They are loaded once: a command may connect several times,
// and a file may be a pipe.
type caller struct {
	once sync.Once
	// TLS is the first configuration. Token returns the current token, and is nil if there was none at first.
	TLS    *tls.Config
	Token  func(context.Context) (string, error)
	keeper *renew.Keeper
	err    error
}

// identify loads the caller's credentials, unless that was done before.
func (a *App) identify(bearer func() (*reread.File[string], error)) {
	c := &a.Caller
	c.once.Do(func() {
		var token *reread.File[string]
		if token, c.err = bearer(); c.err != nil {
			return
		}
		if c.keeper, c.err = a.Keeper(token, renew.AtCluster(client.Config{Addresses: a.Addrs, Proxy: a.Proxy.Func})); c.err != nil {
			return
		}
		c.TLS = c.keeper.Current().TLS
		if token.Value() != "" {
			c.Token = func(context.Context) (string, error) { return c.keeper.Current().Token, nil }
		}
	})
}

// AwaitToken lets a service start although --token-file is missing or empty. Its clients send nothing until the file has a
// token. Call it before NewClient.
func (a *App) AwaitToken(log *slog.Logger) {
	if a.TokenFile == "" || !renew.Unwritten(a.TokenFile) {
		return
	}
	a.identify(func() (*reread.File[string], error) { return reread.Load(&a.Files, renew.Late(a.tokenSource())) })
	if a.Caller.err == nil {
		a.Caller.keeper.Await(a.TokenFile, log)
	}
}

// Renewable reports whether the connected command has credentials in files that can be replaced.
func (a *App) Renewable() bool { return a.Caller.keeper != nil && a.Caller.keeper.Changes() }

// WithTimeout limits a command that makes only a few calls to --timeout.
func (a *App) WithTimeout(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	return context.WithTimeout(cmd.Context(), a.Timeout)
}

// WithClient calls do with a connected client, within --timeout.
func (a *App) WithClient(cmd *cobra.Command, do func(ctx context.Context, c *client.Client) error) error {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// RunFunc is the function that runs a command.
type RunFunc = func(cmd *cobra.Command, args []string) error

// Online returns a RunFunc that calls do through WithClient.
func (a *App) Online(do func(ctx context.Context, c *client.Client, args []string) error) RunFunc {
	return func(cmd *cobra.Command, args []string) error {
		return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error { return do(ctx, c, args) })
	}
}

// OnEntry is like Online, for a command whose argument is a sequence.
func (a *App) OnEntry(do func(ctx context.Context, c *client.Client, seq uint64) error) RunFunc {
	return func(cmd *cobra.Command, args []string) error {
		seq, err := ParseSequence(args[0])
		if err != nil {
			return err
		}
		return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error { return do(ctx, c, seq) })
	}
}

// MayListen reports whether an address doesn't refuse connections.
func MayListen(ctx context.Context, addr string) bool { return refused(ctx, []string{addr}) == nil }

// dial connects to a socket, or to any IP address of a host.
func dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer net.Dialer
	if path, ok := strings.CutPrefix(addr, "unix:"); ok {
		return dialer.DialContext(ctx, "unix", path)
	}
	return outbound.NewHost(addr).Dial(ctx, dialer.DialContext)
}

// refused returns an error if every address refuses connections or has no host.
func refused(ctx context.Context, addrs []string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	tried := make([]client.Attempt, len(addrs))
	var dials sync.WaitGroup
	for i, addr := range addrs {
		dials.Go(func() {
			conn, err := dial(ctx, addr)
			tried[i] = client.Attempt{Address: addr, Err: err}
			if err == nil {
				_ = conn.Close() // nothing was written
				cancel()         // one is enough
			}
		})
	}
	dials.Wait()
	for _, t := range tried {
		var dns *net.DNSError
		if noHost := errors.As(t.Err, &dns) && dns.IsNotFound; !noHost && !errors.Is(t.Err, syscall.ECONNREFUSED) {
			return nil
		}
	}
	return &client.UnreachableError{Tried: tried}
}
