package server

import (
	"context"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/api"
)

// These limits bound the memory of all request bodies. The first smallBody bytes of a body count as small, and
// the rest as large. Slow, large uploads therefore leave room for ordinary events.
const (
	maxSmallBodies = 64 << 20
	maxLargeBodies = 256 << 20
	smallBody      = 64 << 10
)

// bodies tracks the memory of all request bodies. If a limit is reached, further requests are refused, and
// clients can retry them.
type bodies struct{ small, large room }

// room is a number of bytes that requests share.
type room struct {
	limit int64
	used  atomic.Int64
}

func (r *room) take(n int64) bool {
	if r.used.Add(n) > r.limit {
		r.used.Add(-n)
		return false
	}
	return true
}

func newBodies() *bodies {
	return &bodies{small: room{limit: maxSmallBodies}, large: room{limit: maxLargeBodies}}
}

func errBodies() *api.Error {
	return &api.Error{
		Code: api.NotReady, Message: "the node has no memory left for more requests; nothing in this request was written",
		Hint: "retry after the given delay, or use another node", RetryAfterMillis: 1000,
	}
}

// limited counts the bodies that next reads.
func (b *bodies) limited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body == nil || r.Body == http.NoBody {
			next.ServeHTTP(w, r)
			return
		}
		// The announced length takes no memory yet, but there must be room for it now.
		if n := r.ContentLength; n > smallBody && b.large.used.Load()+n-smallBody > b.large.limit && b.large.used.Load() > 0 {
			Refuse(w, r, errBodies())
			return
		}
		body := &body{ReadCloser: r.Body, all: b}
		defer body.end()
		r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, body))
		r.Body = body
		next.ServeHTTP(w, r)
	})
}

// bodyKey is the context key of a request's *body.
type bodyKey struct{}

// body is the body of one request.
type body struct {
	io.ReadCloser
	all *bodies

	mu   sync.Mutex // guards the fields below
	held int64      // counted bytes
	// ended is set when the request has ended. The reader of a stream may still call Read.
	ended bool
}

// Read implements io.Reader. If there is no memory left, its error is a *connect.Error.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 && !b.take(int64(n)) {
		return 0, api.ToConnect(errBodies())
	}
	return n, err
}

func (b *body) take(n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended {
		return false
	}
	small := min(n, max(smallBody-b.held, 0))
	if !b.all.small.take(small) {
		return false
	}
	if !b.all.large.take(n - small) {
		b.all.small.used.Add(-small)
		return false
	}
	b.held += n
	return true
}

// release frees the counted bytes. Streams call it after each message.
func (b *body) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.give()
}

// end frees the body of a request that has ended.
func (b *body) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.give()
	b.ended = true
}

func (b *body) give() {
	small := min(b.held, smallBody)
	b.all.small.used.Add(-small)
	b.all.large.used.Add(small - b.held)
	b.held = 0
}
