package backupstore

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

// advance adds a part to the newest series, or replaces that series.
func (f *Follower) advance(ctx context.Context, src *Source) (*Series, error) {
	s, damage, err := f.continuable(ctx, src)
	if err != nil {
		return nil, err
	}
	if s != nil {
		f.current = s.ID
		f.intact = true
		s.last.Locked = latest(s.last.Locked, f.locked[s.ID])
	} else {
		f.announceReplacement(ctx, src, damage)
		s, err = f.addEmpty(ctx, src)
	}
	if err == nil {
		err = s.extend(ctx, f.Store, f.Keys, src, f.stamps())
	}
	if err != nil {
		f.reportFailure(ctx, src, damage, err)
		return nil, err
	}
	f.current = s.ID
	f.intact = true
	f.unfinished = ""
	f.failedParts = 0
	return s, nil
}

// announceReplacement withdraws what the last report has said, since a new series may take hours.
func (f *Follower) announceReplacement(ctx context.Context, src *Source, damage string) {
	if f.unfinished != "" {
		return
	}
	if damage != "" {
		f.Warn("a new series will begin", errors.New(damage))
	}
	if f.damaged[f.current] == nil {
		f.current = ""
	}
	sameChain := func(s Series) bool { return s.parts > 0 && s.Chain == src.Chain }
	if damage != "" || slices.ContainsFunc(f.survey.series, sameChain) {
		f.reportTrouble(ctx, src, damage, "")
	}
}

// reportFailure tells the node why no part was added, unless that may pass, or concern only this node.
func (f *Follower) reportFailure(ctx context.Context, src *Source, damage string, failure error) {
	f.failedParts++
	switch {
	case damage != "":
		f.reportTrouble(ctx, src, fmt.Sprintf("%s; its replacement has failed: %v", damage, failure), "")
	case errors.Is(failure, ErrHistory):
		f.intact = false
		f.reportOtherLedger(ctx, src)
	case f.failedParts > toleratedFailures && len(f.survey.epochs()) > 0:
		f.reportTrouble(ctx, src, "", "the writer can't add a part: "+failure.Error())
	}
}

// reportOtherLedger reports a location whose series refuse this chain, if that is because they have another ledger.
func (f *Follower) reportOtherLedger(ctx context.Context, src *Source) {
	f.survey.terms = &terms{first: firstOf(src)}
	f.current = ""
	if f.situation().otherLedger() != "" {
		f.reportTrouble(ctx, src, "the writer refuses to add this ledger to another one's series", "")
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
		if !f.wroteBefore(i, src) {
			break // an older series may be partly deleted
		}
	}
	if err := f.damaged[f.current]; err != nil {
		return nil, unrestorable(f.current, err), nil
	}
	return nil, "", nil
}

// wroteBefore reports whether this process is writing a series before a position. A second writer with other keys has then
// begun the later one. If each replaced the other's series, they would write a full backup in every round.
func (f *Follower) wroteBefore(position int, src *Source) bool {
	return slices.ContainsFunc(f.survey.series[:position], func(s Series) bool { return s.ID == f.current && f.suits(&s, src) })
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
