package backupstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file keeps the follower's picture of the store up to date. Its methods need f.mu.

const (
	// The follower surveys the store after surveyRounds, or after troubledRounds while it reports a problem.
	surveyRounds, troubledRounds = 30, 5
	maxSurveyAge                 = time.Hour
	// termsWithin limits the questions about a store's terms, since the report waits for them.
	termsWithin = 30 * time.Second
)

// survey is what a store holds.
type survey struct {
	top top
	// series is in order. Rounds keep the current one up to date.
	series []Series
	// hidden has the IDs of the series that exist only behind delete markers. If the store doesn't tell, hiddenUnknown says why.
	hidden        []string
	hiddenUnknown error
	// taken is zero if the survey is known to be out of date.
	taken time.Time
	// terms is nil until a round has a current series.
	terms *terms
}

// terms is what a store will do with its series. Only risk and first matter without --keep.
type terms struct {
	// risk describes a lifecycle rule that would damage the current series.
	risk string
	// obstacle says why the store won't let series be deleted, or why that is unknown.
	obstacle string
	// replicated is set if the store copies a series to a place where the writer can't delete it.
	replicated bool
	// locks has the longest lock of each series, by ID.
	locks map[string]bucket.Lock
	// first is that of the followed ledger. It is nil if it is unknown, or not needed.
	first *FirstEntry
}

// find returns the series with an ID, or nil.
func (v *survey) find(id string) *Series {
	at := slices.IndexFunc(v.series, func(s Series) bool { return s.ID == id })
	if at < 0 {
		return nil
	}
	return &v.series[at]
}

// epochs returns those of the series that have a part, oldest series first.
func (v *survey) epochs() (epochs []uint64) {
	for _, s := range v.series {
		if s.parts > 0 {
			epochs = append(epochs, s.Epoch)
		}
	}
	return epochs
}

// look surveys the store again if its names have changed, or if that is due.
func (f *Follower) look(ctx context.Context) error {
	top, err := listTop(ctx, f.Store)
	if err != nil {
		return err
	}
	if !f.needsSurvey(top) {
		return nil
	}
	all, err := top.load(ctx, f.Store)
	if err != nil {
		return err
	}
	before := f.survey.find(f.current)
	f.unseen = false
	f.survey = survey{top: top, series: all, taken: time.Now()}
	unlisted := func(folder string) bool { return IsID(folder) && f.survey.find(folder) == nil }
	f.survey.hidden, f.survey.hiddenUnknown = f.Store.FoldersWithVersions(ctx, unlisted)
	for _, s := range all {
		for _, id := range s.Damaged {
			f.noteDamage(id, errors.New("an earlier check has failed"))
		}
	}
	if before == nil {
		return nil
	}
	after := f.survey.find(f.current)
	switch {
	case after == nil:
		f.noteDamage(f.current, errors.New("all its files are missing"))
	case after.damage != nil:
		f.noteDamage(f.current, after.damage)
	case after.parts < before.parts:
		f.noteDamage(f.current, missing(after.indexName(after.parts)))
	}
	return nil
}

func (f *Follower) needsSurvey(now top) bool {
	if f.survey.taken.IsZero() {
		return true
	}
	if f.deleting { // half a series would look like damage
		return false
	}
	rounds := time.Duration(surveyRounds)
	if len(f.warnings) > 0 {
		rounds = troubledRounds
	}
	return !now.equal(f.survey.top) || time.Since(f.survey.taken) >= min(rounds*f.Every, maxSurveyAge)
}

// readTerms never fails, since new parts matter more. Without an answer, the follower gives no dates.
func (f *Follower) readTerms(ctx context.Context, src *Source, current *Series) *terms {
	t := &terms{first: current.First, locks: make(map[string]bucket.Lock)}
	otherEpoch := func(s Series) bool { return !s.sameEpoch(current) }
	hasOthers := len(f.survey.hidden) > 0 || slices.ContainsFunc(f.survey.series, otherEpoch)
	if t.first == nil && hasOthers {
		t.first = firstOf(src)
	}
	ctx, cancel := context.WithTimeout(ctx, termsWithin)
	defer cancel()
	rules, _ := f.Store.Lifecycle(ctx, current.ID) // the permission is optional, and each round checks the series anyway
	for _, r := range rules {
		if effect := harm(r, f.Keep); effect != "" {
			t.risk = fmt.Sprintf("the bucket's lifecycle rule %.80q %s", r.ID, effect)
		}
	}
	if f.Keep == 0 {
		return t
	}
	if err := f.readDeletionTerms(ctx, t); err != nil {
		t.obstacle = "the store may refuse to delete them: " + err.Error()
	}
	return t
}

// firstOf returns nil if the node can't read its first entry now.
func firstOf(src *Source) *FirstEntry {
	first, err := src.First()
	if err != nil {
		return nil
	}
	return &first
}

func (f *Follower) readDeletionTerms(ctx context.Context, t *terms) error {
	if err := cmp.Or(f.survey.hiddenUnknown, f.Store.MayDestroy(ctx)); err != nil {
		return err
	}
	for _, s := range f.survey.series {
		if s.damage != nil || s.parts == 0 {
			continue
		}
		replicated, err := f.Store.Replicated(ctx, s.indexName(s.parts-1))
		t.replicated = t.replicated || replicated
		var lock bucket.Lock
		if err == nil {
			lock, err = s.lock(ctx, f.Store)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // such a series is damaged, or being deleted
			return err
		}
		// The bucket's retention may have been longer for a while.
		lock.Until = latest(lock.Until, latest(s.last.Locked, f.locked[s.ID]))
		f.locked[s.ID] = lock.Until
		t.locks[s.ID] = lock
	}
	return nil
}

// lock returns the longer lock of the first and last indexes.
func (s *Series) lock(ctx context.Context, store bucket.Store) (bucket.Lock, error) {
	lock, err := store.Lock(ctx, s.indexName(s.parts-1))
	if err != nil {
		return lock, err
	}
	first, err := store.Lock(ctx, s.indexName(0))
	lock.Hold = lock.Hold || first.Hold
	lock.Until = latest(lock.Until, first.Until)
	return lock, err
}

// harm says what a lifecycle rule would do to a series that --keep still wants, or returns "".
func harm(r bucket.Rule, keep time.Duration) string {
	age := time.Duration(min(r.Days, 100*366)) * 24 * time.Hour
	if keep > 0 && age >= keep {
		return ""
	}
	when := "on a fixed date"
	if r.Days > 0 {
		when = "after " + plural.Of(r.Days, "day")
	}
	switch {
	case r.Expires:
		return "deletes the beginning of a series " + when + ", and the rest can't be restored without it"
	case r.Freezes != "":
		return fmt.Sprintf("moves a series to the storage class %.40q %s, from which it can't be restored directly", r.Freezes, when)
	}
	return ""
}
