package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/segments"
)

const (
	// segmentBytes is the size at which a segment is closed. A redaction rewrites at most about this much.
	segmentBytes = 64 << 20
	// spareBytes is the free space that a rewrite leaves, since a node ends if its other writes fail.
	spareBytes = 64 << 20
)

// Compression configures Compress.
type Compression struct {
	// Age is the age of its first entry at which a segment is closed. 0 means a day.
	Age time.Duration
	// Now is the clock for that. Nil means time.Now.
	Now func() time.Time
}

// Compress closes and compresses segments until ctx ends or the store fails. It also rewrites those whose
// envelopes are redacted or have expired. Call it at most once at a time. Older versions can't read the
// ledger afterwards.
//
// Other errors, such as a full disk, only delay the work. Usage and Erasing report them.
func (s *Store) Compress(ctx context.Context, c Compression) error {
	if err := s.write("prepare to compress", func() error { return nil }); err != nil {
		return err
	}
	s.files.SetLimit(segmentBytes)
	s.compressing.Store(true)
	defer s.compressing.Store(false)
	k := newCompressor(s, c)
	pauses := backoff.Delays{First: time.Second, Max: time.Minute}
	for ctx.Err() == nil && s.Err() == nil {
		err := k.pass(ctx)
		if ctx.Err() != nil || errors.Is(err, ErrClosed) {
			break
		}
		if errors.Is(err, segments.ErrOvertaken) { // staged entries were dropped
			wait.For(ctx, 100*time.Millisecond)
			continue
		}
		if err != nil && err.Error() != text(s.erasures.Segments.Obstacle()) {
			s.log.Warn("failed to compress a segment; will retry", "error", err)
		}
		s.erasures.Segments.SetObstacle(err)
		pause := min(max(k.Age/4, 100*time.Millisecond), time.Minute)
		if err != nil {
			pause = min(pause, pauses.Next())
		} else {
			pauses.Reset()
		}
		// More redactions tend to follow. One rewrite then serves many of them.
		wait.For(ctx, min(3*k.erasing, 5*time.Second))
		select {
		case <-ctx.Done():
		case <-s.erasures.Segments.Woken():
		case <-time.After(pause):
		}
	}
	return s.Err()
}

// compressor is the state of Compress.
type compressor struct {
	Compression
	store *Store
	pacer pacer
	// closed is when a segment was last closed for its age.
	closed time.Time
	// swept has, for compressed segments, the expiry that they were last compared with.
	swept map[segments.Segment]*chain.Expiry
	// erasing is the time that the last pass spent on redactions.
	erasing time.Duration
}

func newCompressor(s *Store, c Compression) *compressor {
	c.Age = cmp.Or(c.Age, 24*time.Hour)
	if c.Now == nil {
		c.Now = time.Now
	}
	return &compressor{Compression: c, store: s, pacer: pacer{store: s, copies: s.erasures.Segments}}
}

// pass does all the work that is due. It continues past a segment that it can't rewrite, and returns the first error.
func (k *compressor) pass(ctx context.Context) error {
	s := k.store
	check := s.erasures.Segments.Begin()
	expiry := check.Expiry
	failure := k.closeIfDue(check)
	list, err := s.files.Below(s.files.Closed())
	if err != nil {
		return err
	}
	k.pacer.behind = countPlain(list)
	k.erasing = 0
	swept := make(map[segments.Segment]*chain.Expiry)
	for _, segment := range list {
		// Redactions don't wait for a backlog.
		if segment.Tier == segments.Plain {
			err := k.redact(ctx)
			failure = cmp.Or(failure, err)
		}
		due, err := k.due(segment, expiry)
		if due && err == nil {
			err = k.rewrite(ctx, segment)
		}
		if ctx.Err() != nil || errors.Is(err, segments.ErrOvertaken) { // the list is out of date then
			return cmp.Or(ctx.Err(), err)
		}
		failure = cmp.Or(failure, err)
		if err == nil && segment.Tier != segments.Archived && expiry != nil {
			now, _ := s.files.At(segment.From) // the layout is loaded
			swept[now] = expiry
		}
	}
	k.swept = swept
	if failure == nil {
		check.Verified()
	}
	err = k.redact(ctx)
	return cmp.Or(failure, err)
}

func countPlain(list []segments.Segment) (n int) {
	for _, segment := range list {
		if segment.Tier == segments.Plain {
			n++
		}
	}
	return n
}

// due reports whether a closed segment is plain, or may have expired envelopes.
func (k *compressor) due(segment segments.Segment, expiry *chain.Expiry) (bool, error) {
	if segment.Tier != segments.Compressed || expiry == nil || k.swept[segment] == expiry {
		return segment.Tier == segments.Plain, nil
	}
	return k.store.files.Reached(segment, expiry, k.swept[segment])
}

