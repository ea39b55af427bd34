package archive

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/backoff"
	"github.com/exonode/exonode/internal/erasure"
	"github.com/exonode/exonode/ledger/segments"
)

const (
	// The pauses between rounds begin with shortestPause after an erasure or a new segment, and end with LongestPause.
	shortestPause = 250 * time.Millisecond
	LongestPause  = 30 * time.Second
	// A listing is reused for listRest times as long as it took to read. Listing ten years takes about 100 requests.
	listRest = 20
	// KeepEntries is the number of newest entries that are never evicted. A start and the search index need them.
	KeepEntries = 4096
)

// Store is what the archiver needs from the ledger, beside its files. One goroutine calls it.
type Store interface {
	// Err is not nil once the ledger has failed.
	Err() error
	// Sizes returns the size of the chain, without and with the staged entries.
	Sizes() (head, staged uint64)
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
	WithDraft(ctx context.Context, entries segments.Range, use func(*segments.Draft) error) error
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
	Erasures *erasure.Tracker
	Log      *slog.Logger

	Window     Window
	Keep       uint64
	Lock       time.Duration
	Now        func() time.Time
	Epoch      func() uint64
	Leads      func(context.Context) bool
	Checkpoint func() (size uint64, note []byte)
	Release    func() error
}

// Archiver keeps an archive up to date, and evicts segments. Only Status is safe for concurrent use.
type Archiver struct {
	Config
	status atomic.Pointer[Status]

	// recent is the newest listing. It is used again until relist.
	recent *Listing
	relist time.Time
	// known has the packs by name, and names the name for each stub. Both are void if the store's Cuts is no longer cuts.
	known map[string]*pack
	names map[segments.Segment]string
	cuts  uint64
	// led is set if this node led in the last round.
	led bool
}

// Run does rounds until ctx ends or the ledger fails. Errors of the bucket only delay the work.
func (a *Archiver) Run(ctx context.Context) {
	pauses := backoff.Delays{First: shortestPause, Max: LongestPause}
	for ctx.Err() == nil && a.Store.Err() == nil {
		if a.Round(ctx) {
			pauses.Reset()
			continue
		}
		select {
		case <-ctx.Done():
		case <-a.Erasures.Archive.Woken():
			pauses.Reset()
		case <-time.After(pauses.Next()):
		}
	}
}

// Round does one round, and reports whether the next one should follow at once.
func (a *Archiver) Round(ctx context.Context) (behind bool) {
	check, r := a.Erasures.Archive.Begin(), round{Archiver: a, tried: map[action]bool{}}
	defer a.Erasures.Archive.BeginRedactions()()
	var outcome plan
	var err error
	if r.snapshot, err = a.survey(ctx); err == nil {
		outcome, err = r.run(ctx)
	}
	if a.Store.ForgetErased(); ctx.Err() != nil {
		return false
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
	a.report(&Status{Listing: a.recent, Tried: true, Behind: r.behind, Problems: outcome.problems})
	if err == nil && outcome.clean {
		check.Verified()
	}
	return r.behind
}

// ForgetListing makes the next round list the bucket.
func (a *Archiver) ForgetListing() { a.relist = time.Time{} }

// Status is the result of the last round.
type Status struct {
	// Listing is nil until the bucket has answered. Tried is set once it has been asked.
	Listing *Listing
	Tried   bool
	// Behind is set if the round has left work for the next one.
	Behind   bool
	Problems []Problem
}

// Status returns the result of the last round. Callers must not change it. a may be nil.
func (a *Archiver) Status() Status {
	if a == nil || a.status.Load() == nil {
		return Status{}
	}
	return *a.status.Load()
}

// report publishes a status, and logs the kinds of problem that have begun or ended. The first problem counts as the
// obstacle to erasures.
func (a *Archiver) report(status *Status) {
	before := problems(a.Status().Problems)
	for _, p := range status.Problems {
		if !before.has(p.Kind) {
			a.Log.Warn("the archive has a problem; will retry", "archive", a.Bucket.String(), "kind", p.Kind, "error", p.Err.Error())
		}
	}
	var obstacle error
	if len(status.Problems) > 0 {
		obstacle = fmt.Errorf("archive: %w", status.Problems[0].Err)
	} else if len(before) > 0 {
		a.Log.Info("the archive has no more problems", "archive", a.Bucket.String())
	}
	a.status.Store(status)
	a.Erasures.Archive.SetObstacle(obstacle)
}

// Problem is a fault of the archive.
type Problem struct {
	Kind ProblemKind
	Err  error
}

// ProblemKind has the values of ledger.ArchiveProblemKind, which says what an operator should do about each.
type ProblemKind string

// These are the kinds of problem.
const (
	Unavailable ProblemKind = "unavailable"
	WrongObject ProblemKind = "object"
	Unerased    ProblemKind = "erasure"
	OtherOwner  ProblemKind = "owner"
)

// problems has at most one problem of each kind.
type problems []Problem

func (list problems) has(kind ProblemKind) bool {
	return slices.ContainsFunc(list, func(p Problem) bool { return p.Kind == kind })
}

// add adds a problem, unless err is nil or there is one of its kind.
func (list *problems) add(kind ProblemKind, err error) {
	if err != nil && !list.has(kind) {
		*list = append(*list, Problem{kind, err})
	}
}
