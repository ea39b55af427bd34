package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/node/ledger/segments"
)

const (
	// The first and the longest pause before damaged entries are tried again.
	firstRepairPause = 250 * time.Millisecond
	lastRepairPause  = 15 * time.Second
	// repairBytes is roughly how much is rewritten at a time. Commits wait for that.
	repairBytes = 1 << 20
	// An entry is repaired at most maxRepairs times within repairWindow. The store remembers
	// keptRepairs repairs.
	maxRepairs   = 3
	repairWindow = 24 * time.Hour
	keptRepairs  = 1024
)

// repair describes adjacent entries that were rewritten.
type repair struct {
	span
	damage *damage.Error
	at     time.Time
}

// runRepairs repairs the noted entries until the healer is removed.
func (s *Store) runRepairs(h *activeHealer) {
	pauses := backoff.Delays{First: firstRepairPause, Max: lastRepairPause}
	for h.ctx.Err() == nil && s.Err() == nil {
		var failure error
		for seq := uint64(0); h.ctx.Err() == nil; {
			run, ok := s.damage.overlap(span{seq, ^uint64(0)})
			if !ok {
				break
			}
			var err error
			if seq, err = s.repairAt(h.ctx, h, max(seq, run.from)); err != nil {
				failure = err
			}
		}
		_ = s.eraseAgain() // an error has failed the store
		var again <-chan time.Time
		if count, first := s.Unrepaired(); count == 0 {
			pauses.Reset()
		} else {
			if failure != nil && h.ctx.Err() == nil {
				s.log.Warn("failed to repair damaged entries; will retry", "entries", count, "first", first, "error", failure)
			}
			again = time.After(pauses.Next())
		}
		select {
		case <-h.ctx.Done():
		case <-h.wake:
		case <-again:
		}
	}
}

// repairAt notes the damaged entries around seq, and rewrites them if h, which may be nil, allows it.
// It returns a sequence after seq and these entries. The error says why some remain damaged.
func (s *Store) repairAt(ctx context.Context, h *activeHealer, seq uint64) (next uint64, err error) {
	r := repairer{store: s, healer: h, left: span{seq, seq + 1}}
	s.damage.repairing <- struct{}{}
	if err = s.enter(); err == nil {
		err = r.run(ctx)
		s.leave()
	}
	<-s.damage.repairing
	for _, done := range r.done {
		if h.Repaired != nil {
			h.Repaired(done.damage, done.from, done.to)
		}
	}
	return max(seq+1, r.left.to), err
}

// repairer rewrites one run of damaged entries.
type repairer struct {
	store  *Store
	healer *activeHealer
	left   span
	done   []repair
}

// moment is a state of the store, including its staged entries.
type moment struct {
	view           *view
	rewrites, cuts uint64
}

// moment returns the current state. Callers hold mu.
func (s *Store) moment() moment {
	return moment{s.stagedView(), s.rewrites.Load(), s.damage.cutCount()}
}

func (r *repairer) now() moment {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	return r.store.moment()
}

func (r *repairer) run(ctx context.Context) (err error) {
	s := r.store
	if err := r.survey(ctx); err != nil || r.healer == nil || !r.healer.Rewrite {
		return s.failRead(err)
	}
	defer func() {
		g := &s.damage
		g.repairs = append(g.repairs, r.done...)
		g.repairs = slices.Delete(g.repairs, 0, max(0, len(g.repairs)-keptRepairs))
	}()
	var skipped error
	for r.left.from < r.left.to && ctx.Err() == nil {
		switch err := r.step(ctx); {
		case err == nil:
		case errors.Is(err, errLacking):
			skipped = err
			r.left.from++
		case isTransient(err):
			return err
		default:
			return s.failRead(err)
		}
	}
	return skipped
}

