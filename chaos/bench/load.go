package bench

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/exonode/exonode/chain"
)

// load is the state that the writers of a cell share.
type load struct {
	// events returns the events of a writer.
	events func(w int) *events
	quota  *quota

	// measuring is set while completed events count. stop ends the writers.
	measuring, stop atomic.Bool
	counted         atomic.Int64
	// some is closed once an event has counted that also began during the measurement.
	some     chan struct{}
	someOnce sync.Once
	// fail ends the writers' context.
	fail context.CancelFunc

	mu sync.Mutex // guards the fields below
	// took has the latencies in microseconds, up to a minute.
	took  *hdrhistogram.Histogram
	acked *acked
}

// quantile returns a quantile of the latencies, between 0 and 100.
func (l *load) quantile(q float64) Millis {
	return Millis(time.Duration(l.took.ValueAtQuantile(q)) * time.Microsecond)
}

// take returns how many of n further events a writer may submit. It returns 0 at the end of the cell.
func (l *load) take(n int) int {
	if l.stop.Load() {
		return 0
	}
	allowed := l.quota.take(n)
	if allowed == n {
		return n
	}
	select {
	case <-l.some:
		return allowed
	default: // if the quota is too small to measure one event, the cell gets more
		return n
	}
}

// latencyBatch is the number of latencies that a writer collects before it takes the lock.
const latencyBatch = 512

// ackCounter counts the acknowledgements of one writer, and keeps the first and the last ones.
type ackCounter struct {
	*load
	latencies   []int64
	n           uint64
	first, last receipt
}

// count counts an acknowledged event. Its latency only counts if it began during the measurement.
func (t *ackCounter) count(r receipt, began bool, took time.Duration) {
	t.n++
	if t.n == 1 {
		t.first = r
	}
	t.last = r
	if !t.measuring.Load() {
		return
	}
	t.counted.Add(1)
	if began {
		t.someOnce.Do(func() { close(t.some) })
		t.latencies = append(t.latencies, max(1, min(took, time.Minute).Microseconds()))
		if len(t.latencies) == latencyBatch {
			t.flush(false)
		}
	}
}

// flush adds the latencies to those of the cell. At the writer's end, it also adds the acknowledgements.
func (t *ackCounter) flush(end bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, us := range t.latencies {
		_ = t.took.RecordValue(us) // it is in range
	}
	t.latencies = t.latencies[:0]
	if end && t.n > 0 {
		t.acked.count += t.n
		t.acked.samples = append(t.acked.samples, t.first, t.last)
	}
}

// write submits one event after another until stop is set.
func (l *load) write(ctx context.Context, submit submitter, w int) error {
	mine := ackCounter{load: l, latencies: make([]int64, 0, latencyBatch)}
	defer mine.flush(true)
	events := l.events(w)
	for n := 0; l.take(1) > 0; n++ {
		e := events.next()
		started := time.Now()
		counts := l.measuring.Load()
		r, err := submit(ctx, w, e)
		if err != nil {
			return fmt.Errorf("writer %d, event %d: %w", w, n, err)
		}
		mine.count(r, counts, time.Since(started))
	}
	return nil
}

// writeBatches submits one batch after another until stop is set. Each event has its batch's latency.
func (l *load) writeBatches(ctx context.Context, submit batcher, w, size int) error {
	mine := ackCounter{load: l, latencies: make([]int64, 0, latencyBatch)}
	defer mine.flush(true)
	events := l.events(w)
	batch := make([]chain.Event, size)
	for n := 0; ; n++ {
		batch = batch[:l.take(size)]
		if len(batch) == 0 {
			return nil
		}
		for i := range batch {
			batch[i] = events.next()
		}
		started := time.Now()
		counts := l.measuring.Load()
		receipts, err := submit(ctx, batch)
		if err != nil {
			return fmt.Errorf("writer %d, batch %d: %w", w, n, err)
		}
		took := time.Since(started)
		for _, r := range receipts {
			mine.count(r, counts, took)
		}
	}
}

// StreamWindow is the number of unanswered events on a stream, the default of Pump.
const StreamWindow = 4096

// pump submits events on one stream until stop is set. Latency is measured from when the stream
// takes an event.
func (l *load) pump(ctx context.Context, stream streamer, w int) error {
	mine := ackCounter{load: l, latencies: make([]int64, 0, latencyBatch)}
	defer mine.flush(true)
	// The stream can have taken StreamWindow events without an answer, and a few more that are on
	// their way through the client.
	var taken [2 * StreamWindow]atomic.Int64
	events := l.events(w)
	all := func(yield func(chain.Event) bool) {
		for n := 0; l.take(1) > 0; n++ {
			e := events.next()
			taken[n%len(taken)].Store(time.Now().UnixNano())
			if !yield(e) {
				return
			}
		}
	}
	err := stream(ctx, w, all, func(r receipt) {
		mine.count(r, true, time.Duration(time.Now().UnixNano()-taken[mine.n%uint64(len(taken))].Load()))
	})
	if err != nil {
		return fmt.Errorf("stream %d, event %d: %w", w, mine.n, err)
	}
	return nil
}

// start starts the writers of a cell. The first one that fails ends the cell. stop ends them; it may
// be called twice.
func (l *load) start(ctx context.Context, c Cell, d *driver) (stop func() error) {
	write := func(w int) error { return l.write(ctx, d.submit, w) }
	switch c.Client {
	case GoStream:
		write = func(w int) error { return l.pump(ctx, d.stream, w) }
	case HTTPBatch:
		write = func(w int) error { return l.writeBatches(ctx, d.batch, w, c.Batch) }
	}
	var writers sync.WaitGroup
	var first sync.Once
	var failure error
	for w := range c.Writers {
		writers.Go(func() {
			if err := write(w); err != nil {
				first.Do(func() { failure = err })
				l.fail()
			}
		})
	}
	return sync.OnceValue(func() error {
		l.stop.Store(true)
		writers.Wait()
		return failure
	})
}
