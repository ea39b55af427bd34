package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"
)

// HTTP/1.1 has no pings, and a stopped process keeps its sockets open. So while a response is silent, the client asks
// for /livez on another connection. It gives up only if both stay silent: behind a load balancer, that request may
// reach another node.

// livezAfter is the silence after which the client asks. A watch has a heartbeat before then, and a node that runs sends
// a sign of life before pingTimeout is over too.
const livezAfter = 4 * time.Second

// overHTTP1 sends a request over HTTP/1.1. The request or its body fails with errStalled if the node stops.
func (t *cleartext) overHTTP1(r *http.Request) (*http.Response, error) {
	ctx, abort := context.WithCancelCause(r.Context())
	p := pinger{over: t.http1, base: "http://" + r.URL.Host, ctx: ctx, abort: abort}
	// Any other host may be a proxy that holds the signs back.
	h := t.state(r.URL.Host)
	if h.marked || h.probed {
		stop := p.start()
		defer stop()
	}
	if h.marked && asksForSigns(r) {
		var stop func()
		ctx, stop = expectSign(ctx, abort)
		defer stop()
	}
	//exonode:exempt it only carries requests, and the cluster records what they change
	res, err := t.http1.RoundTrip(r.WithContext(ctx))
	if err != nil {
		abort(nil)
		return nil, err
	}
	res.Body = pingedBody{res.Body, p}
	return res, nil
}

// expectSign aborts a request if not even a sign of life follows it. A ping may succeed on a new connection, although a
// firewall has dropped the request's. Every node that repeats the mark sends signs. Call stop once the response has begun.
func expectSign(ctx context.Context, abort context.CancelCauseFunc) (_ context.Context, stop func()) {
	waiting, stop := context.WithCancel(ctx)
	trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) {
		go func() {
			if sleep(waiting, signsSilence) == nil {
				abort(errStalled)
			}
		}()
	}}
	return httptrace.WithClientTrace(ctx, trace), stop
}

// pinger aborts one request if its host stops.
type pinger struct {
	over  http.RoundTripper
	base  string
	ctx   context.Context // of the request
	abort context.CancelCauseFunc
}

// start begins a wait for the host's next bytes. Call stop once they have come.
func (p pinger) start() (stop func()) {
	waiting, cancel := context.WithCancel(p.ctx)
	timer := time.AfterFunc(livezAfter, func() { p.run(waiting) })
	return func() {
		timer.Stop()
		cancel()
	}
}

// run pings until the wait ends, or the host is silent.
func (p pinger) run(waiting context.Context) {
	for !p.silent(waiting) {
		if sleep(waiting, livezAfter) != nil {
			return
		}
	}
	if waiting.Err() == nil {
		p.abort(errStalled)
	}
}

// silent reports whether a ping times out. A refusal doesn't count: a node that shuts down still finishes its calls.
func (p pinger) silent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return errors.Is(askLivez(ctx, p.over, p.base), context.DeadlineExceeded)
}

// pingedBody is a response's body. Only the time within Read counts as silence, so its reader may be slow.
type pingedBody struct {
	body   io.ReadCloser
	pinger pinger
}

// Read implements io.Reader.
func (b pingedBody) Read(p []byte) (int, error) {
	stop := b.pinger.start()
	defer stop()
	return b.body.Read(p)
}

// Close implements io.Closer.
func (b pingedBody) Close() error {
	defer b.pinger.abort(nil)
	return b.body.Close()
}
