package client

import (
	"context"
	"errors"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/network/outbound"
)

// One host name may have the IP addresses of several nodes. Its endpoint then uses one address at a time, and moves to the
// next after a failure. URLs keep the name, so certificates are checked against it.

// countNodes returns how many nodes some endpoints lead to, as far as the lookups so far have shown.
func countNodes(endpoints []*endpoint) int {
	n := 0
	for _, ep := range endpoints {
		n += max(ep.host.Servers(), 1)
	}
	return n
}

// discover looks up a lone endpoint's name before its first attempt. That attempt must leave time for other nodes, if there
// are any. A name that goes to Config.Proxy or Config.Transport is theirs to look up.
func (c *Client) discover(ctx context.Context, endpoints []*endpoint) {
	ep := endpoints[0]
	if len(endpoints) > 1 || c.ownHTTP == nil || ep.host.Servers() > 0 {
		return
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, ep.base, nil)
	if err != nil || !c.ownHTTP.direct(req) {
		return
	}
	if _, isSocket := socketPath(req.URL.Host); !isSocket {
		_, _ = ep.host.LookUp(ctx) // the attempt will meet the same error
	}
}

// place names the node that an attempt has reached, for errors and logs.
func (ep *endpoint) place(turn outbound.Turn) string {
	if ep.host.Servers() < 2 {
		return ep.address
	}
	return ep.address + " at " + ep.host.Used(turn)
}

// failOver moves an endpoint to its next IP address, if another node might not fail as an attempt has. It does so even if
// the call can't be repeated, for the sake of later calls.
func (c *Client) failOver(ctx context.Context, ep *endpoint, turn outbound.Turn, err error) {
	abandoned := errors.Is(ctx.Err(), context.Canceled) || errors.Is(err, errRenewed)
	onlyNodeAnswered := wraps[*api.Error](err) && ep.host.Servers() < 2
	if c.ownHTTP == nil || abandoned || onlyNodeAnswered || classifyWrite(err) != elsewhere {
		return
	}
	if ep.host.Failed(turn) {
		c.ownHTTP.leave(ep.hostPort)
	}
}
