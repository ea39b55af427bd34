package renew

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/reread"
)

// askFor limits the wait for a cluster's answer.
const askFor = 3 * time.Second

// AtCluster returns the probe for the cluster that a configuration leads to.
//
// A valid credential may belong to the wrong principal, such as a reader's in the file of an agent. So while the
// current credential works, another principal's must have all of its grants.
//
// A node that is cut off from its cluster doesn't know a new token. So after a failure, the next trial begins at
// another address.
func AtCluster(cfg client.Config) Probe {
	var failures atomic.Uint32
	return func(ctx context.Context, next, current *client.Credential) error {
		cfg := cfg
		cfg.Addresses = rotated(cfg.Addresses, failures.Load())
		is, err := whoIs(ctx, cfg, next)
		if err != nil {
			failures.Add(1)
		}
		if err != nil || *next == *current {
			return err
		}
		was, err := whoIs(ctx, cfg, current)
		if errors.Is(err, reread.ErrUndecided) {
			return err
		}
		if err == nil && is.Name != was.Name {
			return lacks(is, was)
		}
		return nil
	}
}

// rotated returns the addresses, with the first n moved to the end.
func rotated(addresses []string, n uint32) []string {
	if len(addresses) == 0 {
		return nil
	}
	first := n % uint32(len(addresses))
	return slices.Concat(addresses[first:], addresses[:first])
}

// lacks returns an error unless one principal may do what another may.
func lacks(is, was client.Identity) error {
	if len(is.Suspensions) > 0 && len(was.Suspensions) == 0 {
		return fmt.Errorf("it belongs to %s, who is suspended", is.Name)
	}
	for _, had := range was.Grants {
		if !slices.ContainsFunc(is.Grants, func(g client.Grant) bool { return g.Role == had.Role && (g.Scope == "" || g.Scope == had.Scope) }) {
			return fmt.Errorf("it belongs to %s, who lacks the grant %q of %s; it applies once the old one is revoked",
				is.Name, strings.TrimSpace(had.Role+" "+had.Scope), was.Name)
		}
	}
	return nil
}

// fixed is a credential that nothing replaces.
type fixed struct{ credential *client.Credential }

func (f fixed) Current() *client.Credential                        { return f.credential }
func (fixed) Renew(context.Context, *client.Credential, bool) bool { return false }

// whoIs asks the cluster on a new connection, since an open one says nothing about certificates.
func whoIs(ctx context.Context, cfg client.Config, credential *client.Credential) (client.Identity, error) {
	c, err := client.New(client.Config{Addresses: cfg.Addresses, Proxy: cfg.Proxy, Transport: cfg.Transport, Credentials: fixed{credential}})
	if err != nil {
		return client.Identity{}, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	who, err := c.WhoAmI(ctx)
	switch code := api.CodeOf(err); {
	case err == nil, code == api.Unimplemented: // a relay, which needs no credential
		return who, nil
	case code == api.Unauthorized, code == api.QueueFull: // the latter follows too many refusals
		return who, fmt.Errorf("the cluster refuses it: %s", api.AsError(err).Message)
	}
	return who, Failed(err)
}

// Failed returns the verdict on a credential for a connection that failed: only a refused handshake is one.
func Failed(err error) error {
	if bad, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("the server's certificate fails verification: %w", bad.Err)
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return fmt.Errorf("the server refuses it: %w", alert.Err)
	}
	return fmt.Errorf("%w: %w", reread.ErrUndecided, err)
}
