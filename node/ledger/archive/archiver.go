package archive

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/segments"
)

const (
	// The pauses between rounds begin with shortestPause after an erasure or a new segment, and end with LongestPause.
	shortestPause = 250 * time.Millisecond
	LongestPause  = 30 * time.Second
	// KeepEntries is the number of newest entries that are never evicted. A start and the search index need them.
	KeepEntries = 4096
)

// Store is what the archiver needs from the ledger, beside its files. One goroutine calls it.
type Store interface {
	// Err is not nil once the ledger has failed.
	Err() error
	// Sizes returns the size of the chain, without and with the staged entries.
	Sizes() (head, staged uint64)
	// Marked returns the size of the chain up to the newest hold, redaction or sweep since the start.
	Marked() uint64
	// Root is as in Chain.
	Root(ctx context.Context, size uint64) (chain.Hash, error)
	// Cuts changes whenever entries are dropped, after which others may take their sequences.
	Cuts() uint64
	// Damaged returns the entries that wait for a repair. NoteDamage adds to them if an error of the files is
	// damage, and returns the error to report.
	Damaged() []segments.Range
	NoteDamage(error) error
	// Pace rests if commits need the processor. Source reads the ledger's entries at that pace.
	Pace(context.Context) error
	Source(context.Context) segments.Source
	// WithDraft compresses entries into temporary files, and removes them after use.
	WithDraft(entries segments.Range, source segments.Source, use func(*segments.Draft) error) error
	// ForgetErased forgets the redactions whose envelopes no segment and no stub has any more.
	ForgetErased()
}

// Window is the same as ledger.Window.
type Window struct {
	Age   time.Duration
	Bytes int64
}

// Config configures an Archiver. ledger.Archiving explains the fields from Window on.
type Config struct {
	Bucket   Bucket
	Store    Store
	Files    *segments.Files
	Erasures *erasuretracker.Tracker
	Log      *slog.Logger

	Window     Window
	Keep       uint64
	Lock       time.Duration
	Now        func() time.Time
	Epoch      func() uint64
	Leads      func(context.Context) bool
	Checkpoint func() (size uint64, note []byte)
	Finalize   func(ctx context.Context, size uint64) error
	Others     func(context.Context) (disagree bool, faults []segments.Range)
	Release    func() error
}

// Archiver keeps an archive up to date, and evicts segments. Its methods are safe for concurrent use, except ForgetListing.
type Archiver struct {
	Config
	status   atomic.Pointer[Status]
	suspects suspects
	// replaced counts the wrong packs that were put right.
	replaced atomic.Uint64
	// scrubbed is where the next routine scrub begins.
	scrubbed int
	// evicted counts entries.
	evicted atomic.Uint64

	// busy is full during a round or a refill. It guards the fields below.
	busy chan struct{}
	lister
	checkpoints Judge
	unfinished  uploadChecks
	hidden      hiddenSearch
	// published is the size of this history's newest checkpoint in the archive. periodSize is the chain's size when the
	// current period of publishEvery began.
	published, periodSize uint64
	periodBegan           time.Time
	// stalled is since when Finalize has failed, or zero.
	stalled time.Time
	// agreed is the number of the last claim under which this process has seen its history alone in the archive.
	agreed uint64
	// othersFaults has the faults that the other nodes reported at the time asked.
	othersFaults []segments.Range
	asked        time.Time
	// known has the packs by name, and names the name for each stub. Both are void if the store's Cuts is no longer cuts.
	known map[string]*pack
	names map[segments.Segment]string
	cuts  uint64
	// led is set if this node led in the last round. ledFrom is the chain's size when it began to.
	led     bool
	ledFrom uint64
}

// New returns an archiver that hasn't asked the bucket yet.
func New(c Config) *Archiver {
	return &Archiver{Config: c, busy: make(chan struct{}, 1), unfinished: uploadChecks{open: map[string]retryState{}}}
}

// Evicted returns the number of entries that were evicted since the start. a may be nil.
func (a *Archiver) Evicted() uint64 {
	if a == nil {
		return 0
	}
	return a.evicted.Load()
}

func (a *Archiver) lock(ctx context.Context) bool {
	select {
	case a.busy <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (a *Archiver) unlock() { <-a.busy }

// Run does rounds until ctx ends or the ledger fails. Errors of the bucket only delay the work.
func (a *Archiver) Run(ctx context.Context) {
	pauses := backoff.Delays{First: shortestPause, Max: LongestPause}
	for ctx.Err() == nil && a.Store.Err() == nil {
		behind, woken := a.round(ctx)
		if behind || woken {
			pauses.Reset()
		}
		if behind {
			continue
		}
		select {
		case <-ctx.Done():
		case <-a.Erasures.Archive.Woken():
			a.Erasures.Archive.Wake() // the round takes note of it
		case <-time.After(pauses.Next()):
		}
	}
}

// Round does one round, and reports whether the next one should follow at once.
func (a *Archiver) Round(ctx context.Context) (behind bool) {
	behind, woken := a.round(ctx)
	if woken {
		a.Erasures.Archive.Wake() // Run must shorten its pauses
	}
	return behind
}

// round is like Round. woken is set if there was new work.
func (a *Archiver) round(ctx context.Context) (behind, woken bool) {
	if !a.lock(ctx) {
		return false, false
	}
	defer a.unlock()
	check := a.Erasures.Archive.Begin()
	r := round{Archiver: a, entitled: a.Leads, tried: map[action]bool{}}
	select {
	case <-a.Erasures.Archive.Woken():
		woken = true
		a.waiting = true
		a.woken = time.Now()
	default:
	}
	endRedactions := a.Erasures.Archive.BeginRedactions()
	defer endRedactions()
	var outcome plan
	var err error
	r.snapshot, err = a.survey(ctx)
	if err == nil {
		r.beginUploadChecks(check, a.Store.Marked())
		err = r.runUploadChecks(ctx) // first, since the other nodes wait for it
	}
	if err == nil {
		outcome, err = r.run(ctx)
	}
	a.Store.ForgetErased()
	if ctx.Err() != nil {
		return false, woken
	}
	status := a.Status()
	if r.snapshot == nil { // an outage doesn't end a disagreement
		outcome.problems = slices.DeleteFunc(slices.Clone(status.Problems), func(p Problem) bool {
			return p.Kind != WrongObject && p.Kind != OtherHistory
		})
	} else {
		status.Faults, status.wrong = r.reported()
		a.waiting = outcome.waits
	}
	for _, failure := range append(r.failures[:], err) {
		if failure != nil {
			r.behind = false
			a.ForgetListing()
		}
		if !isInterruption(failure) {
			outcome.problems.add(Unavailable, failure)
		}
	}
	awaitsUploads, doubt := a.unfinished.verdict(time.Now())
	if doubt != nil || !awaitsUploads { // an earlier doubt stands until all checks have passed
		status.Unfinished = doubt
	}
	status.Listing = a.recent
	status.Tried = true
	status.Behind = r.behind
	status.Problems = outcome.problems
	a.report(&status)
	if err == nil && outcome.clean && !awaitsUploads {
		check.Verified()
	}
	return r.behind, woken
}