// isTransient reports whether an error of a repair leaves the store usable.
func isTransient(err error) bool {
	return slices.ContainsFunc([]error{errNoCopy, errNoRewrite, segments.ErrNoPlace, segments.ErrMisfit, segments.ErrOvertaken}, func(target error) bool {
		return errors.Is(err, target)
	})
}

// survey widens left, which has one entry, to the adjacent damaged entries of its segment. It empties
// left if that entry is intact.
func (r *repairer) survey(ctx context.Context) (err error) {
	s := r.store
	if err := s.files.Reopen(); err != nil {
		return err
	}
	seq := r.left.from
	size := r.now().view.meta.Head.Size
	damaged := func(seq uint64) bool {
		if err != nil || seq >= size {
			return false
		}
		var remains segments.Remains
		if remains, err = s.files.Salvage(seq); err == nil {
			err = ctx.Err()
		}
		return remains.Damage != nil
	}
	if !damaged(seq) {
		if err == nil {
			s.damage.forget(r.left)
		}
		r.left.from = r.left.to
		return err
	}
	segment, _ := s.files.At(seq) // the layout is loaded
	for r.left.from > segment.From && segment.Tier != segments.Archived && damaged(r.left.from-1) {
		r.left.from--
	}
	for r.left.to < segment.To && segment.Tier != segments.Archived && damaged(r.left.to) {
		r.left.to++
	}
	s.damage.note(r.left)
	return err
}

// step rewrites the first entries of left, and removes them from it. It does nothing if a redaction
// overtakes it.
func (r *repairer) step(ctx context.Context) error {
	s := r.store
	before := r.now()
	from := r.left.from
	size := before.view.meta.Head.Size
	if from >= size { // staged, and dropped
		r.left.from = r.left.to
		return nil
	}
	segment, err := s.files.At(from)
	switch {
	case err != nil:
		return err
	case segment.Tier == segments.Compressed:
		return r.recompress(ctx, before.view, segment.Range)
	case segment.Tier == segments.Archived:
		return r.dropStub(ctx, segment)
	}
	entries, found, err := r.gather(ctx, before.view, span{from, min(r.left.to, size, segment.To)})
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.moment()
	switch {
	case now.rewrites != before.rewrites || now.cuts != before.cuts:
		return nil
	case len(entries) == 0 && err != nil:
		return err
	case len(entries) == 0:
		s.damage.forget(span{from, from + 1})
		r.left.from++
		return nil
	}
	rewritten := span{from, from + uint64(len(entries))}
	if s.damage.exhausted(rewritten) {
		return fmt.Errorf("%w: entries from %d on are damaged again after %d repairs: %v", ErrFailingDisk, from, maxRepairs, found)
	}
	if err := s.files.Rewrite(from, entries, now.view.meta.Head.Size); err != nil {
		if isTransient(err) || isHarmless(err) {
			return err
		}
		return s.fail(fmt.Errorf("rewrite entries: %w", err))
	}
	for seq := from; seq < rewritten.to; {
		err := s.files.Read(seq, rewritten.to, false, segments.Tiles, repairBytes, func(uint64, *segments.Entry) { seq++ })
		if errors.As(err, new(*segments.DamageError)) {
			return fmt.Errorf("%w: entry %d is damaged right after its repair: %v", ErrFailingDisk, seq, err)
		} else if err != nil {
			return err
		}
	}
	s.damage.forget(rewritten)
	r.left.from = rewritten.to
	if n := len(r.done) - 1; n >= 0 && r.done[n].to == from {
		r.done[n].to = rewritten.to
	} else {
		r.done = append(r.done, repair{rewritten, found, time.Now()})
	}
	return nil
}

// gather returns the first entries of a span with substitutes for their damaged parts, and describes
// the damage. It stops before an entry that is intact, or that it can't complete.
func (r *repairer) gather(ctx context.Context, v *view, from span) (entries []segments.Entry, found *damage.Error, err error) {
	for seq, bytes := from.from, 0; seq < from.to && bytes < repairBytes; seq++ {
		e, damaged, err := r.complete(ctx, v, seq, &found)
		if err != nil || !damaged {
			return entries, found, err
		}
		for _, part := range e {
			bytes += len(part)
		}
		entries = append(entries, e)
	}
	return entries, found, nil
}

