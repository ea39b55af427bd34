package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/archive"
	"github.com/exonode/exonode/internal/backoff"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/ledger/segments"
)

// Archive works in rounds. Each round compares a listing of the bucket with the local files, and does the work that
// is left. So a crash or a change of leader may interrupt a round at any point. A *pack* is a compressed segment in
// the bucket.
//
//  1. Every node examines the packs that are new or have changed, or whose envelopes have gone (archive_packs.go).
//     The leader replaces those that are wrong, or have envelopes that are gone.
//  2. The leader uploads the compressed segments that the bucket lacks, and a checkpoint.
//  3. Every node evicts the segments that have left its window (archive_evict.go).

// Archiving configures Archive. All functions are required.
type Archiving struct {
	ChainID string
	// Window says which entries stay on disk. The zero value keeps everything.
	Window Window
	// Lock is the period for which new headers and checkpoints get Object Lock, or 0.
	Lock time.Duration
	Now  func() time.Time
	// Epoch returns the chain's current epoch.
	Epoch func() uint64
	// Leads reports whether this node leads, and has applied everything that was committed before the call.
	Leads func(context.Context) bool
	// Checkpoint returns the newest final checkpoint, or nil.
	Checkpoint func() (size uint64, note []byte)
	// Release is called before entries are evicted. Once it returns, a start must not need any existing entry.
	Release func() error
}

// archiveState is the result of the last round.
type archiveState struct {
	// listing is nil until the bucket has answered. tried is set once it has been asked.
	listing *archive.Listing
	tried   bool
	bytes   int64
	// behind is set if the round has left packs for the next one.
	behind   bool
	problems []ArchiveProblem
}

const (
	// The pauses between rounds begin with firstRoundPause if work is left, and end with lastRoundPause.
	firstRoundPause = 250 * time.Millisecond
	lastRoundPause  = 30 * time.Second
	// A listing is reused for listRest times as long as it took to read. Listing ten years takes about 100 requests.
	listRest = 20
	// roundPacks is the number of packs that one step of a round downloads or uploads, so that the other steps
	// keep up with it.
	roundPacks = 4
)

// Archive keeps the archive up to date, and evicts segments, until ctx ends or the store fails. It returns at
// once if there is no archive. Compress must run too. Call it at most once at a time.
//
// Errors of the bucket only delay the work. Usage and Erasing report them.
func (s *Store) Archive(ctx context.Context, c Archiving) error {
	if s.archive == nil {
		return nil
	}
	if err := s.write("remember the archive", s.rememberArchive); err != nil {
		return err
	}
	a := newArchiver(s, c)
	pauses := backoff.Delays{First: firstRoundPause, Max: lastRoundPause}
	for ctx.Err() == nil && s.Err() == nil {
		if a.round(ctx).behind {
			pauses.Reset()
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.erasures.Archive.Woken():
			pauses.Reset()
		case <-time.After(pauses.Next()):
		}
	}
	return s.Err()
}

// archiver is the state of Archive.
type archiver struct {
	Archiving
	store   *Store
	objects archive.Bucket
	pacer   pacer
	// recent is a listing that may be used again until stale.
	recent *archive.Listing
	stale  time.Time
	// findings has the finding for each pack, by name. cuts is the number of cuts of the segments so far. Another cut
	// voids the findings.
	findings map[string]*finding
	cuts     uint64
	// names caches the name of the pack that each stub stands for.
	names map[segments.Segment]string
	// led is set if this node led in the last round.
	led bool
}

func newArchiver(s *Store, c Archiving) *archiver {
	return &archiver{Archiving: c, store: s, objects: archive.Bucket{Bucket: s.archive.bucket, ChainID: c.ChainID}, pacer: pacer{store: s, copies: s.erasures.Archive}}
}

// round is the state of one round.
type round struct {
	*archiver
	archiveState
	// head is the chain's size, and size includes the staged entries.
	head, size uint64
	// owns is set if the archive is this epoch's, and leads if this node led when the round began.
	owns, leads bool
	// packs are those of this chain's history, in order.
	packs []*archive.Pack
	// redacted has the redactions that waited when the round began, in order. Later ones cause another round.
	redacted []segments.Place
	// examined counts the packs that settleAll has downloaded.
	examined int
	// unclean is set if envelopes that are gone may be left, and failed if a request failed.
	unclean, failed bool
	obstacle        error
}

func (a *archiver) round(ctx context.Context) archiveState {
	s, t := a.store, &a.store.tiers
	r := &round{archiver: a, leads: a.Leads(ctx)}
	check := s.erasures.Archive.Begin()
	defer s.erasures.Archive.Attend()()
	r.redacted = slices.SortedFunc(maps.Keys(s.erasures.Redacted()), bySequence)
	if cuts := s.healing.cutCount(); a.findings == nil || cuts != a.cuts {
		a.findings, a.names, a.cuts = map[string]*finding{}, nil, cuts
	}
	if r.leads && !a.led { // this node may now delete the old versions that it was waiting for
		for _, f := range a.findings {
			f.versions = setback{}
		}
	}
	a.led = r.leads
	r.head, r.size = s.Meta().Head.Size, s.Staged().Size
	for _, step := range []func(context.Context) error{r.list, r.settleAll, r.upload, r.checkpoint, r.evict} {
		if err := step(ctx); err != nil {
			if !isInterruption(err) {
				r.report(ArchiveUnavailable, err)
			}
			r.failed, r.behind, a.stale = true, false, time.Time{}
		}
		if r.listing == nil || ctx.Err() != nil {
			r.unclean = true
			break
		}
	}
	_ = s.eraseAgain() // an error has failed the store
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() != nil {
		return archiveState{}
	}
	r.log(t.archive.problems)
	if s.erasures.Archive.SetObstacle(r.obstacle); !r.unclean {
		check.Verified()
	}
	if r.listing == nil {
		r.listing, r.bytes = t.archive.listing, t.archive.bytes
	}
	r.tried = true
	t.archive = r.archiveState
	return r.archiveState
}

