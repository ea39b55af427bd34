package undelivered

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/sharedfile"
)

// flushEvery is the shortest time between two changes of the shared record by new refusals.
const flushEvery = time.Second

// Tracker keeps the refusals of the last week, on any node. It is safe for concurrent use.
type Tracker struct {
	shared *sharedfile.Value[Record]
	nodeID string
	now    func() time.Time
	noted  chan struct{}

	mu sync.Mutex // guards pending, and serialises flushes
	// pending has this node's rows that the shared record lacks. Changing that costs too much for each refusal.
	pending Record
}

// Open reads what this node has recorded. now is the chain's time. The caller then calls Run.
func Open(cfg sharedfile.Config[Record], nodeID string, now func() time.Time) *Tracker {
	t := &Tracker{nodeID: nodeID, now: now, noted: make(chan struct{}, 1), pending: make(Record)}
	t.shared = sharedfile.Open(cfg, func(a, b Record) Record { return merge(a, b, now().UnixNano()) })
	return t
}

// Note counts a refusal. It waits for neither disk nor network.
func (t *Tracker) Note(r Refusal) {
	key := t.nodeID + " " + r.cause()
	t.mu.Lock()
	defer t.mu.Unlock()
	earlier, ok := t.pending[key]
	if !ok {
		earlier = t.shared.Get()[key]
	}
	t.pending[key] = earlier.with(r, t.now().UnixNano())
	wait.Wake(t.noted, struct{}{})
}

// Exchange merges a peer's record into this node's, and returns the result.
func (t *Tracker) Exchange(theirs Record) Record {
	t.flush()
	return t.shared.Add(theirs)
}

func (t *Tracker) flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.pending) > 0 {
		t.shared.Add(t.pending)
		t.pending = make(Record)
	}
}

// Sync fetches the counts of the members that respond quickly.
func (t *Tracker) Sync(ctx context.Context) { t.shared.Sync(ctx) }

// Reports returns a report for each sender and reason, the latest first.
func (t *Tracker) Reports() []Report {
	t.flush()
	return t.shared.Get().reports(t.now())
}

// Run saves the counts and passes them on, until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	// The record stops last, so that it saves the last flush.
	defer wait.Spawn(context.WithoutCancel(ctx), func(ctx context.Context) { _ = t.shared.Run(ctx) })() // it returns no error
	defer t.flush()
	for wait.On(ctx, t.noted) {
		t.flush()
		wait.For(ctx, flushEvery)
	}
	return nil
}
