package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/exonode/exonode/internal/network/conns"
)

// pooled limits the number of open connections of a listener.
func pooled(l net.Listener, most int, log *slog.Logger) net.Listener {
	pool := conns.NewPool(most, clientPatience, func() {
		log.Warn("too many clients: closing idle connections; further clients wait", "connections", most,
			"hint", "raise the limit on open files (ulimit -n, or LimitNOFILE in a systemd unit), or distribute the clients over more nodes")
	})
	pool.LimitWrites(stallTimeout)
	return pool.Listen(batchingListener{l})
}

// connKey is the context key of a request's connection.
type connKey struct{}

// withConn is http.Server.ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, held(c))
}

// held returns a connection's place in the pool, or nil.
func held(c net.Conn) *conns.Conn {
	if t, ok := c.(interface{ NetConn() net.Conn }); ok { // TLS
		c = t.NetConn()
	}
	place, _ := c.(*conns.Conn)
	return place
}

// keepBusy lets a connection keep its place during a request.
func keepBusy(c net.Conn, state http.ConnState) {
	if place := held(c); place != nil && (state == http.StateActive || state == http.StateIdle) {
		place.Busy(state == http.StateActive)
	}
}

// drainBytes is how much of an unused body the server reads so that the connection can be reused.
const drainBytes = 256 << 10

// moving ends a request if its body makes no progress for limit. Slow uploads may take any time. Client streams are
// exempt, because they can be silent; they need HTTP/2.
func moving(next http.Handler, limit time.Duration) http.Handler {
	methods := procedures()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body == nil || r.Body == http.NoBody || r.ProtoMajor >= 2 && streams(methods[r.URL.Path], r) {
			next.ServeHTTP(w, r)
			return
		}
		b := &movingBody{ReadCloser: r.Body, control: http.NewResponseController(w), limit: limit}
		if r.ProtoMajor == 1 { // in HTTP/2, other requests can share the connection
			b.conn, _ = r.Context().Value(connKey{}).(*conns.Conn)
		}
		b.mu.Lock()
		b.timer = time.AfterFunc(limit, b.check)
		b.mu.Unlock()
		defer b.end(r.ProtoMajor)
		if r.Method != http.MethodPost {
			// Routes don't read this body, and net/http would wait for it before it responds.
			_, _ = io.CopyN(io.Discard, b, drainBytes)
		}
		watched := *r
		watched.Body = b
		next.ServeHTTP(w, &watched)
	})
}

// streams reports whether the client sends a stream, to a method of this API or to one of gRPC's own, such as
// reflection.
func streams(method protoreflect.MethodDescriptor, r *http.Request) bool {
	if method != nil {
		return method.IsStreamingClient()
	}
	return strings.HasPrefix(r.URL.Path, "/grpc.")
}

// movingBody ends a read that takes too long. It uses one timer. A deadline for each read would cost more, and would
// end net/http's own detection of closed connections.
type movingBody struct {
	io.ReadCloser
	control *http.ResponseController
	limit   time.Duration
	conn    *conns.Conn // nil if other requests can share the connection

	mu    sync.Mutex // guards the fields below
	timer *time.Timer
	since time.Time // start of the current read, or zero
	done  bool
}

// Read implements io.Reader.
func (b *movingBody) Read(p []byte) (int, error) {
	b.reads(time.Now())
	n, err := b.ReadCloser.Read(p)
	b.reads(time.Time{})
	if errors.Is(err, io.EOF) {
		b.stop()
	}
	return n, err
}

func (b *movingBody) reads(since time.Time) {
	if b.conn != nil && since.IsZero() {
		b.conn.Busy(true)
	} else if b.conn != nil {
		b.conn.Await(bodyPatience)
	}
	b.mu.Lock()
	b.since = since
	b.mu.Unlock()
}

// stop ends the supervision, and reports whether it had already ended.
func (b *movingBody) stop() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	done := b.done
	b.done = true
	b.timer.Stop()
	return done
}

// check ends the read if it has taken too long. Otherwise it runs again later.
func (b *movingBody) check() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done {
		return
	}
	left := b.limit
	if !b.since.IsZero() {
		left -= time.Since(b.since)
	}
	if left > 0 {
		b.timer.Reset(left)
		return
	}
	_ = b.control.SetReadDeadline(time.Now()) // the writers of some tests have no deadlines
}

// end is called after the handler has returned. net/http then reads the rest of an HTTP/1.1 body, and resets the
// deadline before the next request.
func (b *movingBody) end(protoMajor int) {
	if !b.stop() && protoMajor == 1 {
		if b.conn != nil {
			b.conn.Await(clientPatience)
		}
		_ = b.control.SetReadDeadline(time.Now().Add(leftoverTimeout))
	}
}
