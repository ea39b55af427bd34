// Package webhook tells an HTTP endpoint when requests open and end. The leader sends each message at
// least once. The sender only reads the chain, so it can't delay commits. Package node calls it.
package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/sharedfile"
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
	*sharedfile.Value[Progress]
	docket Docket
	to     *Endpoint
	log    *slog.Logger

	failure atomic.Pointer[Failure] // only Lead writes it
}

// Open reads the progress. The caller then calls Run. If to is nil, the sender sends nothing.
func Open(cfg sharedfile.Config[Progress], docket Docket, to *Endpoint) *Sender {
	return &Sender{Value: sharedfile.Open(cfg, merge), docket: docket, to: to, log: cfg.Log}
}

// Lead delivers messages until ctx ends. The node must have applied all entries of earlier leaders.
func (s *Sender) Lead(ctx context.Context) {
	if s.to == nil {
		return
	}
	defer s.failure.Store(nil)
	s.Sync(ctx)
	if epoch, size, pending := s.docket.Pending(); s.Get().Next == 0 || s.Get().Epoch < epoch {
		s.Add(Progress{Epoch: epoch, Next: size}.with(found, pending...))
	}
	delays := newDelays()
	failed := make(retries)
	for searched := uint64(0); wait.For(ctx, searchEvery); {
		_, size, pending := s.docket.Pending()
		if err := s.search(ctx, searched, size); err != nil {
			s.warn(ctx, err)
			wait.For(ctx, delays.Next())
			continue
		}
		delays.Reset()
		searched = size
		s.deliverDue(ctx, s.unsent(pending), failed)
		var again <-chan time.Time
		if _, r := failed.first(); r != nil {
			again = time.After(time.Until(r.at))
		}
		select {
		case <-ctx.Done():
		case <-again:
		case <-s.docket.Grown(size):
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

// unsent returns the messages that the receiver has not accepted yet, oldest request first.
func (s *Sender) unsent(pending []uint64) (all []topic) {
	stages := s.Get().Requests
	for _, request := range slices.Sorted(maps.Keys(stages)) {
		if _, waits := slices.BinarySearch(pending, request); !waits || stages[request] != announced {
			all = append(all, topic{request, !waits})
		}
	}
	return all
}

// deliverDue tries all new messages, and then repeats at most one that failed. So messages that the
// receiver refuses delay a new one by one attempt at most.
func (s *Sender) deliverDue(ctx context.Context, unsent []topic, failed retries) {
	failed.retain(unsent)
	due := slices.DeleteFunc(unsent, func(t topic) bool { return failed[t] != nil })
	if t, r := failed.first(); r != nil && time.Until(r.at) <= 0 {
		due = append(due, t)
	}
	for _, t := range due {
		if ctx.Err() != nil {
			return
		}
		if err := s.deliver(ctx, t.request); err != nil {
			s.warn(ctx, fmt.Errorf("request %d: %w", t.request, err))
			failed.postpone(t)
		} else {
			delete(failed, t)
		}
	}
	if len(failed) == 0 { // a receiver can refuse one message, and accept others
		s.failure.Store(nil)
	}
}

// deliver sends the message about a request's current state. So a request that has already ended calls no
// approvers. After a crash between the delivery and the next write of the progress, the message is repeated.
func (s *Sender) deliver(ctx context.Context, request uint64) error {
	r, err := s.docket.Describe(ctx, request)
	if err != nil {
		return err
	}
	body, err := json.Marshal(bodies[s.to.format](&r))
	if err != nil {
		return err
	}
	now := s.docket.Now()
	next := announced
	if r.ended() {
		next = done
	}
	if err := s.to.Post(ctx, r.messageID(), body, now); err != nil {
		s.note(err)
		if !r.ended() || now.Sub(r.Ended) < giveUpAfter {
			return err
		}
		s.log.Error("failed to call the webhook about an ended request; giving up", "request", request, "error", err)
	}
	s.Add(s.Get().with(next, request))
	return nil
}

// warn logs a failure, unless the node has stopped leading.
func (s *Sender) warn(ctx context.Context, err error) {
	if ctx.Err() == nil {
		s.log.Warn("failed to call the webhook; will retry", "host", s.to.url.Host, "error", err)
	}
}
