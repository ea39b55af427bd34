package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

// limited is a store that serves some requests per second, and refuses the rest.
type limited struct {
	rate, burst float64 // a rate of 0 is no limit
	latency     time.Duration
	status      int
	code        string

	mu                    sync.Mutex // guards the fields below, and rate
	spent                 float64
	checked               time.Time
	refused, running, top int
}

func slowingDown(rate float64) *limited {
	return &limited{rate: rate, burst: rate, latency: 100 * time.Millisecond, status: http.StatusServiceUnavailable, code: "SlowDown"}
}

func (s *limited) admit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running++
	s.top = max(s.top, s.running)
	s.spent = max(0, s.spent-time.Since(s.checked).Seconds()*s.rate)
	s.checked = time.Now()
	if s.rate == 0 {
		return true
	}
	if s.spent+1 > s.burst {
		s.refused++
		return false
	}
	s.spent++
	return true
}

func (s *limited) answer(r *http.Request) (int, string) {
	admitted := s.admit()
	<-time.After(s.latency)
	s.mu.Lock()
	s.running--
	s.mu.Unlock()
	if !admitted {
		return s.status, refusal(s.code, "")
	}
	return answerAll(r)
}

// answerAll extends healthy to all requests of the package.
func answerAll(r *http.Request) (int, string) {
	switch q := r.URL.Query(); {
	case r.Method == http.MethodHead && r.URL.Path == "/acme/d": // the object that backUp creates
		return http.StatusNotFound, ""
	case r.Method == http.MethodDelete:
		return http.StatusNoContent, ""
	case q.Has("versions"):
		return http.StatusOK, listing(version("x", "1", true))
	case q.Has("lifecycle"):
		return http.StatusNotFound, refusal("NoSuchLifecycleConfiguration", "")
	case q.Has("object-lock"):
		return http.StatusOK, "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
	}
	_, body := healthy(r)
	return http.StatusOK, body
}

func download(ctx context.Context, b *bucket.S3) error {
	body, err := b.Get(ctx, "x", 0, -1)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.ReadAll(body)
	return err
}

// downloadAll starts some downloads at once, and returns the time that they take.
func downloadAll(ctx context.Context, b *bucket.S3, n int) (time.Duration, error) {
	began := time.Now()
	errs := make([]error, n)
	var downloads sync.WaitGroup
	for i := range errs {
		downloads.Go(func() { errs[i] = download(ctx, b) })
	}
	downloads.Wait()
	return time.Since(began), errors.Join(errs...)
}

func TestSlowsDownAndFinishes(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	const n = 128
	for name, s := range map[string]*limited{
		"1 per second":   slowingDown(1),
		"5 per second":   slowingDown(5),
		"20 per second":  slowingDown(20),
		"100 per second": slowingDown(100),
		"429, near":      {rate: 20, burst: 20, latency: time.Millisecond, status: 429},
		"503, no burst":  {rate: 50, burst: 1, latency: time.Millisecond, status: 503},
		"400, far":       {rate: 10, burst: 10, latency: 2 * time.Second, status: 400, code: "Throttling"},
	} {
		synctest.Test(t, func(t *testing.T) {
			took, err := downloadAll(t.Context(), bucket.OpenWith(t, "s3://acme", store(s.answer)), n)
			ideal := time.Duration(n / s.rate * float64(time.Second))
			if err != nil || took > 2*ideal+10*s.latency || s.refused > 4*n {
				t.Errorf("%s: %.200v, after %v and %d refusals", name, err, took, s.refused)
			}
		})
	}
}

// TestEveryRequestOutlastsRefusals refuses each request for longer than the library retries.
func TestEveryRequestOutlastsRefusals(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	t.Setenv("AWS_REGION", "")
	synctest.Test(t, func(t *testing.T) {
		refusals := make(map[string]int)
		b := bucket.OpenWith(t, "s3://acme", store(func(r *http.Request) (int, string) {
			kind := fmt.Sprint(r.Method, r.URL, r.Header["If-Match"])
			if refusals[kind] < 5 {
				refusals[kind]++
				return http.StatusServiceUnavailable, refusal("SlowDown", "")
			}
			return answerAll(r)
		}))
		ctx := t.Context()
		must(t, backUp(ctx, b, make([]byte, 8<<20+1)))
		must(t, b.Put(ctx, "locked", strings.NewReader("x"), 1, time.Now().Add(time.Hour)))
		must(t, b.DropOldVersions(ctx, "x"))
		_, err := b.Lifecycle(ctx, "x")
		must(t, err)
	})
}

