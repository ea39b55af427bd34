package archive

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// TestBusyStoreIsNotSilent has a store that serves other requests, but makes the archive wait beyond its time limits.
func TestBusyStoreIsNotSilent(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "made-up")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "made-up-too")
	for name, request := range map[string]func(*testing.T, bucket.Bucket) error{
		"a block": func(_ *testing.T, b bucket.Bucket) error { return NewReader(b).ReadAt("x", make([]byte, 1), 0) },
		"a listing": func(t *testing.T, b bucket.Bucket) error {
			_, err := Bucket{b, "c"}.Read(t.Context())
			return err
		},
		"a checkpoint": func(t *testing.T, b bucket.Bucket) error {
			_, err := Bucket{b, "c"}.readSmall(t.Context(), "x", 1)
			return err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var free atomic.Bool
			s := outboundtest.Serve(t, outboundtest.Cleartext, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !free.Load() && !strings.HasSuffix(r.URL.Path, "/other") {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
				_, _ = io.WriteString(w, "<ListBucketResult/>")
			}))
			b, err := bucket.Open("s3://acme?region=us-east-1&endpoint=" + s.URL)
			if err != nil {
				t.Fatal(err)
			}
			result := make(chan error, 1)
			go func() { result <- request(t, b) }()
			for range 2 * listTimeout / time.Second {
				if _, err := b.Stat(t.Context(), "other"); err != nil {
					t.Error(err)
				}
				<-time.After(time.Second)
			}
			free.Store(true)
			if err := <-result; err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
