package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/network/outbound"
	"github.com/exonode/exonode/internal/timing/wait"
)

func readyCommand(a *cli.App) *cobra.Command {
	var p readiness
	var delay time.Duration
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Check that a node is ready, or that it may stop",
		Long: `Exit with status 0 if the node at --addr is ready, and with 1 if it isn't. With several
addresses, all of those nodes must be ready.

A node is ready if it serves requests and is a voter. A node that replaces another one is
ready only once the old node has been removed. Wait for that before you replace the next
node. A node that runs with --rehearsal passes this check too, although its /readyz fails,
so that load balancers avoid it.

With --to-stop, the command checks instead that the other voters would keep a quorum
without this node. This check also passes if waiting wouldn't help. That is the case if
the quorum is already lost, or if it needs every voter, as in a cluster of two.
It fails, even with --wait, if the archive disagrees with the chain and the node may have
the last copy of some entries. You can still restart the node, but keep its disk.

The command needs no token. For a loopback address without --tls-ca, it finds out whether
the node uses TLS, and accepts any certificate.`,
		Example: `  exonode ready
  exonode ready --to-stop && systemctl restart exonode && exonode ready --wait --timeout 5m`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if len(a.Addrs) == 0 || p.toStop && len(a.Addrs) > 1 {
				return cli.Usagef("--addr has %d addresses: give that of one node", len(a.Addrs))
			}
			p.proxy = a.Proxy.Func
			if p.tls, err = a.ClientTLS(); err != nil {
				return err
			}
			defer wait.On(cmd.Context(), time.After(delay))
			ctx, cancel := a.WithTimeout(cmd)
			defer cancel()
			for _, addr := range a.Addrs {
				if err := p.await(ctx, addr); err != nil {
					return err
				}
			}
			if p.toStop {
				return a.Say(map[string]bool{"may_stop": true}, "the node may stop\n")
			}
			if p.rehearsal {
				return a.Say(map[string]bool{"ready": true, "rehearsal": true}, "ready, as a rehearsal that accepts no events\n")
			}
			return a.Say(map[string]bool{"ready": true}, "ready\n")
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&p.toStop, "to-stop", false, "check that the cluster keeps its quorum without the node")
	flags.BoolVar(&p.wait, "wait", false, "repeat the check until it passes, for up to --timeout")
	flags.DurationVar(&delay, "delay", 0, "wait at least this long before exiting, so that load balancers can drop a node that is about to stop")
	return cmd
}

// readiness asks nodes for /readyz.
type readiness struct {
	toStop, wait bool
	tls          *tls.Config // nil without the flags for TLS
	proxy        func(*http.Request) (*url.URL, error)
	// rehearsal is set once a node has said that it is one.
	rehearsal bool
}

// await checks one node, repeatedly with --wait.
func (p *readiness) await(ctx context.Context, addr string) error {
	var last error
	for {
		again, err := p.check(ctx, addr)
		if err != nil && ctx.Err() != nil && last != nil {
			return last // the node's reason says more than the timeout
		}
		if !again || !p.wait || !wait.For(ctx, 500*time.Millisecond) {
			return err
		}
		last = err
	}
}

// check asks a node once. again reports whether waiting can help. A node that doesn't answer may become ready, but
// it is no reason to delay its stop.
func (p *readiness) check(ctx context.Context, addr string) (again bool, err error) {
	status, body, err := p.ask(ctx, addr)
	var reason api.ErrorJSON
	switch {
	case err != nil:
		return !p.toStop && cli.Is[*client.UnreachableError](err), err
	case status == http.StatusOK && body == "may stop\n", status == http.StatusOK && body == "ok\n" && !p.toStop:
		return false, nil
	case status == http.StatusOK && body == "ok\n":
		return false, cli.Failf("", "check `exonode status` instead", "%s runs a build without --to-stop", addr)
	case json.Unmarshal([]byte(body), &reason) != nil || reason.Code == "":
		return !p.toStop, cli.Failf("", "check that --addr is a node's API address; for TLS, begin it with https://", "%s answers with HTTP status %d, and not as a node does", addr, status)
	case reason.Reason == api.Rehearsal:
		p.rehearsal = true
		return false, nil
	}
	return !p.toStop || status == http.StatusConflict, &api.Error{Code: reason.Code, Message: addr + ": " + reason.Message, Hint: reason.Hint}
}

// ask returns a node's answer.
func (p *readiness) ask(ctx context.Context, addr string) (status int, body string, err error) {
	base := addr
	bare := !strings.Contains(addr, "://")
	if bare && p.tls != nil {
		base = "https://" + addr
	} else if bare {
		base = "http://" + addr
	}
	u, err := url.Parse(base)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || bare && u.Port() == "" {
		return 0, "", cli.Usagef("--addr is %q: want a node's host:port, or its URL", addr)
	}
	u.Path = "/readyz"
	if p.toStop {
		u.RawQuery = "to=stop"
	}
	status, body, err = p.get(ctx, u, p.tls)
	if status == http.StatusBadRequest && bare && p.tls == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()) {
		// The node speaks TLS, and its certificate rarely names loopback. The request has no secret, and stays on this machine.
		u.Scheme = "https"
		status, body, err = p.get(ctx, u, &tls.Config{InsecureSkipVerify: true})
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = &client.UnreachableError{Tried: []client.Attempt{{Address: addr, Err: failed.Err}}}
	}
	return status, body, err
}

// answerTimeout limits one request, so that a node that hangs doesn't use up a long --timeout.
const answerTimeout = 30 * time.Second

func (p *readiness) get(ctx context.Context, u *url.URL, cfg *tls.Config) (status int, body string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return 0, "", err
	}
	once := outbound.New(func(s *http.Transport) {
		s.Proxy = p.proxy
		s.TLSClientConfig = cfg
		s.ForceAttemptHTTP2 = false
		s.DisableKeepAlives = true
	})
	c := http.Client{Transport: once, Timeout: answerTimeout}
	res, err := c.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(io.LimitReader(res.Body, 4<<10))
	if err != nil {
		return res.StatusCode, "", fmt.Errorf("read the answer of %s: %w", u.Host, err)
	}
	return res.StatusCode, string(b), nil
}
