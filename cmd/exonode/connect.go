package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/certfile"
	"github.com/exonode/exonode/internal/smallfile"
)

// dialFor limits how long connect waits for an address to accept a connection.
const dialFor = 2 * time.Second

// connect returns a client of the cluster at --addr. If every address refuses the connection, it returns an error
// at once instead of retrying until --timeout: the addresses are wrong, or the cluster isn't running.
func (a *app) connect(ctx context.Context) (*client.Client, error) {
	return a.connectTo(ctx, a.addrs, client.Config{})
}

// connectTo connects to other addresses. The shared flags set the remaining fields of cfg.
func (a *app) connectTo(ctx context.Context, addrs []string, cfg client.Config) (*client.Client, error) {
	if len(addrs) == 0 {
		return nil, usagef("--addr is empty: give at least one node's API address, such as 127.0.0.1:7482")
	}
	cfg.Addresses, cfg.RetryFor = addrs, a.timeout
	c, err := a.open(cfg)
	if err != nil {
		return nil, err
	}
	if err := refused(ctx, c.Addresses()); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// open returns a client with the caller's credentials. The cluster may be down.
func (a *app) open(cfg client.Config) (*client.Client, error) {
	if err := a.authenticate(&cfg); err != nil {
		return nil, err
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, misuse("", "", err)
	}
	return c, nil
}

// authenticate adds the caller's credentials to a configuration.
func (a *app) authenticate(cfg *client.Config) error {
	a.caller.once.Do(func() {
		if a.caller.tls, a.caller.err = a.clientTLS(); a.caller.err == nil {
			a.caller.token, a.caller.err = a.bearer()
		}
	})
	cfg.TLS, cfg.Token = a.caller.tls, a.caller.token
	return a.caller.err
}

// caller has the credentials that the shared flags name. They are read once: a command may connect several times,
// and a file may be a pipe.
type caller struct {
	once  sync.Once
	tls   *tls.Config
	token func(context.Context) (string, error)
	err   error
}

// clientTLS returns the configuration of --tls-ca, --client-cert and --client-key. If none is set, it returns nil:
// https addresses then use the system's certificate authorities.
func (a *app) clientTLS() (*tls.Config, error) {
	if a.tlsCA == "" && a.clientCert == "" && a.clientKey == "" {
		return nil, nil
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if a.clientCert != "" || a.clientKey != "" {
		if a.clientCert == "" || a.clientKey == "" {
			return nil, usagef("--client-cert and --client-key go together: set both")
		}
		pair, err := certfile.Load(a.clientCert, a.clientKey, func(_ *tls.Certificate, err error) {
			if err != nil {
				a.note("warning: can't use the renewed client certificate, so the old one stays in use: %v", err)
			}
		})
		if err != nil {
			return nil, misuse(codeTLS, "", fmt.Errorf("load the client certificate: %w", err))
		}
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair.Certificate(), nil }
	}
	if a.tlsCA == "" {
		return cfg, nil
	}
	b, err := smallfile.Text(a.tlsCA, smallfile.Secret)
	if err != nil {
		return nil, misuse(codeTLS, "", fmt.Errorf("read --tls-ca: %w", err))
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(b) {
		return nil, misuse(codeTLS, "", fmt.Errorf("--tls-ca %s has no certificate in PEM form", a.tlsCA))
	}
	cfg.RootCAs = pool
	return cfg, nil
}

// withScheme adds the scheme of the configured addresses to the API address that a member announces.
func (a *app) withScheme(addr string) string {
	if a.tlsCA == "" && len(a.addrs) > 0 && strings.HasPrefix(a.addrs[0], "https://") {
		return "https://" + addr
	}
	return addr
}

// request limits a command that makes only a few calls to --timeout.
func (a *app) request(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	return context.WithTimeout(cmd.Context(), a.timeout)
}

// withClient calls do with a connected client, within --timeout.
func (a *app) withClient(cmd *cobra.Command, do func(ctx context.Context, c *client.Client) error) error {
	ctx, cancel := a.request(cmd)
	defer cancel()
	c, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// runFunc is the function that runs a command.
type runFunc = func(cmd *cobra.Command, args []string) error

// online runs a command within withClient.
func (a *app) online(do func(ctx context.Context, c *client.Client, args []string) error) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		return a.withClient(cmd, func(ctx context.Context, c *client.Client) error { return do(ctx, c, args) })
	}
}

// onEntry is online for a command whose argument is a sequence.
func (a *app) onEntry(do func(ctx context.Context, c *client.Client, seq uint64) error) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		seq, err := sequence(args[0])
		if err != nil {
			return err
		}
		return a.withClient(cmd, func(ctx context.Context, c *client.Client) error { return do(ctx, c, seq) })
	}
}