func TestStoreThatRefusesEverything(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	for served, limit := range map[bool]time.Duration{false: 10 * time.Second, true: 25 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := slowingDown(0)
			b := bucket.OpenWith(t, "s3://acme", store(s.answer))
			if served {
				must(t, download(t.Context(), b))
			}
			s.rate = 0.001
			took, err := downloadAll(t.Context(), b, 20)
			if n := strings.Count(fmt.Sprint(err), `"SlowDown" (status 503)`); n != 20 || took > limit {
				t.Errorf("%d downloads have the store's reason, after %v", n, took)
			}
			s.rate = 0
			must(t, download(t.Context(), b))
		})
	}
}

// TestOneNameIsAlwaysRefused has a store that goes on serving other requests.
func TestOneNameIsAlwaysRefused(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	synctest.Test(t, func(t *testing.T) {
		b := bucket.OpenWith(t, "s3://acme", store(func(r *http.Request) (int, string) {
			if r.URL.Path != "/acme/x" {
				return http.StatusServiceUnavailable, refusal("SlowDown", "")
			}
			return answerAll(r)
		}))
		var done atomic.Bool
		var other sync.WaitGroup
		other.Go(func() {
			for ; !done.Load(); <-time.After(time.Second) {
				if err := download(t.Context(), b); err != nil {
					t.Error(err)
				}
			}
		})
		began := time.Now()
		fails(t, put(t, b), "SlowDown")
		wrote := time.Since(began)
		_, err := b.Get(t.Context(), "y", 0, -1)
		fails(t, err, "SlowDown")
		read := time.Since(began) - wrote
		done.Store(true)
		other.Wait()
		if wrote.Truncate(time.Minute) != time.Minute || read.Truncate(time.Minute) != bucket.Patience {
			t.Errorf("the write ended after %v, and the read after %v", wrote, read)
		}
	})
}

func TestFastStoreGetsAllRequestsAtOnce(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	synctest.Test(t, func(t *testing.T) {
		s := slowingDown(0)
		b := bucket.OpenWith(t, "s3://acme", store(s.answer))
		atOnce := func(when string) {
			if took, err := downloadAll(t.Context(), b, 256); err != nil || took != s.latency {
				t.Errorf("%s: %.200v, after %v", when, err, took)
			}
		}
		atOnce("at first")
		s.rate, s.burst = 5, 5
		_, err := downloadAll(t.Context(), b, 20)
		must(t, err)
		s.rate = 0
		<-time.After(10 * time.Second)
		atOnce("after a busy time")
	})
}

func TestNeededRequestsGoFirst(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	synctest.Test(t, func(t *testing.T) {
		b := bucket.OpenWith(t, "s3://acme", store(slowingDown(2).answer))
		ctx, cancel := context.WithCancel(t.Context())
		var reports atomic.Int32
		ctx = bucket.OnBusy(ctx, func() { reports.Add(1) })
		var plan sync.WaitGroup
		plan.Go(func() { _, _ = downloadAll(bucket.Ahead(ctx, func() bool { return false }), b, 100) })
		<-time.After(3 * time.Second)

		if took, err := downloadAll(t.Context(), b, 1); err != nil || took > 3*time.Second {
			t.Errorf("an ordinary request: %v, after %v", err, took)
		}
		neededAt := time.Now().Add(5 * time.Second)
		later := bucket.Ahead(t.Context(), func() bool { return time.Now().After(neededAt) })
		if took, err := downloadAll(later, b, 1); err != nil || took < 5*time.Second || took > 8*time.Second {
			t.Errorf("a request that is needed after 5 seconds: %v, after %v", err, took)
		}
		if n := reports.Load(); n < 500 {
			t.Errorf("the waiting requests made only %d reports", n)
		}

		cancel()
		plan.Wait()
		if took, err := downloadAll(t.Context(), b, 1); err != nil || took > 3*time.Second {
			t.Errorf("after a cancellation: %v, after %v", err, took)
		}
	})
}
