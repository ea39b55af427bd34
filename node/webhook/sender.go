// Package webhook tells an HTTP endpoint when requests open and end. The leader sends each message at
// least once. The sender only reads the chain, so it can't delay commits. Package node calls it.
package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/backoff"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/node/shared"
)

const (
	// searchEvery is the interval at which a growing chain is searched.
	searchEvery = 100 * time.Millisecond
	// The delay after a failure doubles from firstRetry to lastRetry.
	firstRetry, lastRetry = time.Second, time.Minute
	// giveUpAfter limits the retries for a request that has ended. Pending requests have no limit.
	giveUpAfter = 24 * time.Hour
)

// Docket is the part of the chain that a Sender reads.
type Docket interface {
	// Pending returns the chain's epoch and size, and the requests that are pending at that size, in order.
	Pending() (epoch, size uint64, requests []uint64)
	// Opened returns the requests among the entries [from, to).
	Opened(ctx context.Context, from, to uint64) ([]uint64, error)
	// Describe returns a request in its current state, which may be newer than the result of Pending.
	Describe(ctx context.Context, request uint64) (Request, error)
	// Grown returns a channel that closes once the chain has more than size entries.
	Grown(size uint64) <-chan struct{}
	// Now returns the chain's time.
	Now() time.Time
}

// Sender delivers messages while its node leads, and keeps the shared progress at all times.
type Sender struct {
	*shared.Value[Progress]
	docket Docket
	to     *Endpoint
	log    *slog.Logger
}

// Open reads the progress. The caller then calls Run. If to is nil, the sender sends nothing.
func Open(cfg shared.Config[Progress], docket Docket, to *Endpoint) *Sender {
	return &Sender{Value: shared.Open(cfg, merge), docket: docket, to: to, log: cfg.Log}
}

// Lead delivers messages until ctx ends. The node must have applied all entries of earlier leaders.
func (s *Sender) Lead(ctx context.Context) {
	if s.to == nil {
		return
	}
	s.Sync(ctx)
	if epoch, size, pending := s.docket.Pending(); s.Get().Next == 0 || s.Get().Epoch < epoch {
		s.Add(Progress{Epoch: epoch, Next: size}.with(found, pending...))
	}
	delays := backoff.Delays{First: firstRetry, Max: lastRetry, Rand: rand.Float64}
	for searched := uint64(0); wait.For(ctx, searchEvery); {
		_, size, pending := s.docket.Pending()
		if err := s.search(ctx, searched, size); err != nil {
			s.pause(ctx, &delays, err)
			continue
		}
		searched = size
		if s.deliverAll(ctx, pending, &delays) {
			wait.On(ctx, s.docket.Grown(size))
		}
	}
}

// search adds the new requests among the entries [from, to) to the progress.
func (s *Sender) search(ctx context.Context, from, to uint64) error {
	p := s.Get()
	opened, err := s.docket.Opened(ctx, min(max(from, p.Next), to), to)
	if err != nil {
		return fmt.Errorf("search for requests: %w", err)
	}
	if len(opened) > 0 { // otherwise, all nodes would write their file whenever the chain grows
		p.Next = to
		s.Add(p.with(found, opened...))
	}
	return nil
}

// deliverAll makes one attempt per message that is due, and reports whether all succeeded. It continues
// after a failure, so that a message which the receiver always refuses doesn't block the others.
func (s *Sender) deliverAll(ctx context.Context, pending []uint64, delays *backoff.Delays) bool {
	ok, stages := true, s.Get().Requests
	for _, request := range slices.Sorted(maps.Keys(stages)) {
		if _, waits := slices.BinarySearch(pending, request); waits && stages[request] == announced {
			continue
		}
		if ctx.Err() != nil {
			return false
		}
		if err := s.deliver(ctx, request); err != nil {
			ok = false
			s.pause(ctx, delays, fmt.Errorf("request %d: %w", request, err))
			continue
		}
		delays.Reset()
	}
	return ok
}

// deliver sends the message about a request's current state. So a request that has already ended calls no
// approvers. After a crash between the delivery and the next write of the progress, the message is repeated.
func (s *Sender) deliver(ctx context.Context, request uint64) error {
	r, err := s.docket.Describe(ctx, request)
	if err != nil {
		return err
	}
	id, m := r.message()
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	now, next := s.docket.Now(), announced
	if r.ended() {
		next = done
	}
	if err := s.to.post(ctx, id, body, now); err != nil {
		if !r.ended() || now.Sub(r.Ended) < giveUpAfter {
			return err
		}
		s.log.Error("failed to call the webhook about an ended request; giving up", "request", request, "error", err)
	}
	s.Add(s.Get().with(next, request))
	return nil
}

// pause logs a failure, and waits before the next attempt.
func (s *Sender) pause(ctx context.Context, delays *backoff.Delays, err error) {
	if ctx.Err() == nil {
		s.log.Warn("failed to call the webhook; will retry", "host", s.to.url.Host, "error", err)
		_ = delays.Wait(ctx) // the callers check ctx
	}
}