// refused returns an error if every address refuses connections or has no host.
func refused(ctx context.Context, addrs []string) error {
	ctx, cancel := context.WithTimeout(ctx, dialFor)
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

// reach connects to the node with the given id, beginning of an id, name or address. It checks the node's id,
// because another node may answer at the announced address: each host has its own loopback.
func (a *app) reach(ctx context.Context, c *client.Client, node string) (*client.Client, client.Status, error) {
	m, err := findMember(ctx, c, node)
	if err != nil {
		return nil, client.Status{}, err
	}

	// If the node is at one of --addr, use that address.
	for _, addr := range append(c.Addresses(), a.withScheme(m.APIAddr)) {
		of, s, err := a.connectNode(ctx, addr)
		if err != nil {
			continue
		}
		if s.NodeID == m.NodeID {
			return of, s, nil
		}
		if err := of.Close(); err != nil {
			return nil, client.Status{}, err
		}
	}
	why := "it has announced no address for clients"
	if m.APIAddr != "" {
		why = "it doesn't answer at " + m.APIAddr + ", the address that it announces"
	}
	return nil, client.Status{}, failf(codeUnreachable, "run the command on that node's host, or set --addr to an address of the node; only its own host can reach a node that listens on loopback",
		"can't reach node %s: %s", title(m), why)
}

// askFor limits how long one node may take to answer with its id.
const askFor = 2 * time.Second

// connectNode connects to one address and returns the status of the node there.
func (a *app) connectNode(ctx context.Context, addr string) (*client.Client, client.Status, error) {
	c, err := a.connectTo(ctx, []string{addr}, client.Config{})
	if err != nil {
		return nil, client.Status{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	s, err := c.Status(ctx)
	if err != nil {
		return nil, s, errors.Join(err, c.Close())
	}
	return c, s, nil
}

// findMember returns the member with the given id, beginning of an id, name or address.
func findMember(ctx context.Context, c *client.Client, node string) (client.Member, error) {
	members, err := c.Members(ctx)
	if err != nil {
		return client.Member{}, err
	}
	return pickMember(members, node)
}

func pickMember(members []client.Member, node string) (client.Member, error) {
	// Prefer exact matches: one node's name may be the beginning of another node's id.
	found := slices.DeleteFunc(slices.Clone(members), func(m client.Member) bool {
		return !slices.Contains([]string{m.NodeID, m.Name, m.APIAddr, m.PeerAddr}, node)
	})
	if len(found) == 0 {
		found = slices.DeleteFunc(slices.Clone(members), func(m client.Member) bool { return !strings.HasPrefix(m.NodeID, node) })
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return client.Member{}, failf(codeUnknownNode, "`exonode cluster members` lists the nodes; give an id, the beginning of one, or a name", "no node is called %q", node)
	}
	titles := make([]string, len(found))
	for i, m := range found {
		titles[i] = titleAndState(m)
	}
	return client.Member{}, failf(codeUnknownNode, "use the id instead of the name", "%q matches several nodes: %s", node, strings.Join(titles, "; "))
}

// titleAndState is a member's title, and whether other nodes reach it.
func titleAndState(m client.Member) string {
	if m.Gossip == "" {
		return title(m)
	}
	return title(m) + ", " + m.Gossip
}

// title is a member's id and name.
func title(m client.Member) string {
	if m.Name == "" {
		return m.NodeID
	}
	return fmt.Sprintf("%s (%s)", m.NodeID, m.Name)
}
