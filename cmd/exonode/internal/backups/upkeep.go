package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file checks, renews and deletes series, while the follower goes on adding parts.

const (
	// checkEvery is the longest time between two searches for missing files.
	checkEvery = 24 * time.Hour
	// firstUpkeepRetry is the pause after a failure. It doubles, since each attempt may read a whole series.
	firstUpkeepRetry = 5 * time.Second
)

func (f *Follower) runUpkeep(ctx context.Context) {
	pause := checkEvery
	retry := firstUpkeepRetry
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
		case <-time.After(pause):
		}
		f.mu.Lock()
		if f.current == nil {
			f.mu.Unlock()
			pause = checkEvery // the round that finds a series wakes this loop
			continue
		}
		u := upkeep{Follower: f, series: *f.current, next: f.now().Add(checkEvery)}
		f.mu.Unlock()
		err := u.run(ctx)
		if ctx.Err() != nil {
			return
		}
		f.noteUpkeep(&u, err)
		pause = u.next.Sub(f.now())
		if err == nil {
			retry = firstUpkeepRetry
			continue
		}
		pause = min(pause, retry)
		retry = min(2*retry, checkEvery)
	}
}

// noteUpkeep keeps a pass's problem for the next reports.
func (f *Follower) noteUpkeep(u *upkeep, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		u.problems = slices.Insert(u.problems, 0, f.noteDamage(&u.series, err).Error())
	}
	text := strings.Join(u.problems, "; ")
	if text != "" && text != f.overdue {
		f.Warn("backups continue", errors.New(text))
	}
	f.overdue = text
}

// upkeep is one pass over the store.
type upkeep struct {
	*Follower
	// series is a copy of the current series.
	series Series
	// next is when the next pass has work.
	next time.Time
	// problems say why series stay.
	problems []string
}

// due reports whether half of the period has passed since a time. If not, it plans a pass for then.
func (u *upkeep) due(since time.Time) bool { return u.reached(since.Add(u.Keep / 2)) }

// margin is the pause after a refused deletion, and how long a series may outlast the period before that is a problem.
func (u *upkeep) margin() time.Duration { return min(u.Keep/4, checkEvery) }

// reached reports whether a time has come. If not, it plans a pass for then.
func (u *upkeep) reached(at time.Time) bool {
	if !at.After(u.now()) {
		return true
	}
	u.plan(at)
	return false
}

// plan makes the next pass begin by a time.
func (u *upkeep) plan(at time.Time) {
	if at.Before(u.next) {
		u.next = at
	}
}

func (u *upkeep) run(ctx context.Context) error {
	err := u.series.checkListing(ctx, u.Store)
	if err != nil || u.Keep == 0 {
		return err
	}
	renews := u.due(u.series.last.Since)
	err = u.prune(ctx)
	if !renews || isDamage(err) {
		return err
	}
	if failure := u.renew(ctx); failure != nil {
		return fmt.Errorf("begin a new series: %w", failure)
	}
	return err
}

