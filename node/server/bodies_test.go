package server

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
)

// upload returns a request with a body of size bytes.
func upload(size int, announced bool) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/v1/events", strings.NewReader(strings.Repeat("x", size)))
	if !announced {
		r.ContentLength = -1
	}
	return r
}

// TestBodiesAreLimited checks that further large bodies are refused while large bodies use up their
// memory, but that small ones are accepted. A request must free its memory when it ends.
func TestBodiesAreLimited(t *testing.T) {
	all := &bodies{small: room{limit: 2 * smallBody}, large: room{limit: 1000}}
	var inner func()
	handler := all.limited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			writeError(w, err)
			return
		}
		if run := inner; run != nil {
			inner = nil
			run() // while this request is in progress
		}
	}))
	post := func(r *http.Request) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		return w
	}
	inner = func() {
		for _, announced := range []bool{true, false} {
			if w := post(upload(smallBody+600, announced)); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") != "1" {
				t.Errorf("announced %t: a second large body got %d, %v", announced, w.Code, w.Header())
			}
		}
		if w := post(upload(1000, true)); w.Code != http.StatusOK {
			t.Errorf("a small body got %d", w.Code)
		}
		r := upload(smallBody+600, true)
		r.URL.Path = "/exonode.v1.LedgerService/Append"
		r.Header.Set("Content-Type", "application/grpc")
		if w := post(r); !strings.Contains(w.Header().Get("Grpc-Status")+w.Result().Trailer.Get("Grpc-Status"), "14") {
			t.Errorf("gRPC got %v, trailer %v", w.Header(), w.Result().Trailer)
		}
	}
	if w := post(upload(smallBody+600, true)); w.Code != http.StatusOK {
		t.Fatalf("the first large body got %d: %s", w.Code, w.Body)
	}
	if inner != nil {
		t.Fatal("no request was under way")
	}
	if small, large := all.small.used.Load(), all.large.used.Load(); small != 0 || large != 0 {
		t.Errorf("%d and %d bytes are taken after all requests have ended", small, large)
	}

	// A stream frees the memory of each message, and takes none after its end.
	b := &body{ReadCloser: io.NopCloser(strings.NewReader(strings.Repeat("x", 3*smallBody))), all: all}
	for range 3 {
		if _, err := io.CopyN(io.Discard, b, smallBody); err != nil {
			t.Fatal(err)
		}
		b.release()
	}
	b.end()
	if b.take(1) || all.small.used.Load() != 0 {
		t.Error("a body takes memory after its end")
	}
	if e := api.AsError(errBodies()); !e.Code.Retryable() {
		t.Errorf("%v is not to be tried again", e)
	}
}

// TestCompressedBodiesAreCounted checks that a compressed body counts with its decompressed size
// until its request ends.
func TestCompressedBodiesAreCounted(t *testing.T) {
	const size = 100 << 10
	var sent bytes.Buffer
	z := gzip.NewWriter(&sent)
	if _, err := z.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	all, web := newBodies(), &service{Server: &Server{cfg: Config{MaxRequest: size}}}
	taken := func() int64 { return all.small.used.Load() + all.large.used.Load() }
	handler := all.limited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if text, err := web.body(w, r); err != nil || len(text) != size || taken() != size {
			t.Errorf("%d bytes, %d taken, %v", len(text), taken(), err)
		}
	}))
	r := httptest.NewRequest(http.MethodPost, "/v1/events", &sent)
	r.Header.Set("Content-Encoding", "gzip")
	handler.ServeHTTP(httptest.NewRecorder(), r)
	if taken() != 0 {
		t.Errorf("%d bytes are taken after the request has ended", taken())
	}
}
