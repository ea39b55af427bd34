// Package forward copies entries to SIEMs, syslog, webhooks, files and buckets. The leader sends them in order, and
// skips only those whose content or size a SIEM refuses, and some that a filter can't decide.
//
// It only reads the chain, so it can't delay commits, and needs no queue: a destination that is
// down just falls behind. A quorum stores the position after each batch, so a crash repeats at most the batch
// in flight. Package node calls it.
package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/sharedfile"
)

const (
	// window is the maximum number of entries that one batch is selected from.
	window = 10_000
	// A batch ends with the entry that exceeds batchBytes.
	batchBytes = 4 << 20
	// bulkBytes replaces it for HTTP, so that most batches fit one request.
	bulkBytes = 780_000
	// The first batch has one entry. The number doubles after each batch that took less than brisk, and halves
	// after the others. So a slow receiver doesn't time out, and a failing one gets few repeats.
	brisk = time.Second
	// sendFor limits the delivery of one batch.
	sendFor = time.Minute
	// The delay after a failure doubles from firstRetry to lastRetry.
	firstRetry, lastRetry = time.Second / 2, 30 * time.Second
	// longestRetry limits the delay that a receiver can ask for.
	longestRetry = 10 * time.Minute
)

// Chain is what a Forwarder reads. Its methods must be safe for concurrent use.
type Chain interface {
	// Extent returns the chain's epoch and size.
	Extent() (epoch, size uint64)
	// Header is for the status, and should fail rather than wait long.
	Header(sequence uint64) (chain.Header, error)
	// Scan yields the entries among [from, to) whose headers match.
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
	// Grown returns a channel that closes once the chain has more than size entries.
	Grown(size uint64) <-chan struct{}
	// Now returns the chain's time.
	Now() time.Time
	nodeapi.Redactions
}

// sink delivers messages to one kind of destination.
type sink interface {
	// send returns nil once the destination has all messages. After an error it may have some of them, and
	// they are sent again, except those that a *partialError counts. It returns as soon as ctx ends. Calls don't
	// overlap.
	send(ctx context.Context, batch []message) error
}

// partialError is a failure after the destination has confirmed the first messages of a batch.
type partialError struct {
	confirmed int
	error
}

func (e *partialError) Unwrap() error { return e.error }

// Forwarder delivers entries while its node leads, and keeps the shared positions at all times.
type Forwarder struct {
	*sharedfile.Value[Positions]
	chain  Chain
	log    *slog.Logger
	quiet  logging.Dedup
	paused atomic.Bool
	voters func() (others []string, self bool)
	// agreed has the other voters at the time of the last agreement. It is nil unless this node forwards.
	agreed atomic.Pointer[[]string]
	rounds rounds
	// destinations is their number. readers has a value for each that has a turn to read its backlog.
	destinations atomic.Int64
	readers      chan struct{}

	mu      sync.Mutex // guards streams
	streams []*stream
	// added tells Lead of a new stream.
	added chan struct{}
}

// Open reads the positions. The caller then calls Run.
func Open(cfg sharedfile.Config[Positions], c Chain, destinations []*Destination) *Forwarder {
	f := &Forwarder{chain: c, log: cfg.Log, voters: cfg.Voters, added: make(chan struct{}, 1)}
	cfg.Pause = f.syncPause
	f.Value = sharedfile.Open(cfg, merge)
	f.rounds.next = newRound()
	f.readers = make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))
	for _, d := range destinations {
		if d.unready != nil {
			f.log.Warn("this node can't forward to a destination until you correct its headers file", "destination", d.Name, "error", d.unready)
		}
	}
	f.Replace(destinations)
	return f
}