// complete returns an entry with substitutes for its damaged parts, and adds the damage to found.
func (r *repairer) complete(ctx context.Context, v *view, seq uint64, found **damage.Error) (_ segments.Entry, damaged bool, err error) {
	s := r.store
	remains, err := s.files.Salvage(seq)
	if err != nil || remains.Damage == nil {
		return remains.Entry, false, err
	}
	fetched := false
	for p := segments.Header; p <= segments.Tiles; p++ {
		if remains.Lost[p] {
			if remains.Entry[p], err = (supplier{s, r.healer, v}).supply(ctx, seq, p); err != nil {
				return remains.Entry, true, err
			}
			fetched = fetched || p != segments.Tiles
		}
	}
	d := remains.Damage
	if *found == nil {
		*found = &damage.Error{Path: s.fs.PathJoin(s.path(entriesDir), d.File), Remedy: damage.Rebuild, Err: entryError(d)}
	}
	if fetched {
		(*found).Remedy = damage.Fetch
	}
	return remains.Entry, true, nil
}

// errNoRewrite means that a compressed segment couldn't be written anew.
var errNoRewrite = errors.New("the segment cannot be rewritten yet")

// recompress writes a whole compressed segment anew, with substitutes for all its damaged parts.
func (r *repairer) recompress(ctx context.Context, v *view, segment segments.Range) error {
	s := r.store
	rewritten := r.left
	if s.damage.exhausted(rewritten) {
		return fmt.Errorf("%w: entries from %d on are damaged again after %d repairs", ErrFailingDisk, rewritten.from, maxRepairs)
	}
	var found *damage.Error
	read := s.files.Source()
	err := s.withDraft(segment, func(seq, to uint64, yield func(uint64, *segments.Entry)) error {
		next := seq
		err := read(seq, to, func(seq uint64, e *segments.Entry) { next++; yield(seq, e) })
		if next > seq || !errors.As(err, new(*segments.DamageError)) {
			return cmp.Or(ctx.Err(), err)
		}
		e, _, err := r.complete(ctx, v, seq, &found)
		if err == nil {
			rewritten = span{min(rewritten.from, seq), max(rewritten.to, seq+1)}
			yield(seq, &e)
		}
		return err
	}, s.replace)
	if err != nil {
		// The text only, since no entry can be skipped.
		return fmt.Errorf("%w: %v", errNoRewrite, err)
	}
	s.damage.forget(span{segment.From, segment.To})
	r.left.from = r.left.to
	if found != nil {
		r.done = append(r.done, repair{rewritten, found, time.Now()})
	}
	s.erasures.Recheck() // erasures may have waited for the repair
	return nil
}

// dropStub removes the damaged stub of a segment. Its entries are then missing, and are fetched like any others.
func (r *repairer) dropStub(ctx context.Context, segment segments.Segment) error {
	// The stub is intact if the damage was in a segment that has been evicted since.
	stored, err := r.store.files.CopyOf(segment)
	if err == nil && stored.Name == "" {
		err = r.store.files.Forget(segment)
	}
	if err != nil {
		return err
	}
	r.left.to = r.left.from + 1
	return r.survey(ctx)
}

// exhausted reports whether one of the entries was repaired too often. Callers hold repairing.
func (g *damageState) exhausted(entries span) bool {
	for _, one := range g.repairs {
		seq := max(one.from, entries.from)
		times := 0
		if !one.contains(seq) || !entries.contains(seq) {
			continue
		}
		for _, other := range g.repairs {
			if other.contains(seq) && time.Since(other.at) < repairWindow {
				times++
			}
		}
		if times >= maxRepairs {
			return true
		}
	}
	return false
}
