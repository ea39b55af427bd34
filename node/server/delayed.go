package server

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/limit"
)

// delayed keeps proxies from ending slow requests. If the caller accepts it, a response that doesn't begin within
// limit.Silence gets the status 200, the type api.DelayedType, and this body:
//
//	\n                                                                 at once, and then every limit.Silence
//	{"status":409,"header":{"Content-Type":["application/json"]}}\n
//	the real body
//
// It also notes whether the caller accepts api.PollType, since RPCs don't see the request.
func delayed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if accepts(r, api.PollType) {
			r = r.WithContext(context.WithValue(r.Context(), pollKey{}, true))
		}
		if !accepts(r, api.DelayedType) || !mayDelay(r) {
			next.ServeHTTP(w, r)
			return
		}
		d := &delayedWriter{outer: w, header: w.Header().Clone()}
		defer d.stop() // after a panic, too
		if r.ContentLength == 0 {
			d.start()
		} else {
			// In HTTP/1.1, net/http discards the rest of the body once the response begins.
			watched := *r
			watched.Body = &endingBody{ReadCloser: r.Body, left: r.ContentLength, ended: d.start}
			r = &watched
		}
		next.ServeHTTP(d, r)
		d.WriteHeader(http.StatusOK)
		d.passTrailers()
	})
}

// accepts reports whether a request names a media type in Accept. Wildcards don't count.
func accepts(r *http.Request, mediaType string) bool {
	for _, list := range r.Header["Accept"] {
		for item := range strings.SplitSeq(list, ",") {
			if strings.EqualFold(strings.TrimSpace(item), mediaType) {
				return true
			}
		}
	}
	return false
}

// mayDelay reports whether the response to a request consists of a status, headers and a body. gRPC needs trailers.
func mayDelay(r *http.Request) bool {
	grpc := strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
	return !grpc && r.Method != http.MethodHead && r.Header.Get("Upgrade") == ""
}

// endingBody calls ended once the body has been read. It may call it again.
type endingBody struct {
	io.ReadCloser
	left  int64 // negative if the length is unknown
	ended func()
}

// Read implements io.Reader.
func (b *endingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	if err == io.EOF || b.left == 0 {
		b.ended()
	}
	return n, err
}

// delayedWriter sends signs of life until the handler begins its response.
type delayedWriter struct {
	// outer belongs to the timer until stopped is set, and to the handler afterwards.
	outer http.ResponseWriter
	// header is the handler's. The timer never touches it.
	header http.Header

	mu      sync.Mutex // guards the fields below
	timer   *time.Timer
	signed  bool // a sign has been sent
	stopped bool
}

// start starts the timer, unless it is too late.
func (d *delayedWriter) start() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer == nil && !d.stopped {
		d.timer = time.AfterFunc(limit.Silence, d.sign)
	}
}

// sign sends a sign of life. If that fails, the caller is gone, and the request's context ends.
func (d *delayedWriter) sign() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped {
		return
	}
	if !d.signed {
		d.signed = true
		setHeaders(d.outer, map[string]string{
			"Content-Type":      api.DelayedType,
			"Cache-Control":     "no-store, no-transform",
			"X-Accel-Buffering": "no", // or nginx would hold the signs back
		})
	}
	_, _ = io.WriteString(d.outer, "\n")
	_ = http.NewResponseController(d.outer).Flush()
	d.timer.Reset(limit.Silence)
}

// stop ends the signs, and reports whether this call ended them. Afterwards, signed doesn't change.
func (d *delayedWriter) stop() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped {
		return false
	}
	d.stopped = true
	if d.timer != nil {
		d.timer.Stop()
	}
	return true
}

// Header implements http.ResponseWriter.
func (d *delayedWriter) Header() http.Header { return d.header }

// WriteHeader implements http.ResponseWriter. Only the first call counts.
func (d *delayedWriter) WriteHeader(status int) {
	if !d.stop() {
		return
	}
	if !d.signed {
		clear(d.outer.Header())
		maps.Copy(d.outer.Header(), d.header)
		d.outer.WriteHeader(status)
		return
	}
	d.header.Del("Connection")
	// If these fail, so do the handler's writes.
	_ = json.NewEncoder(d.outer).Encode(map[string]any{"status": status, "header": d.header})
	_ = http.NewResponseController(d.outer).Flush()
}

// passTrailers passes on the trailers that the handler has set after its response began.
func (d *delayedWriter) passTrailers() {
	for name, values := range d.header {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			d.outer.Header()[name] = values
		}
	}
}

// Write implements io.Writer.
func (d *delayedWriter) Write(p []byte) (int, error) {
	d.WriteHeader(http.StatusOK)
	return d.outer.Write(p)
}

// FlushError supports http.ResponseController.
func (d *delayedWriter) FlushError() error {
	d.WriteHeader(http.StatusOK)
	return http.NewResponseController(d.outer).Flush()
}

// Flush implements http.Flusher, which Connect needs for streams.
func (d *delayedWriter) Flush() {
	_ = d.FlushError() // the next write fails too
}

// Unwrap supports http.ResponseController.
func (d *delayedWriter) Unwrap() http.ResponseWriter { return d.outer }
