package backupstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
)

// This file checks, renews and deletes series, while the rounds go on adding parts. outlook.go says when.

const (
	// checkEvery is the time between two searches for missing files.
	checkEvery = 24 * time.Hour
	// firstUpkeepRetry is the pause after a failure. It doubles, since each attempt may read or write a whole series.
	firstUpkeepRetry = 5 * time.Second
	// toleratedFailures is the number of failures in a row that the report leaves out, since an election can cause them.
	toleratedFailures = 2
)

// chores is what the upkeep shares with the rounds. Follower.mu guards it.
type chores struct {
	// unseen is set until a round has surveyed the upkeep's last change.
	unseen bool
	// deleting is set during a deletion. renewing is the ID of the series whose first part is being written.
	deleting bool
	renewing string
	// kept says why a check has forbidden a series' deletion, by ID.
	kept map[string]string
	// refusal is why the last deletion has failed, and failure why any other step keeps failing.
	refusal, failure string
}

// upkeep is the state of one goroutine. Its times are monotonic.
type upkeep struct {
	*Follower
	// listed is the ID of the series whose files were last listed. nextCheck is when to check all parts. It starts at
	// zero, or else a writer that restarts each day would never check them.
	listed    string
	nextCheck time.Time
	// rechecked is the time of the last failed verification after which the series has proved to be intact.
	rechecked time.Time
	// passes and deletions pause after failures.
	passes, deletions backoff
	// next is the earliest time at which a pass has work.
	next time.Time
}

// backoff spaces the attempts of a step that fails.
type backoff struct {
	failures int
	until    time.Time
}

// fail doubles the pause with each call.
func (b *backoff) fail(first, longest time.Duration) {
	pause := first
	for range min(b.failures, 20) {
		pause = min(2*pause, longest)
	}
	b.failures++
	b.until = time.Now().Add(pause)
}

func (f *Follower) runUpkeep(ctx context.Context) {
	u := &upkeep{Follower: f}
	for ctx.Err() == nil {
		u.next = time.Now().Add(checkEvery)
		if s := u.settledSituation(); s != nil && u.reached(u.passes.until) {
			u.conclude(ctx, u.pass(ctx, s))
		}
		select {
		case <-ctx.Done():
		case <-f.wakeUpkeep:
		case <-time.After(time.Until(u.next)):
		}
	}
}

// settledSituation returns nil unless the last round has found an intact series, and has seen the upkeep's last change.
// The round may have failed to write, since a full disk needs its deletions most.
func (u *upkeep) settledSituation() *situation {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.intact || u.unseen {
		return nil
	}
	if s := u.situation(); s.current >= 0 {
		return s
	}
	return nil
}

// change lets a function change the follower's state, and then starts a round, which surveys the store and reports.
func (u *upkeep) change(edit func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	edit()
	u.unseen = true
	u.survey.taken = time.Time{}
	wait.Wake(u.wakeRound, struct{}{})
}

// conclude keeps the result of a pass for the reports.
func (u *upkeep) conclude(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err == nil && u.passes.failures > 0:
		u.passes = backoff{}
		u.change(func() { u.failure = "" })
	case err != nil:
		u.passes.fail(firstUpkeepRetry, margin(cmp.Or(u.Keep, checkEvery)))
		u.change(func() {
			if u.passes.failures > toleratedFailures {
				u.failure = err.Error()
			}
		})
	}
}

// reached reports whether a time has come. If not, it plans a pass for then.
func (u *upkeep) reached(at time.Time) bool {
	if !at.After(time.Now()) {
		return true
	}
	if at.Before(u.next) {
		u.next = at
	}
	return false
}

// reachedOn is reached for a time by another clock, which shows now.
func (u *upkeep) reachedOn(now, at time.Time) bool { return u.reached(time.Now().Add(at.Sub(now))) }

// pass does what is due.
func (u *upkeep) pass(ctx context.Context, s *situation) error {
	current := &s.series[s.current].Series
	renews := u.Keep > 0 && u.reachedOn(s.node, s.renewal()) && s.working
	spare := u.spare(s)
	intact, err := u.verdict(current, u.check(ctx, current, s.node))
	if err != nil {
		return fmt.Errorf("the writer can't look for missing parts: %w", err)
	}
	if !intact {
		return nil
	}
	if len(spare) > 0 && u.reached(u.deletions.until) {
		err = u.prune(ctx, s, spare)
	}
	if err != nil {
		err = fmt.Errorf("the writer can't check the newer series: %w", err)
	}
	if !renews {
		return err
	}
	if failure := u.renew(ctx, current); failure != nil {
		return fmt.Errorf("the writer can't begin a new series: %w", failure)
	}
	return err
}

// verdict takes the result of a series' check. It passes damage on to the rounds, and returns any other error.
func (u *upkeep) verdict(s *Series, result error) (intact bool, _ error) {
	if !isDamage(result) {
		return result == nil, result
	}
	u.change(func() { u.noteDamage(s.ID, result) })
	return false, nil
}

