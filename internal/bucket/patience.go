package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// Patience is for how long WithPatience repeats a request.
const Patience = 5 * time.Minute

type patienceKey struct{}

type patience struct {
	waiting func(cause error)
	// reached is set once a store has answered. Until then, a failed connection probably means a wrong endpoint.
	reached atomic.Bool
}

// WithPatience returns a context whose requests outlast a store that is briefly down, or refuses everything. Other requests
// then fail within seconds. waiting is called once for each request that has to wait.
func WithPatience(ctx context.Context, waiting func(cause error)) context.Context {
	return context.WithValue(ctx, patienceKey{}, &patience{waiting: waiting})
}

func withoutPatience(ctx context.Context) context.Context {
	return context.WithValue(ctx, patienceKey{}, nil)
}

const (
	// writeInterval is the time that R2 and Google require between two writes to one name.
	writeInterval = time.Second
	// writeWaits is how often a write waits for its turn. Several nodes may write one name.
	writeWaits = 4
	// writeFor is how long a write waits for a store that serves other requests. The writer may lose its right meanwhile.
	writeFor = time.Minute
)

// change is send for a request that changes an object. Even without patience, it waits if the store limits writes to the name.
// The previous write may have been another process's, so only the store can tell.
func (s *S3) change(ctx context.Context, request func() error) error {
	if _, patient := ctx.Value(patienceKey{}).(*patience); patient {
		return s.send(ctx, request)
	}
	began := time.Now()
	for waits := 0; ; waits++ {
		err := request()
		awaitsTurn := tooSoon(minio.ToErrorResponse(err)) && waits < writeWaits
		throttled := s.throttled(err) && time.Since(began) < writeFor
		if !awaitsTurn && !throttled {
			return err
		}
		if backoff.Sleep(ctx, writeInterval+rand.N(writeInterval/4)) != nil {
			return err
		}
	}
}

// tooSoon reports whether a write was refused because of other writes.
func tooSoon(answer minio.ErrorResponse) bool {
	return answer.StatusCode == http.StatusTooManyRequests || answer.Code == "SlowDown" || answer.Code == "ConditionalRequestConflict"
}

// throttled reports whether a request was refused by a store that still serves others.
func (s *S3) throttled(err error) bool {
	return slowDown(minio.ToErrorResponse(err)) && !s.throttle.hopeless()
}

// persist makes a request, and repeats it while it is throttled, for up to Patience. The throttle spaces the attempts.
func (s *S3) persist(ctx context.Context, request func() error) error {
	began := time.Now()
	for {
		err := request()
		if !s.throttled(err) || ctx.Err() != nil || time.Since(began) >= Patience {
			return err
		}
	}
}

// send is persist, but also repeats a request after other failures if the context asks for patience. The caller explains the error.
func (s *S3) send(ctx context.Context, request func() error) error {
	p, patient := ctx.Value(patienceKey{}).(*patience)
	if !patient {
		return s.persist(ctx, request)
	}
	delays := backoff.Delays{First: time.Second, Max: 15 * time.Second, Rand: rand.Float64}
	began := time.Now()
	for first := true; ; first = false {
		err := s.persist(ctx, request)
		answer, refused := errors.AsType[minio.ErrorResponse](err)
		if err == nil || refused {
			p.reached.Store(true)
		}
		// A busy store may also close the connection before it has read an upload.
		disconnected := broken(err) && p.reached.Load()
		temporary := busy(answer) || disconnected
		if !temporary || ctx.Err() != nil || time.Since(began) >= Patience {
			return err
		}
		if first {
			p.waiting(fmt.Errorf("the server at %s %s", s.endpoint, s.symptom(err)))
		}
		if err := delays.Wait(ctx); err != nil {
			return err
		}
	}
}

// broken reports whether the connection failed before the whole answer had arrived.
func broken(err error) bool {
	_, failed := errors.AsType[net.Error](err)
	return failed || errors.Is(err, io.ErrUnexpectedEOF)
}

// busy reports whether the same request may succeed later. The codes matter because a store can put an error into an
// answer with status 200, when it completes an upload.
func busy(answer minio.ErrorResponse) bool {
	switch status := answer.StatusCode; {
	case full(answer) || status == http.StatusNotImplemented:
		return false
	case status >= 500 || tooSoon(answer) || slowDown(answer) || status == http.StatusRequestTimeout:
		return true
	}
	return slices.Contains([]string{"InternalError", "ServiceUnavailable", "RequestTimeout"}, answer.Code)
}