// report adds a problem, unless there is one of its kind. The first problem counts as the obstacle to erasures.
func (r *round) report(kind ArchiveProblemKind, err error) {
	if !slices.ContainsFunc(r.problems, func(p ArchiveProblem) bool { return p.Kind == kind }) {
		r.problems = append(r.problems, ArchiveProblem{kind, err.Error()})
	}
	r.obstacle = cmp.Or(r.obstacle, fmt.Errorf("archive: %w", err))
}

// log reports the kinds of problem that have begun or ended.
func (r *round) log(before []ArchiveProblem) {
	for _, p := range r.problems {
		if !slices.ContainsFunc(before, func(old ArchiveProblem) bool { return old.Kind == p.Kind }) {
			r.store.log.Warn("the archive has a problem; will retry", "archive", r.objects.String(), "kind", p.Kind, "error", p.Text)
		}
	}
	if len(before) > 0 && len(r.problems) == 0 {
		r.store.log.Info("the archive has no more problems", "archive", r.objects.String())
	}
}

// list reads the listing, and finds out who owns the archive. The first leader to find no owner becomes it.
func (r *round) list(ctx context.Context) (err error) {
	a := r.archiver
	if began := time.Now(); !began.Before(a.stale) {
		if a.recent, err = a.objects.Read(ctx); err != nil {
			return err
		}
		a.stale = began.Add(min(listRest*time.Since(began), lastRoundPause))
	}
	l, epoch := a.recent, a.Epoch()
	r.listing, r.bytes, r.owns = l, l.Bytes, l.Owners > 0 && l.Owner == epoch
	switch {
	case l.Owners == 0 && r.leads:
		r.behind, a.stale = true, time.Time{}
		return a.objects.Claim(ctx, l, epoch)
	case l.Owners > 0 && !r.owns && r.head > 0:
		r.unclean = len(l.Packs) > 0
		r.report(ArchiveOwner, fmt.Errorf("%v belongs to epoch %d, so this cluster, in epoch %d, changes nothing in it", a.objects, l.Owner, epoch))
	}
	return nil
}

// Archives reports whether the archive had an entry when it was last listed.
func (s *Store) Archives(seq uint64) bool { return s.archiveState().listing.With(seq) != nil }

func (s *Store) archiveState() archiveState {
	s.tiers.mu.Lock()
	defer s.tiers.mu.Unlock()
	return s.tiers.archive
}

// FromArchive is a Peer. It yields the archive's entries as they are, without checking them, and ends at the
// first one that the archive doesn't have.
func (s *Store) FromArchive(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		l, more := s.archiveState().listing, true
		for p := l.With(from); p != nil && from < to && more; p = l.With(from) {
			err := s.files.Unchecked(segments.Copy{Name: p.Name, Tags: p.Tags()}, p.Range, segments.Range{From: from, To: min(to, p.To)}, func(r chain.Record) bool {
				more = ctx.Err() == nil && yield(r, nil)
				return more
			})
			if err != nil {
				yield(chain.Record{}, err)
				return
			}
			from = p.To
		}
	}
}

// AwaitRoom lets compression and eviction keep up with a catch-up, so that the node needs no room for the whole
// chain. It returns once they have, or after a minute.
func (s *Store) AwaitRoom(ctx context.Context) {
	const poll, patience, backlog = 20 * time.Millisecond, time.Minute, 2
	for began := time.Now(); time.Since(began) < patience; {
		state := s.archiveState()
		// A short catch-up needs little room, and must not wait for work on older segments.
		oldest, long := s.stagedSegment(backlog)
		behind := long && (oldest.Tier == segments.Plain || state.behind)
		if !behind && (s.archive == nil || state.tried) || !s.compressing() || !wait.For(ctx, poll) {
			return
		}
	}
}

// stagedSegment returns the closed segment that n others follow, and whether it has staged entries.
func (s *Store) stagedSegment(n int) (segment segments.Segment, ok bool) {
	head := s.Meta().Head.Size
	for segment.From = s.files.Closed(); n >= 0; n-- {
		if segment.From <= head {
			return segment, false
		}
		segment, _ = s.files.At(segment.From - 1) // the layout is loaded
	}
	return segment, true
}

// compressing reports whether Compress runs, and its last pass succeeded.
func (s *Store) compressing() bool {
	return s.tiers.running.Load() && s.erasures.Segments.Obstacle() == nil
}

// errNotLeading stops a write to the archive.
var errNotLeading = errors.New("this node no longer leads")

// isInterruption reports whether an error only means that the round must begin again.
func isInterruption(err error) bool {
	return errors.Is(err, errNotLeading) || errors.Is(err, segments.ErrOvertaken)
}
