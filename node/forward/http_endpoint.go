package forward

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/internal/network/outbound"
)

const (
	// requestFor limits one request.
	requestFor = 30 * time.Second
	// answerBytes is the most that is read of an answer.
	answerBytes = 1 << 20
)

// endpoint is the receiver of an httpSink. Its URL and headers are secret, so no error quotes them.
type endpoint struct {
	url        string
	protocol   *protocol
	headers    *headersFile
	tls        *certfile.Client
	transports certfile.Transports
}

// post implements httpSink.post.
func (e *endpoint) post(ctx context.Context, body []byte) error {
	if err := e.headers.load(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestFor)
	defer cancel()
	var a *answer
	err := e.tls.Try(func(cfg *tls.Config) (err error) {
		a, err = e.exchange(ctx, e.transports.For(cfg), body)
		return err
	})
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errors.New("the receiver didn't answer in time")
	}
	if err != nil {
		return withTrustAdvice(err)
	}
	if r := e.protocol.judge(a); r != nil {
		return r
	}
	return nil
}

// exchange follows no redirect, since that would let a receiver choose where the node sends the headers.
func (e *endpoint) exchange(ctx context.Context, transport http.RoundTripper, body []byte) (*answer, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return nil, errHTTP
	}
	req.Header.Set("Content-Type", e.protocol.contentType)
	req.Header.Set("User-Agent", "exonode")
	req.Header["Idempotency-Key"] = nil // isn't sent, but lets the transport retry on a connection that the receiver has just closed
	maps.Copy(req.Header, e.headers.loaded.Value())
	//exonode:exempt it only copies what the chain has recorded
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, outbound.Unquoted(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, answerBytes))
	if err != nil {
		return nil, fmt.Errorf("read the answer with status %d: %w", res.StatusCode, outbound.Unquoted(err))
	}
	return &answer{status: res.StatusCode, retryAfter: outbound.RetryAfter(res.Header.Get("Retry-After"), time.Now()), body: text}, nil
}
