package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/certfile"
	"github.com/exonode/exonode/internal/smallfile"
)

// dialTimeout limits how long Connect waits for an address to accept a connection.
const dialTimeout = 2 * time.Second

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
	cfg.Addresses, cfg.RetryFor = addrs, a.Timeout
	c, err := a.NewClient(cfg)
	if err != nil {
		return nil, err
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
	c, err := client.New(cfg)
	if err != nil {
		return nil, Misuse("", "", err)
	}
	return c, nil
}

// Authenticate adds the caller's credentials to a configuration.
func (a *App) Authenticate(cfg *client.Config) error {
	a.Caller.once.Do(func() {
		if a.Caller.TLS, a.Caller.err = a.ClientTLS(); a.Caller.err == nil {
			a.Caller.Token, a.Caller.err = a.Bearer()
		}
	})
	cfg.TLS, cfg.Token = a.Caller.TLS, a.Caller.Token
	return a.Caller.err
}

// caller holds the credentials that the shared flags name. They are read once: a command may connect several times,
// and a file may be a pipe.
type caller struct {
	once  sync.Once
	TLS   *tls.Config
	Token func(context.Context) (string, error)
	err   error
}

// ClientTLS returns the configuration of --tls-ca, --client-cert and --client-key. If none is set, it returns nil:
// https addresses then use the system's certificate authorities.
func (a *App) ClientTLS() (*tls.Config, error) {
	if a.TLSCA == "" && a.ClientCert == "" && a.ClientKey == "" {
		return nil, nil
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if a.ClientCert != "" || a.ClientKey != "" {
		if a.ClientCert == "" || a.ClientKey == "" {
			return nil, Usagef("--client-cert and --client-key go together: set both")
		}
		pair, err := certfile.Load(a.ClientCert, a.ClientKey, func(_ *tls.Certificate, err error) {
			if err != nil {
				a.Note("warning: can't use the renewed client certificate, so the old one stays in use: %v", err)
			}
		})
		if err != nil {
			return nil, Misuse(CodeTLS, "", fmt.Errorf("load the client certificate: %w", err))
		}
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair.Certificate(), nil }
	}
	if a.TLSCA == "" {
		return cfg, nil
	}
	b, err := smallfile.Text(a.TLSCA, smallfile.Secret)
	if err != nil {
		return nil, Misuse(CodeTLS, "", fmt.Errorf("read --tls-ca: %w", err))
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(b) {
		return nil, Misuse(CodeTLS, "", fmt.Errorf("--tls-ca %s has no certificate in PEM form", a.TLSCA))
	}
	cfg.RootCAs = pool
	return cfg, nil
}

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

// refused returns an error if every address refuses connections or has no host.
func refused(ctx context.Context, addrs []string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	tried := make([]client.Attempt, len(addrs))
	var dials sync.WaitGroup
	for i, addr := range addrs {
		dials.Go(func() {
			network, at := "tcp", addr
			if path, ok := strings.CutPrefix(addr, "unix:"); ok {
				network, at = "unix", path
			}
			conn, err := new(net.Dialer).DialContext(ctx, network, at)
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
