package outbound

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

// exchange is a request, from its start to the end of its response.
type exchange struct {
	transport *Transport
	pool      *pool
	ctx       context.Context
	ended     atomic.Bool
}

// failed reports a wait for the server that has ended with an error. It must precede the error's return, or the caller's
// next attempt could still get the old pool.
func (x *exchange) failed(since time.Time) {
	// The context's error may come late: http.Client also cancels a request with a timer of its own.
	deadline, limited := x.ctx.Deadline()
	timedOut := limited && !time.Now().Before(deadline)
	x.transport.judge(x.pool, time.Since(since), timedOut)
}

// end may be called repeatedly.
func (x *exchange) end() {
	if !x.ended.Swap(true) {
		x.pool.leave()
	}
}

// body is a response's body. Only the time within Read counts as a wait, so its reader may be slow.
type body struct {
	io.ReadCloser
	exchange *exchange
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	began := time.Now()
	n, err := b.ReadCloser.Read(p)
	if err == nil {
		return n, nil
	}
	if err != io.EOF {
		b.exchange.failed(began)
	}
	b.exchange.end()
	return n, err
}

// Close implements io.Closer.
func (b *body) Close() error {
	defer b.exchange.end()
	return b.ReadCloser.Close()
}