// redact rewrites the compressed segments that have redacted envelopes, and forgets the redactions that are done.
func (k *compressor) redact(ctx context.Context) (failure error) {
	s := k.store
	endRedactions := s.erasures.Segments.BeginRedactions()
	defer endRedactions()
	if len(s.erasures.Redacted()) == 0 {
		return nil
	}
	began := time.Now()
	tried := map[segments.Range]bool{}
	for p := range s.erasures.Redacted() {
		segment, err := s.files.At(p.Sequence)
		if err == nil && segment.Tier == segments.Compressed && !tried[segment.Range] && s.files.Holds(segment, p) {
			tried[segment.Range] = true
			err = k.rewrite(ctx, segment)
		}
		failure = cmp.Or(failure, err)
	}
	k.erasing += time.Since(began)
	err := s.eraseAgain()
	return cmp.Or(err, failure)
}

// closeIfDue closes the newest segment if it is old, or has expired envelopes.
func (k *compressor) closeIfDue(check erasuretracker.Check) error {
	s := k.store
	open := span{s.files.Closed(), s.Meta().Head.Size}
	if open.from >= open.to {
		return nil
	}
	due := false
	err := s.reading(func() error {
		first, err := s.unbounded().headerAt(open.from)
		// The second condition limits the number of files if the clock is ahead of the chain.
		now := k.Now()
		due = err == nil && now.Sub(time.Unix(0, first.Time)) >= k.Age && now.Sub(k.closed).Abs() >= k.Age
		if due {
			k.closed = now
		}
		return err
	})
	if err == nil && !due && check.Needed {
		due, err = s.hasExpired(open, check.Expiry)
	}
	if err != nil || !due {
		return err
	}
	return s.write("close a segment", s.files.CloseSegment)
}

// hasExpired reports whether some entries have an envelope that x covers.
func (s *Store) hasExpired(entries span, x *chain.Expiry) (bool, error) {
	for r, err := range s.Scan(chain.Filter{}, entries.from, entries.to, false) {
		if err != nil {
			return false, err
		}
		e, erasable, _ := chain.ErasableOf(&r)
		envelope := r.Envelope
		if e.Beside {
			envelope = r.Beside
		}
		if erasable && envelope != nil && x.Covers(e) {
			return true, nil
		}
	}
	return false, nil
}

// rewrite compresses a closed segment, without the envelopes that are gone.
func (k *compressor) rewrite(ctx context.Context, segment segments.Segment) error {
	s := k.store
	// A crash must not leave the database behind a compressed segment, which the next start would have to cut.
	if err := s.Flush(); err != nil {
		return err
	}
	if segment.To > s.files.Closed() {
		return segments.ErrOvertaken
	}
	s.files.SetHurry(segment.From >= s.Meta().Head.Size) // a catch-up waits in AwaitRoom
	defer s.files.SetHurry(false)
	err := s.withDraft(segment.Range, k.pacer.Source(ctx), func(d *segments.Draft) error {
		if segment.Tier == segments.Compressed && d.Dropped == 0 {
			return nil
		}
		return s.replace(d)
	})
	if err != nil {
		return fmt.Errorf("entries %d to %d: %w", segment.From, segment.To-1, err)
	}
	return nil
}

// withDraft compresses a range into temporary files, and removes them after use.
func (s *Store) withDraft(entries segments.Range, source segments.Source, use func(*segments.Draft) error) error {
	segment, err := s.files.At(entries.From)
	if err != nil {
		return err
	}
	need := s.files.Bytes(segment)
	if segment.Tier == segments.Archived {
		need = segmentBytes // the stub says nothing about the size
	}
	if usage, err := s.fs.GetDiskUsage(s.dir); err == nil && usage.AvailBytes < uint64(need+spareBytes) {
		return fmt.Errorf("the disk has only %d MiB free, which is too little to rewrite a segment", usage.AvailBytes>>20)
	}
	d, err := s.files.Draft(entries, source)
	if err != nil {
		return s.noted(err)
	}
	err = use(d)
	return errors.Join(err, d.Discard())
}

// noted returns an error of the segments as one of the store. If it is damage, its repair begins.
func (s *Store) noted(err error) error {
	if d, ok := errors.AsType[*segments.DamageError](err); ok {
		s.damage.note(span{d.Sequence, d.Sequence + 1})
		return entryError(d)
	}
	return err
}

// replace makes a draft the local form of its segment.
func (s *Store) replace(d *segments.Draft) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.erasures.Archive.Wake()
	err = d.Replace()
	if err != nil && !errors.Is(err, segments.ErrOvertaken) {
		return s.fail(fmt.Errorf("replace a segment: %w", err))
	}
	return err
}
