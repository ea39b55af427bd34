package bucket

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

// placeFor is how long a request counts against the limit at most. Otherwise one slow upload could hold up all others.
const placeFor = time.Second

type (
	busyKey  struct{}
	aheadKey struct{}
)

// OnBusy returns a context whose requests call busy at least every few seconds, for as long as a store slows them down. A
// caller that limits silence can then extend its limit. The package itself gives up if the store serves nothing.
func OnBusy(ctx context.Context, busy func()) context.Context {
	return context.WithValue(ctx, busyKey{}, busy)
}

func reportBusy(ctx context.Context) {
	if busy, ok := ctx.Value(busyKey{}).(func()); ok {
		busy()
	}
}

// Ahead returns a context for requests whose results may be needed later. At a busy store, they yield to other requests
// until needed returns true. needed must not block.
func Ahead(ctx context.Context, needed func() bool) context.Context {
	return context.WithValue(ctx, aheadKey{}, needed)
}

// throttle holds a bucket's requests to its pace. It repeats none: see S3.persist.
type throttle struct {
	next http.RoundTripper

	mu      sync.Mutex // guards the fields below
	pace    pace
	running int
	queue   []*waiter
}

// waiter is a request that waits for its turn.
type waiter struct {
	needed   func() bool // nil if it is needed in any case
	admitted chan struct{}
}

func (w *waiter) urgent() bool { return w.needed == nil || w.needed() }

// RoundTrip implements http.RoundTripper.
func (t *throttle) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.enter(r.Context()); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	leave := sync.OnceFunc(t.leave)
	defer leave()
	defer time.AfterFunc(placeFor, leave).Stop()
	answer, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if slowDown(peekError(answer)) {
		reportBusy(r.Context())
		t.refused()
	} else if answer.StatusCode < http.StatusInternalServerError {
		t.served()
	}
	return answer, nil
}

// enter waits for a request's turn. After it succeeds, the request must leave.
func (t *throttle) enter(ctx context.Context) error {
	w := &waiter{admitted: make(chan struct{})}
	w.needed, _ = ctx.Value(aheadKey{}).(func() bool)
	t.update(func() { t.queue = append(t.queue, w) })
	for {
		select {
		case <-w.admitted:
			return nil
		case <-ctx.Done():
			t.withdraw(w)
			return context.Cause(ctx)
		case <-time.After(time.Second):
			reportBusy(ctx)
			t.update(func() {}) // the limit may have expired
		}
	}
}

func (t *throttle) leave() { t.update(func() { t.running-- }) }

func (t *throttle) withdraw(w *waiter) {
	t.update(func() {
		if i := slices.Index(t.queue, w); i >= 0 {
			t.queue = slices.Delete(t.queue, i, i+1)
		} else {
			t.running-- // it has just been admitted
		}
	})
}

func (t *throttle) served() { t.update(func() { t.pace.served(time.Now()) }) }

func (t *throttle) refused() {
	t.update(func() {
		if pause := t.pace.refused(time.Now(), t.running); pause > 0 {
			time.AfterFunc(pause, func() { t.update(func() {}) })
		}
	})
}

// hopeless reports whether the store refuses everything.
func (t *throttle) hopeless() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pace.hopeless(time.Now())
}

// update calls change with t.mu held. Then it admits the requests that fit: first the urgent ones, each kind in order.
func (t *throttle) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	for len(t.queue) > 0 && t.pace.admits(time.Now(), t.running) {
		i := max(0, slices.IndexFunc(t.queue, (*waiter).urgent))
		close(t.queue[i].admitted)
		t.queue = slices.Delete(t.queue, i, i+1)
		t.running++
	}
}

// peekError returns an answer's status, and its code if it is an error. The body remains to be read.
func peekError(answer *http.Response) minio.ErrorResponse {
	var document struct{ Code string }
	if answer.StatusCode >= http.StatusBadRequest {
		beginning, _ := io.ReadAll(io.LimitReader(answer.Body, 4<<10)) // the next read repeats an error
		answer.Body = readCloser{io.MultiReader(bytes.NewReader(beginning), answer.Body), answer.Body}
		_ = xml.Unmarshal(beginning, &document) // without a code, the status decides
	}
	return minio.ErrorResponse{StatusCode: answer.StatusCode, Code: document.Code}
}

// slowDown reports whether a store has refused a request because it gets too many. A proxy may send only the status.
func slowDown(answer minio.ErrorResponse) bool {
	if full(answer) {
		return false
	}
	return slices.Contains(slowDownStatuses, answer.StatusCode) || slices.Contains(slowDownCodes, answer.Code)
}

var (
	slowDownStatuses = []int{http.StatusTooManyRequests, http.StatusServiceUnavailable}
	slowDownCodes    = []string{
		"SlowDown", "SlowDownRead", "SlowDownWrite", "TooManyRequests", "TooManyRequestsException",
		"Throttling", "ThrottlingException", "RequestLimitExceeded", "RequestThrottled",
	}
)
