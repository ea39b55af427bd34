package backupstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/timing/wait"
)

// ErrPlaintext means that a follower without keys has found encrypted backups. Give it keys, or another location.
var ErrPlaintext = errors.New("new backups would be in the clear")

// Follower writes a chain to a store as it grows. Its functions must be safe for concurrent use.
type Follower struct {
	Store bucket.Store
	Keys  Keys
	// Every is the interval between parts. Keep is the period after which a series is deleted, or 0 for never.
	Every, Keep time.Duration
	// Open returns the chain as it is now. held has the epochs of the store's series, oldest first.
	Open func(ctx context.Context, held []uint64) (*Source, error)
	// Say gets progress, and Warn gets each new problem. The follower goes on after all of them.
	Say  func(format string, args ...any)
	Warn func(what string, err error)
	// Now is this host's clock, which must agree before a series is deleted. nil means time.Now.
	Now func() time.Time

	// Each round wakes the upkeep. The upkeep starts a round early if it has news.
	wakeUpkeep, wakeRound chan struct{}

	mu     sync.Mutex // guards the fields below, and is held during a round
	survey survey
	// chain and nodeClock are those of the last source.
	chain     chain.ID
	nodeClock func() time.Time
	// current is the ID of the series that got the last part. unfinished is that of a newer one that this process has begun.
	current, unfinished string
	// damaged says why a series gets no more parts, by ID.
	damaged map[string]error
	// locked has the end of the longest lock that each series has shown, by ID.
	locked map[string]time.Time
	// results is what verifiers had left in the store at the last round.
	results results
	// intact is set if the last round has reached a node, and found the current series intact. working is set if it has succeeded.
	intact, working bool
	// upToDate is when the last round began that added all entries. failedParts counts the attempts since then.
	upToDate    time.Time
	failedParts int
	// reportedTip and warnings are from the last report.
	reportedTip string
	warnings    []string
	chores
}

const (
	firstRetry = time.Second
	// longestRetry is the longest pause after an upload that the store keeps, but that can't be read.
	longestRetry = time.Hour
	// lastRoundWithin is less than the ten seconds that Docker waits before it kills a process.
	lastRoundWithin = 8 * time.Second
)

func (f *Follower) now() time.Time {
	if f.Now == nil {
		return time.Now()
	}
	return f.Now()
}

// Run follows the chain until ctx ends, and then adds a last part. It retries after every error but ErrPlaintext.
func (f *Follower) Run(ctx context.Context) error {
	f.wakeUpkeep = make(chan struct{}, 1)
	f.wakeRound = make(chan struct{}, 1)
	f.damaged = make(map[string]error)
	f.locked = make(map[string]time.Time)
	f.kept = make(map[string]string)
	stopUpkeep := wait.Spawn(ctx, f.runUpkeep)
	err := f.runRounds(ctx)
	stopUpkeep()
	if err == nil {
		f.finish(ctx)
	}
	return err
}

func (f *Follower) runRounds(ctx context.Context) error {
	retry := firstRetry
	problem := ""
	announced := ""
	for ctx.Err() == nil {
		began := time.Now()
		s, err := f.round(ctx)
		switch {
		case errors.Is(err, ErrPlaintext):
			return err
		case ctx.Err() != nil:
			return nil
		case err == nil:
			if problem != "" || s.ID != announced {
				f.Say("the backup is up to date in series %v", &s)
			}
			announced = s.ID
			problem = ""
			retry = firstRetry
			f.pause(ctx, f.Every-time.Since(began))
			continue
		case rootCause(err) != problem:
			f.Warn("the backup will try again", err)
		}
		problem = rootCause(err)
		if !errors.Is(err, errReadBack) {
			retry = min(retry, f.Every)
		}
		wait.For(ctx, retry)
		retry = min(2*retry, max(longestRetry, f.Every))
	}
	return nil
}

// rootCause leaves out what differs between attempts, such as the name of a temporary file.
func rootCause(err error) string {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err.Error()
}

// pause waits for the next round.
func (f *Follower) pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-f.wakeRound:
	case <-time.After(d):
	}
}

// finish adds the entries of the last interval, or says that they are missing. Nothing else runs any more.
func (f *Follower) finish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastRoundWithin)
	defer cancel()
	began := time.Now()
	s, err := f.round(ctx)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the cluster or the store has taken over %v", lastRoundWithin)
	}
	switch {
	case err == nil:
		f.Say("stopped after a last round, with series %v", &s)
	case !f.upToDate.Before(began):
		f.Warn("stopped after a last round", err)
	case f.upToDate.IsZero():
		f.Warn("stopped before the backup was up to date, so it may lack any entry", err)
	default:
		f.Warn("stopped without a last part, so the backup may lack the entries since "+f.upToDate.UTC().Format(time.RFC3339), err)
	}
}

// round brings the backup up to date, and returns its series.
func (f *Follower) round(ctx context.Context) (_ Series, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	began := time.Now()
	f.intact = false
	f.working = false
	defer wait.Wake(f.wakeUpkeep, struct{}{})
	if err := f.look(ctx); err != nil {
		return Series{}, err
	}
	if err := f.checkStaysEncrypted(); err != nil {
		return Series{}, err
	}
	f.results = readResults(ctx, f.Store)
	src, err := f.Open(ctx, f.survey.epochs())
	if err != nil {
		return Series{}, err
	}
	defer src.Close()
	defer func() {
		if err != nil {
			src.Avoid()
		}
	}()
	f.chain = src.Chain
	f.nodeClock = src.Clock
	s, err := f.advance(ctx, src)
	if err != nil {
		f.survey.taken = time.Time{} // only the store knows how far the series has come
		return Series{}, err
	}
	if src.NotFinal != nil {
		return Series{}, fmt.Errorf("without a final checkpoint, it may lack the newest entries: %w", src.NotFinal)
	}
	f.upToDate = began
	if f.survey.terms == nil {
		f.survey.terms = f.readTerms(ctx, src, s)
	}
	f.working = true
	if err := f.report(ctx, src, s); err != nil {
		return Series{}, fmt.Errorf("the part is written, but the cluster's status won't show it: %w", err)
	}
	return *s, nil
}
