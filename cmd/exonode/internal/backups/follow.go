package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/helpers/wait"
)

// ErrPlaintext means that a follower without keys has found encrypted backups. Give it keys, or another location.
var ErrPlaintext = errors.New("new backups would be in the clear")

// Follower writes a chain to a store as it grows. Its functions must be safe for concurrent use.
type Follower struct {
	Store bucket.Store
	Keys  Keys
	// Every is the interval between parts. Keep is the period after which a series is deleted, or 0 for never.
	Every, Keep time.Duration
	// Open returns the chain as it is now.
	Open func(context.Context) (*Source, error)
	// Say gets progress, and Warn gets each new problem. The follower goes on after all of them.
	Say  func(format string, args ...any)
	Warn func(what string, err error)
	// Now is the clock by which series are dated, renewed and deleted. nil means time.Now.
	Now func() time.Time

	// changed wakes the upkeep when the current series is another.
	changed chan struct{}
	// refusal is why the last deletion failed, and nextDeletion is when to try again. Only the upkeep uses them.
	refusal      error
	nextDeletion time.Time

	mu sync.Mutex // guards the fields below, and is held while a part is added
	// current is the series that gets new parts. It is nil if the store must be read again.
	current *Series
	// damaged has the IDs of the series that get no more parts.
	damaged []string
	// overdue says why a series is kept beyond its period, or is "".
	overdue string
}

func (f *Follower) now() time.Time {
	if f.Now == nil {
		return time.Now()
	}
	return f.Now()
}

// Run follows the chain until ctx ends. It retries after every error but ErrPlaintext.
func (f *Follower) Run(ctx context.Context) error {
	f.changed = make(chan struct{}, 1)
	defer wait.Spawn(ctx, f.runUpkeep)()
	const firstRetry = time.Second
	retry := firstRetry
	problem := ""
	announced := ""
	for {
		began := time.Now()
		s, err := f.round(ctx)
		if errors.Is(err, ErrPlaintext) {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		default:
		}
		if err == nil {
			if problem != "" || s.ID != announced {
				f.Say("the backup is up to date in series %v", s)
			}
			announced = s.ID
			problem = ""
			retry = firstRetry
			wait.For(ctx, f.Every-time.Since(began))
			continue
		}
		if err.Error() != problem {
			f.Warn("the backup will try again", err)
		}
		problem = err.Error()
		wait.For(ctx, retry)
		retry = min(2*retry, f.Every)
	}
}

// round brings the backup up to date.
func (f *Follower) round(ctx context.Context) (_ *Series, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	began := time.Now()
	src, err := f.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	defer func() {
		if err != nil {
			src.Avoid()
		}
	}()
	s := f.current
	f.current = nil // after a failure, only the store knows how far the series has come
	resumes := s == nil || !f.mayExtend(s, src)
	if resumes {
		if s, err = f.find(ctx, src); err != nil {
			return nil, err
		}
	}
	if err := s.extend(ctx, f.Store, f.Keys, src, f.now); err != nil {
		return nil, f.noteDamage(s, err)
	}
	f.current = s
	if resumes {
		wait.Wake(f.changed, struct{}{})
	}
	if src.NotFinal != nil {
		return nil, fmt.Errorf("without a final checkpoint, it may lack the newest entries: %w", src.NotFinal)
	}
	err = src.Report(ctx, api.BackupReport{
		Epoch:        s.Epoch,
		Entries:      s.last.End.Size,
		AgeSeconds:   time.Since(began).Seconds(),
		EverySeconds: f.Every.Seconds(),
		KeepSeconds:  f.Keep.Seconds(),
		Problem:      f.overdue,
	})
	if err != nil {
		return nil, fmt.Errorf("the part is written, but the cluster's status won't show it: %w", err)
	}
	return s, nil
}

// intact reports whether no damage of a series is known. It needs f.mu.
func (f *Follower) intact(s *Series) bool {
	return s.damage == nil && !slices.Contains(f.damaged, s.ID)
}

// mayExtend needs f.mu.
func (f *Follower) mayExtend(s *Series, src *Source) bool {
	return f.intact(s) && s.Chain == src.Chain && s.Epoch == src.Epoch && slices.Equal(s.Keys, f.Keys.fingerprints)
}

// find returns the series to continue, or begins one. It needs f.mu.
func (f *Follower) find(ctx context.Context, src *Source) (*Series, error) {
	all, err := List(ctx, f.Store)
	if err != nil {
		return nil, err
	}
	if len(all) > 0 && len(f.Keys.recipients) == 0 {
		if newest := all[len(all)-1]; len(newest.Keys) > 0 {
			return nil, fmt.Errorf("series %s is encrypted, but %w", newest.ID, ErrPlaintext)
		}
	}
	for _, s := range slices.Backward(all) {
		if s.parts == 0 || s.Epoch != src.Epoch {
			continue
		}
		if f.mayExtend(&s, src) {
			return &s, nil
		}
		break // an older series may be partly deleted
	}
	return f.empty(ctx, src, all)
}

// empty returns a series without parts. It takes that of a failed attempt, so that those don't pile up. It needs f.mu.
func (f *Follower) empty(ctx context.Context, src *Source, all []Series) (*Series, error) {
	if len(all) > 0 {
		if newest := &all[len(all)-1]; newest.parts == 0 && f.mayExtend(newest, src) {
			return newest, nil
		}
	}
	s, err := begin(ctx, f.Store, f.Keys, src, all, f.now())
	return &s, err
}

// noteDamage ends a series if an error shows that it is damaged, and returns the error. It needs f.mu.
func (f *Follower) noteDamage(s *Series, err error) error {
	if !isDamage(err) {
		return err
	}
	f.damaged = append(f.damaged, s.ID)
	return fmt.Errorf("a new series replaces %s: %w", s.ID, err)
}