// Lead forwards entries until ctx ends. The node must have applied all entries of earlier leaders. leads asks
// a quorum whether the node still leads.
func (f *Forwarder) Lead(ctx context.Context, leads func() bool) {
	defer f.agreed.Store(nil)
	defer f.runRound(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	var due <-chan time.Time
	for attended := 0; ; {
		for _, s := range f.allStreams()[attended:] {
			wg.Go(func() { f.attend(ctx, s, leads) })
			attended++
		}
		if attended > 0 && due == nil {
			due = time.Tick(votersEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-f.added:
		case <-f.rounds.urgent():
			f.runRound(ctx)
		case <-due:
			f.runRound(ctx)
			f.informVoters(ctx)
		}
	}
}

// serve runs follow again after each failure.
func (f *Forwarder) serve(ctx context.Context, s route, leads func() bool) {
	defer s.update(func(st *nodeapi.Destination) {
		st.Sending = false
		st.Problem = ""
	})
	log := f.log.With("destination", s.Name, "target", s.Target)
	if s.framingUnset {
		log.Warn("framing is not set, so a receiver that splits at line feeds, as Fluent Bit and Fluentd do, gets nothing; set it to lines or octets")
	}
	delays := backoff.Delays{First: firstRetry, Max: lastRetry, Rand: rand.Float64}
	failing := false
	for {
		err := f.follow(ctx, s, leads, func() {
			if failing {
				log.Info("forwarding works again")
			}
			failing = false
			delays.Reset()
		})
		if ctx.Err() != nil {
			return
		}
		failing = true
		s.update(func(st *nodeapi.Destination) {
			st.Problem = err.Error()
			st.Failures++
		})
		f.quiet.Log(log, s.Name, slog.LevelWarn, "failed to forward entries; will retry", slog.Any("error", err))
		if !wait.For(ctx, max(delays.Next(), askedDelay(err))) {
			return
		}
	}
}

// follow delivers entries from the shared position on, until something fails. It calls delivered after each
// batch. A retry reads the entries again, so it omits payloads that were redacted in the meantime.
func (f *Forwarder) follow(ctx context.Context, s route, leads func() bool, delivered func()) error {
	// Without a quorum, the local position still serves to report the lag.
	agreed := f.rounds.await(ctx, f.gatherTime() < votersEvery)
	epoch, _ := f.chain.Extent()
	stored := f.Get()[s.Name]
	next, err := stored.resume(ctx, f.chain)
	if err != nil {
		return err
	}
	s.update(func(st *nodeapi.Destination) {
		st.Sending = true
		st.Next = next
	})
	if agreed != nil {
		return agreed
	}
	at := Position{Epoch: epoch, Next: next, Undecided: stored.Undecided.under(s.Destination)}
	var patience time.Duration // the first batch doesn't wait, so that wrong settings show at once
	saved := next
	count := 1
	current := false // whether the last read has reached the end of the chain
	backlog := true  // whether the next read may have more entries than those of one gatherTime
	for ctx.Err() == nil {
		if p := f.Get()[s.Name]; p.Epoch == epoch && p.Next > at.Next { // the previous leader's last position can arrive late
			at.Next = p.Next
			at.Undecided = p.Undecided.under(s.Destination)
		}
		s.update(func(st *nodeapi.Destination) { st.Next = at.Next })
		_, size := f.chain.Extent()
		if current || at.Next >= size {
			s.update(func(st *nodeapi.Destination) { st.Problem = "" })
			_ = wait.On(ctx, f.chain.Grown(at.Next)) && wait.For(ctx, f.gatherTime())
			current = false
			backlog = false
			continue
		}
		read, err := f.readBatch(ctx, s.Destination, at.Next, size, count, backlog)
		if err != nil {
			return fmt.Errorf("read entries from %d: %w", at.Next, err)
		}
		current = read.end == size
		backlog = true
		urgent := !current || f.gatherTime() < votersEvery
		if len(read.batch) == 0 {
			// Entries that don't match rarely move the position: otherwise, all nodes would write it whenever
			// the chain grows.
			after := at.after(s.Destination, &read, read.end)
			withholds := len(read.withheld) > 0
			if withholds || after.Next-saved >= window {
				f.advance(s, at, after)
				saved = after.Next
			}
			if withholds { // the status must have the count before it says "up to date"
				if err := f.rounds.await(ctx, urgent); err != nil {
					return err
				}
			}
			at = after
			continue
		}
		s.update(func(st *nodeapi.Destination) { st.Next = read.batch[0].sequence })
		if s.maxAge > 0 {
			object, err := f.readObject(ctx, s.Destination, &read.batch[0], patience)
			if err != nil {
				return fmt.Errorf("read entries from %d: %w", at.Next, err)
			}
			if len(object.batch) == 0 { // after a redaction, the entry no longer matches
				continue
			}
			object.withheld = append(read.withheld, object.withheld...) // the first read had only one entry
			read = object
			patience = s.maxAge
		}
		began := time.Now()
		switch err := f.pass(ctx, s, leads, at, &read, urgent); {
		case errors.Is(err, errDeposed): // ctx is about to end, unless a transfer fails
			wait.For(ctx, firstRetry)
			continue
		case err != nil:
			return err
		case s.maxAge > 0: // count stays 1, to find the first entry of the next object
		case time.Since(began) < brisk:
			count = min(2*count, s.batch)
		default:
			count = max(count/2, 1)
		}
		delivered()
		at = at.after(s.Destination, &read, read.end)
		saved = at.Next
		s.update(func(st *nodeapi.Destination) { st.Problem = "" })
	}
	return ctx.Err()
}

var errDeposed = errors.New("this node no longer leads")

// pass delivers the portion at a position, and stores the position after it. Unless that is urgent, it waits for other
// destinations' positions.
func (f *Forwarder) pass(ctx context.Context, s route, leads func() bool, at Position, read *portion, urgent bool) error {
	if !leads() { // this waits for a commit, so it comes before the turn for which a pause waits
		return errDeposed
	}
	if !s.take(ctx) {
		return ctx.Err()
	}
	defer s.release()
	if f.paused.Load() || ctx.Err() != nil { // a pause holds the turns of only those streams that it has seen
		return errDeposed
	}
	end := read.end
	confirmed, err := f.deliver(ctx, s, read.batch)
	if err != nil {
		end = read.batch[confirmed].sequence
		err = fmt.Errorf("entry %d: %w", end, err)
		if confirmed == 0 {
			return err
		}
	}
	s.update(func(st *nodeapi.Destination) { st.Next = end })
	// If this node crashes here, the next leader repeats the batch. Storing the position first could lose it.
	f.advance(s, at, at.after(s.Destination, read, end))
	return cmp.Or(err, f.rounds.await(ctx, urgent))
}

// deliver sends a batch, and counts the messages that the destination has confirmed.
func (f *Forwarder) deliver(ctx context.Context, s route, batch []message) (confirmed int, err error) {
	ctx, cancel := context.WithTimeout(ctx, sendFor)
	defer cancel()
	if err = s.sink.send(ctx, batch); err == nil {
		confirmed = len(batch)
	} else if partial, ok := errors.AsType[*partialError](err); ok {
		confirmed = partial.confirmed
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("the delivery took more than %v: %w", sendFor, err)
	}
	for i := range batch[:confirmed] {
		if m := &batch[i]; m.refused != nil {
			f.noteSkipped(s, m)
		} else {
			f.noteSent(s, m)
		}
	}
	return confirmed, err
}

// noteSent counts a message that has arrived, and warns if it lacks something.
func (f *Forwarder) noteSent(s route, m *message) {
	s.update(func(st *nodeapi.Destination) { st.Sent++ })
	if !m.shortened {
		return
	}
	size := uint64(m.whole + s.overhead)
	s.update(func(st *nodeapi.Destination) {
		st.Shortened++
		if st.Settings == s.Settings {
			st.TooLarge++
			st.NeededSize = max(st.NeededSize, size)
		}
	})
	f.quiet.Log(f.log, s.Name+" size", slog.LevelWarn, "forwarded an entry without its payload, since it exceeds max-size",
		slog.String("destination", s.Name), slog.Uint64("sequence", m.sequence), slog.Uint64("size", size), slog.Int("max_size", s.format.limit+s.overhead),
		slog.String("hint", "raise the receiver's limit, then the destination's max-size; the chain has the whole entry"))
}

// noteSkipped reports a refused entry, before the position passes it. The log is their only list, so it gets every one.
func (f *Forwarder) noteSkipped(s route, m *message) {
	s.update(func(st *nodeapi.Destination) {
		st.Refused++
		st.Skipped++
		st.LastSkipped = fmt.Sprintf("entry %d: %v", m.sequence, m.refused)
	})
	f.log.Warn("skipped an entry that the destination refuses", "destination", s.Name, "sequence", m.sequence, "error", m.refused)
}