// check lists the files of a series that is new to this process. At the start and then daily, it also probes them.
func (u *upkeep) check(ctx context.Context, s *Series, today time.Time) error {
	if err := u.recheck(ctx, s); err != nil {
		return err
	}
	daily := u.reached(u.nextCheck)
	if !daily && u.listed == s.ID {
		return nil
	}
	if err := s.checkListing(ctx, u.Store); err != nil {
		return err
	}
	u.listed = s.ID
	if !daily {
		return nil
	}
	if err := s.checkParts(ctx, u.Store, today); err != nil {
		return err
	}
	u.nextCheck = time.Now().Add(checkEvery)
	return nil
}

// spare returns the positions of the series whose time has come by both clocks.
func (u *upkeep) spare(s *situation) (spare []int) {
	if u.Keep == 0 {
		return nil
	}
	for i := range s.series[:s.current] {
		fate := s.fate(i)
		if fate.successor >= 0 && u.reachedOn(s.node, fate.due) && u.reachedOn(s.own, fate.due) {
			spare = append(spare, i)
		}
	}
	if len(spare) == 0 && u.deletions.failures > 0 { // someone has deleted them
		u.deletions = backoff{}
		u.change(func() { u.refusal = "" })
	}
	return spare
}

// open returns a source for the epoch of the current series.
func (u *upkeep) open(ctx context.Context, current *Series) (*Source, error) {
	src, err := u.Open(ctx, []uint64{current.Epoch})
	if err != nil {
		return nil, err
	}
	if src.Chain != current.Chain || src.Epoch != current.Epoch {
		src.Close()
		return nil, errors.New("the cluster has begun another epoch")
	}
	return src, nil
}

// renew writes the first part of a new series. The next round continues that.
func (u *upkeep) renew(ctx context.Context, current *Series) error {
	all, err := List(ctx, u.Store) // before the source is opened, which must include their ends
	if err != nil {
		return err
	}
	src, err := u.open(ctx, current)
	if err != nil {
		return err
	}
	defer src.Close()
	u.mu.Lock()
	if u.current != current.ID || u.damaged[current.ID] != nil { // a round is replacing it
		u.mu.Unlock()
		return nil
	}
	s, err := u.empty(ctx, src, all)
	u.renewing = s.ID
	stamps := u.stamps()
	u.mu.Unlock()
	defer u.change(func() { u.renewing = "" })
	if err != nil {
		return err
	}
	if err := s.extend(ctx, u.Store, u.Keys, src, stamps); err != nil {
		src.Avoid()
		return err
	}
	return nil
}

// prune deletes series, once their successor and the current series have proved to be intact, and to continue them.
func (u *upkeep) prune(ctx context.Context, s *situation, spare []int) error {
	current := &s.series[s.current].Series
	spare, err := u.continued(ctx, s, spare)
	if err != nil || len(spare) == 0 {
		return err
	}
	successor := s.fate(slices.Max(spare)).successor
	for _, i := range slices.Compact([]int{s.current, successor}) {
		x := &s.series[i].Series
		if intact, err := u.verdict(x, x.checkDigests(ctx, u.Store)); !intact {
			return err
		}
	}
	u.mu.Lock()
	u.deleting = u.damaged[current.ID] == nil
	allowed := u.deleting
	u.mu.Unlock()
	if !allowed {
		return nil
	}
	refusal := ""
	for _, i := range spare {
		if err := u.destroy(ctx, &s.series[i].Series); err != nil {
			refusal = cmp.Or(refusal, err.Error())
		}
	}
	if refusal == "" {
		u.deletions = backoff{}
	} else {
		u.deletions.fail(margin(u.Keep)/8, margin(u.Keep)) // each attempt reads whole series
	}
	u.change(func() {
		u.deleting = false
		u.refusal = refusal
	})
	return nil
}

// continued returns those of the spare series that the current one continues. It notes why the others stay.
func (u *upkeep) continued(ctx context.Context, s *situation, spare []int) (proven []int, _ error) {
	current := &s.series[s.current]
	src, err := u.open(ctx, &current.Series)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	for _, i := range spare {
		old := &s.series[i]
		if old.end().Size > current.end().Size {
			return nil, fmt.Errorf("it hasn't caught up with series %s", old.ID)
		}
		continues, err := src.proves(old.end(), current.end())
		if err != nil {
			return nil, err
		}
		if continues {
			proven = append(proven, i)
		} else {
			u.change(func() { u.kept[old.ID] = "the current series doesn't continue it" })
		}
	}
	return proven, nil
}

// destroy deletes the parts, then the indexes, and then the header. So after a crash, the next pass still finds the
// series and its end.
func (u *upkeep) destroy(ctx context.Context, old *Series) error {
	u.abortUploads(ctx, old)
	for _, name := range []string{old.ID + "/data/", old.ID + "/", old.headerName()} {
		if err := u.Store.Destroy(ctx, name); err != nil {
			return fmt.Errorf("series %s is not deleted yet: %w", old.ID, err)
		}
	}
	u.Say("deleted series %s", old.ID)
	return nil
}

// abortUploads deletes the pieces that a killed writer has left. The permission is optional, since a rule of the bucket can do it.
func (u *upkeep) abortUploads(ctx context.Context, old *Series) {
	uploads, _ := u.Store.Uploads(ctx, old.ID+"/")
	for _, upload := range uploads {
		_ = u.Store.Abort(ctx, upload)
	}
}
