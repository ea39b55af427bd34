package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

// A probe is a request without any of the caller's data. If it fails, no call or event is left with an unknown outcome.

// maxProbeBytes limits what the client reads of the response to a probe.
const maxProbeBytes = 64 << 10

// livezRequest returns the simplest request that a node answers. It needs no token.
func livezRequest(ctx context.Context, base string) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/livez", nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", userAgent)
	return req, nil
}

// askLivez returns nil if there is any response to a request for /livez. A gateway may refuse that path.
func askLivez(ctx context.Context, over http.RoundTripper, base string) error {
	req, err := livezRequest(ctx, base)
	if err != nil {
		return err
	}
	res, err := over.RoundTrip(req)
	if err != nil {
		return err
	}
	discard(res)
	return nil
}

// discard reads and closes a response's body, so that its connection can be used again.
func discard(res *http.Response) {
	_, _ = io.CopyN(io.Discard, res.Body, maxProbeBytes)
	_ = res.Body.Close() // it was only read
}

// probeError is the failure of the probe before a call. The call wasn't sent, so any call may go to the next address.
type probeError struct{ error }

// Unwrap returns the reason.
func (e probeError) Unwrap() error { return e.error }

// afterProbe returns a call that first checks that the address answers. It is for calls whose attempts have no time limit:
// they would otherwise spend all their time at a stopped node.
func afterProbe[T any](c *Client, call func(context.Context, *endpoint) (T, error)) func(context.Context, *endpoint) (T, error) {
	return func(ctx context.Context, ep *endpoint) (zero T, _ error) {
		if err := c.checkToken(); err != nil {
			return zero, err
		}
		if err := c.checkAlive(ctx, ep); err != nil {
			return zero, probeError{err}
		}
		var connected atomic.Bool
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
		out, err := call(httptrace.WithClientTrace(ctx, trace), ep)
		// With TLS, the handshake is the probe. A caller's Transport may not report its connections.
		unsent := c.ownHTTP != nil && !connected.Load()
		if err != nil && unsent && !wraps[*api.Error](fromConnect(err)) {
			return zero, probeError{err}
		}
		return out, err
	}
}

// checkAlive probes an address that gets HTTP/1.1 in clear text. At others, the handshake of TLS or the pings of HTTP/2
// find a stopped node.
func (c *Client) checkAlive(ctx context.Context, ep *endpoint) error {
	t := c.ownHTTP
	if t == nil {
		return nil
	}
	req, err := livezRequest(ctx, ep.base)
	if err != nil {
		return err
	}
	if !t.inCleartext(req) || t.cleartext.state(req.URL.Host).http2 {
		return nil
	}
	limit := attemptTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := askLivez(ctx, t, ep.base); err != nil {
		return err
	}
	t.cleartext.update(req.URL.Host, func(h *hostState) { h.probed = true })
	return nil
}

// sendEmptyBatch finds a wrong address before any event is sent. It takes the route that events take, with the token. Any
// answer of a node will do, even a refusal. It reports whether the answer has signs of a proxy.
func (c *Client) sendEmptyBatch(ctx context.Context, ep *endpoint) (proxied bool, _ error) {
	return c.postEmpty(ctx, ep.base+exonodev1connect.LedgerServiceAppendBatchProcedure, "application/proto")
}

// carriesStreams reports whether AppendStream works at an address, by sending an empty stream. A proxy may refuse gRPC with
// any status. nginx, which names itself, passes it, but applies its limit on bodies to a whole stream.
func (c *Client) carriesStreams(ctx context.Context, ep *endpoint) (bool, error) {
	proxied, err := c.postEmpty(ctx, ep.base+exonodev1connect.LedgerServiceAppendStreamProcedure, "application/grpc")
	if proxyError(err) != nil || api.CodeOf(err) == api.TooLarge {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return !proxied, nil
}

// postEmpty calls a procedure with an empty body, and reports whether the node's answer has signs of a proxy.
func (c *Client) postEmpty(ctx context.Context, url, contentType string) (proxied bool, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return false, err
	}
	req.Header.Set("Content-Type", contentType)
	res, err := authorized{c, c.http}.Do(req)
	if err != nil {
		return false, err
	}
	discard(res)
	return relayed(res), nil
}
