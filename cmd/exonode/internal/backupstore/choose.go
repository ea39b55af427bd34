package backupstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/text/plural"
)

// ErrChoice means that no series is clearly the one to restore. Name one.
var ErrChoice = errors.New("can't choose a series")

var errHistories = fmt.Errorf("%w: they have different histories, as after a restore or a recovery", ErrChoice)

// exactTime writes a time so that --until reads the same one.
func exactTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// String describes a series in a line.
func (s *Series) String() string {
	switch {
	case s.damage != nil:
		return fmt.Sprintf("%s: %v", s.ID, s.damage)
	case s.parts == 0:
		return s.ID + ": no complete part"
	}
	return fmt.Sprintf("%s: epoch %d, %s, written until %s", s.ID, s.Epoch, plural.Of(s.last.End.Size, "entry"), s.last.Written.Format(time.RFC3339))
}

// Choose returns the series that has the entries of all others. Unless until is zero, only the parts count that were
// written by then. The warnings say what the series lacks.
func Choose(ctx context.Context, store bucket.Store, all []Series, until time.Time) (_ *Series, warnings []string, _ error) {
	cut := slices.Clone(all)
	for i := range cut {
		if err := cut[i].prepare(ctx, store, until); err != nil {
			return nil, nil, err
		}
	}
	at, err := longest(cut)
	if err != nil {
		return nil, nil, err
	}
	s := &cut[at]
	if !until.IsZero() {
		warnings = append(warnings, fmt.Sprintf("--until leaves out all entries from %d on, including any erasures, legal holds and revocations", s.last.End.Size))
	}
	for _, other := range cut {
		if other.damage != nil {
			warnings = append(warnings, fmt.Sprintf("can't compare it with series %v", &other))
		} else if other.parts > 0 && other.last.Lost < s.last.Lost {
			warnings = append(warnings, fmt.Sprintf("series %s may have payloads that were lost later", other.ID))
		}
	}
	for _, newer := range all[at+1:] {
		wanted := until.IsZero() || newer.Began.Before(until)
		if wanted && newer.parts == 0 {
			warnings = append(warnings, fmt.Sprintf("the newer series %s has no complete part; the writer may not have finished it, or its files are lost", newer.ID))
		}
	}
	if !s.last.Final {
		warnings = append(warnings, s.explainUnsigned(ctx, store))
	}
	if s.parts == all[at].parts && s.unindexed {
		warnings = append(warnings, fmt.Sprintf("%s is missing, so later entries are left out; the writer may not have finished that part", s.indexName(s.parts)))
	}
	return s, warnings, nil
}

// ChooseToVerify is like Choose. But if one ledger has several histories, as after a restore, it takes the one that was written last.
func ChooseToVerify(ctx context.Context, store bucket.Store, all []Series, until time.Time) (*Series, []string, error) {
	s, warnings, err := Choose(ctx, store, all, until)
	if !errors.Is(err, errHistories) {
		return s, warnings, err
	}
	var newest Series
	for _, s := range all {
		if s.parts > 0 && !s.last.Written.Before(newest.last.Written) {
			newest = s
		}
	}
	otherLedger := func(s Series) bool { return s.otherLedger(newest.Chain, newest.First) }
	if slices.ContainsFunc(all, otherLedger) {
		return nil, nil, fmt.Errorf("%w: they have different ledgers, as after a start with empty disks", ErrChoice)
	}
	otherEpoch := func(s Series) bool { return s.damage == nil && !s.sameEpoch(&newest) }
	s, warnings, err = Choose(ctx, store, slices.DeleteFunc(slices.Clone(all), otherEpoch), until)
	const warning = "other series have another history, as after a restore or a recovery; they aren't verified, and `exonode restore` will ask you to name one"
	return s, append(warnings, warning), err
}

// prepare applies until. If the end is damaged, s.damage then says how to read the rest.
func (s *Series) prepare(ctx context.Context, store bucket.Store, until time.Time) error {
	if !until.IsZero() {
		return s.cutAt(ctx, store, until)
	}
	if s.damage == nil {
		return nil
	}
	for number := s.parts; number > 0; number-- {
		var part index
		err := readRecord(ctx, store, s.indexName(number-1), &part)
		if err == nil {
			s.damage = part.precedes(s.damage)
		}
		if !isDamage(err) {
			return err
		}
	}
	return nil
}

// longest returns the position of the series that includes all others. Of equal ones, it takes the newest.
func longest(all []Series) (int, error) {
	best := -1
	for i, s := range all {
		if s.damage == nil && s.parts > 0 && (best < 0 || s.last.End.Size >= all[best].last.End.Size) {
			best = i
		}
	}
	for _, s := range all[best+1:] {
		if s.damage != nil { // it may have newer entries
			return 0, s.damage
		}
	}
	if best < 0 {
		return 0, fmt.Errorf("%w: none has a complete part that is old enough", ErrChoice)
	}
	for _, s := range all {
		noEnd := s.parts == 0 || s.last.File == ""
		included := noEnd || s.sameEpoch(&all[best]) || slices.Contains(all[best].Includes, s.last.End)
		if !included {
			return 0, errHistories
		}
	}
	return best, nil
}

// cutAt leaves out the parts that were written after a time.
func (s *Series) cutAt(ctx context.Context, store bucket.Store, until time.Time) error {
	low := uint64(0)
	high := s.parts
	for low < high {
		middle := (low + high) / 2
		var part index
		err := readRecord(ctx, store, s.indexName(middle), &part)
		if err != nil && !isDamage(err) {
			return err
		}
		if err != nil || part.Written.After(until) {
			high = middle
			s.damage = err // an unreadable index counts if it is the first that is left out
			continue
		}
		low = middle + 1
		s.last = part
	}
	s.parts = low
	endsThen := low > 0 && s.last.Written.Equal(until)
	if endsThen || s.Began.After(until) {
		s.damage = nil // no later part is wanted
	} else if low > 0 && s.damage != nil {
		s.damage = s.last.precedes(s.damage)
	}
	return nil
}

// precedes adds to an error about damage how to read the series up to this part.
func (part *index) precedes(damage error) error {
	return fmt.Errorf("%w; --until %s selects the %d entries before it", damage, exactTime(part.Written), part.End.Size)
}

// explainUnsigned says how to leave out the last parts, which no checkpoint covers.
func (s *Series) explainUnsigned(ctx context.Context, store bucket.Store) string {
	const text = "the last part has no final checkpoint, so --trust refuses it"
	for number := s.parts - 1; number > 0; number-- {
		var part index
		if err := readRecord(ctx, store, s.indexName(number-1), &part); err != nil {
			break // reading the series reports it
		}
		if part.Final {
			return fmt.Sprintf("%s; --until %s selects the %d entries that have one", text, exactTime(part.Written), part.End.Size)
		}
	}
	return text
}