// renew writes the first part of a new series, and then makes that the current one.
func (u *upkeep) renew(ctx context.Context) error {
	all, err := List(ctx, u.Store)
	if err != nil {
		return err
	}
	src, err := u.Open(ctx)
	if err != nil {
		return err
	}
	defer src.Close()
	u.mu.Lock()
	s, err := u.empty(ctx, src, all)
	u.mu.Unlock()
	if err != nil {
		return err
	}
	if err := s.extend(ctx, u.Store, u.Keys, src, u.now); err != nil {
		src.Avoid()
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.current = nil // the next round finds it
	return nil
}

// prune deletes the series that were replaced half a period ago.
func (u *upkeep) prune(ctx context.Context) error {
	all, err := List(ctx, u.Store)
	if err != nil {
		return err
	}
	current := slices.IndexFunc(all, func(s Series) bool { return s.ID == u.series.ID })
	successor := u.newestLasting(all[:current+1])
	for _, old := range all[successor:max(current, 0)] {
		if u.reached(old.since().Add(u.Keep + u.margin())) {
			u.problems = append(u.problems, fmt.Sprintf("series %s stays beyond --keep, until an intact newer series has lasted for half of that period", old.ID))
		}
	}
	var spare []Series
	for _, old := range all[:successor] {
		why, err := u.whyKeep(ctx, &old)
		if err != nil {
			return fmt.Errorf("series %s is not deleted yet: %w", old.ID, err)
		}
		if why != "" {
			u.problems = append(u.problems, fmt.Sprintf("series %s stays until you delete it, since %s", old.ID, why))
			continue
		}
		spare = append(spare, old)
	}
	if len(spare) == 0 {
		return nil
	}
	if u.reached(u.nextDeletion) {
		if err := u.readBack(ctx, &all[successor]); err != nil {
			return fmt.Errorf("nothing was deleted: %w", err)
		}
		u.refusal = nil
		for _, old := range spare {
			u.refusal = cmp.Or(u.refusal, u.destroy(ctx, &old))
		}
		if u.refusal == nil {
			return nil
		}
		u.nextDeletion = u.now().Add(u.margin()) // each attempt reads whole series
		u.plan(u.nextDeletion)
	}
	u.problems = slices.Insert(u.problems, 0, u.refusal.Error())
	return nil
}

// readBack checks every part of the current series, and of the successor of those to delete.
func (u *upkeep) readBack(ctx context.Context, successor *Series) error {
	err := u.series.checkDigests(ctx, u.Store)
	if err != nil || successor.ID == u.series.ID {
		return err
	}
	err = successor.checkDigests(ctx, u.Store)
	if !isDamage(err) {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.damaged = append(u.damaged, successor.ID)
	return errors.New(err.Error()) // the current series isn't damaged
}

// newestLasting returns the position of the newest series that has lasted for half of the period without known damage, or 0.
func (u *upkeep) newestLasting(all []Series) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, s := range slices.Backward(all) {
		if s.parts > 0 && u.intact(&s) && u.due(s.last.Since) {
			return i
		}
	}
	return 0
}

// mayHaveMore says why an old series may have something that a newer one lacks, or returns "".
func mayHaveMore(old, newer *Series) string {
	switch {
	case old.damage != nil:
		return "its end is unknown: " + old.damage.Error()
	case !old.sameEpoch(newer):
		return "the cluster was restored or recovered"
	case newer.last.LastLoss >= old.Base.Size || newer.last.Lost > old.last.Lost:
		return "it may have payloads that the cluster has lost"
	case !newer.opensWith(old):
		return "the new series has other keys"
	}
	return ""
}

// whyKeep is mayHaveMore, with the checks that need the store or a node.
func (u *upkeep) whyKeep(ctx context.Context, old *Series) (string, error) {
	if why := mayHaveMore(old, &u.series); why != "" {
		return why, nil
	}
	if old.end().Size > u.series.end().Size {
		return "", errors.New("the current series hasn't caught up with it")
	}
	_, uploaded, err := old.present(ctx, u.Store, "data")
	if err != nil {
		return "", err
	}
	if uploaded > old.parts+1 { // a crash leaves one
		return "it has lost its last indexes", nil
	}
	src, err := u.Open(ctx)
	if err != nil {
		return "", err
	}
	defer src.Close()
	proven, err := src.proves(old.end(), u.series.end())
	if err != nil || proven {
		return "", err
	}
	return "the current series doesn't continue it", nil
}

// destroy deletes the parts, then the indexes, and then the header. So after a crash, the next pass still finds the
// series and its end.
func (u *upkeep) destroy(ctx context.Context, old *Series) error {
	for _, name := range []string{old.ID + "/data/", old.ID + "/", old.headerName()} {
		if err := u.Store.Destroy(ctx, name); err != nil {
			return fmt.Errorf("series %s is not deleted yet: %w", old.ID, err)
		}
	}
	u.Say("deleted series %s", old.ID)
	return nil
}
