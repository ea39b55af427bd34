package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"
)

// This file chooses the series that gets the next part, and begins a new one if it must. Its methods need f.mu.

func (f *Follower) checkStaysEncrypted() error {
	all := f.survey.series
	if len(all) == 0 || len(f.Keys.recipients) > 0 {
		return nil
	}
	if newest := all[len(all)-1]; newest.encrypted {
		return fmt.Errorf("series %s is encrypted, but %w", newest.ID, ErrPlaintext)
	}
	return nil
}

// advance adds a part to the newest series, or replaces that series. It reports a backup that can't be restored meanwhile.
func (f *Follower) advance(ctx context.Context, src *Source) (*Series, error) {
	s, damage, err := f.continuable(ctx, src)
	if err != nil {
		return nil, err
	}
	if damage != "" && f.unfinished == "" { // the replacement may take hours
		f.Warn("a new series will begin", errors.New(damage))
		f.reportDamage(ctx, src, damage)
	}
	if s == nil {
		s, err = f.addEmpty(ctx, src)
	}
	if err == nil {
		err = s.extend(ctx, f.Store, f.Keys, src, f.stamps())
	}
	switch {
	case err == nil:
		f.current = s.ID
		f.unfinished = ""
	case damage != "":
		f.reportDamage(ctx, src, fmt.Sprintf("%s; its replacement has failed: %v", damage, err))
	case errors.Is(err, ErrHistory):
		f.reportOtherLedger(ctx, src)
	}
	return s, err
}

// reportOtherLedger reports a location whose series refuse this chain, if that is because they have another ledger.
func (f *Follower) reportOtherLedger(ctx context.Context, src *Source) {
	f.survey.terms = &terms{first: firstOf(src)}
	f.current = ""
	if f.situation().otherLedger() != "" {
		f.reportDamage(ctx, src, "the writer refuses to add this ledger to another one's series")
	}
}

// continuable returns the series to continue. It returns nil if a new one must begin, and the damage if that is why.
func (f *Follower) continuable(ctx context.Context, src *Source) (_ *Series, damage string, _ error) {
	for i := range slices.Backward(f.survey.series) {
		s := &f.survey.series[i]
		if s.damage != nil { // a restore stops at it, until a newer series exists
			return nil, unrestorable(s.ID, s.damage), nil
		}
		if s.parts == 0 || s.Epoch != src.Epoch {
			continue
		}
		if f.damaged[s.ID] == nil {
			err := s.checkEnds(ctx, f.Store)
			if err != nil && !isDamage(err) {
				return nil, "", err
			}
			f.noteDamage(s.ID, err)
		}
		if err := f.damaged[s.ID]; err != nil {
			return nil, unrestorable(s.ID, err), nil
		}
		if f.suits(s, src) {
			return s, "", nil
		}
		break // an older series may be partly deleted
	}
	if err := f.damaged[f.current]; err != nil {
		return nil, unrestorable(f.current, err), nil
	}
	return nil, "", nil
}

func unrestorable(id string, damage error) string {
	return fmt.Sprintf("series %s is damaged: %v", id, damage)
}

// suits reports whether a series is for the chain and the keys that the follower has now.
func (f *Follower) suits(s *Series, src *Source) bool {
	return s.Chain == src.Chain && s.Epoch == src.Epoch && slices.Equal(s.Keys, f.Keys.fingerprints)
}

// addEmpty returns the survey's series without parts. It begins one if it must.
func (f *Follower) addEmpty(ctx context.Context, src *Source) (*Series, error) {
	if last := f.survey.find(f.unfinished); last != nil && errors.Is(last.damage, fs.ErrPermission) {
		return nil, last.damage // the next one would be as unreadable
	}
	s, err := f.empty(ctx, src, f.survey.series)
	if err != nil {
		return nil, err
	}
	if f.survey.find(s.ID) == nil {
		f.survey.series = append(f.survey.series, s)
	}
	f.unfinished = s.ID
	f.survey.terms = nil
	return f.survey.find(s.ID), nil
}

// empty returns a series without parts. It takes that of a failed attempt, so that those don't pile up.
func (f *Follower) empty(ctx context.Context, src *Source, all []Series) (Series, error) {
	var damaged []string
	for _, s := range all {
		if f.damaged[s.ID] != nil {
			damaged = append(damaged, s.ID)
		}
	}
	if len(all) > 0 {
		newest := all[len(all)-1]
		unused := newest.parts == 0 && newest.ID != f.renewing
		intact := newest.damage == nil && f.damaged[newest.ID] == nil
		if unused && intact && f.suits(&newest, src) {
			return newest, nil
		}
	}
	return begin(ctx, f.Store, f.Keys, src, all, damaged, f.stamps()())
}

// noteDamage ends a series, unless damage is nil.
func (f *Follower) noteDamage(id string, damage error) {
	if damage != nil && f.damaged[id] == nil {
		f.damaged[id] = damage
	}
}

// lastWritten returns the latest time at which a series got a part, or zero.
func (f *Follower) lastWritten() (last time.Time) {
	for _, s := range f.survey.series {
		last = latest(last, s.last.Written)
	}
	return last
}

// stamps returns the clock by which to date series and parts, which needs no lock. It is the node's. But a series that is
// dated too early would get its predecessor deleted, so the clock doesn't go back behind a part that this host's has passed.
func (f *Follower) stamps() func() time.Time {
	floor := f.lastWritten()
	if own := f.now(); own.Before(floor) {
		floor = own
	}
	nodeClock := f.nodeClock
	return func() time.Time { return latest(nodeClock(), floor) }
}
