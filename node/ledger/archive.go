package ledger

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/index"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Archiving configures Archive. All functions are required, except Finalize and Others.
type Archiving struct {
	ChainID string
	// Window says which entries stay on disk. The zero value keeps everything.
	Window Window
	// Keep is the number of newest entries that stay whatever the window; 0 means 4,096. Only simulations need fewer.
	Keep uint64
	// Lock is the period for which new headers and checkpoints get Object Lock, or 0.
	Lock time.Duration
	Now  func() time.Time
	// Epoch returns the chain's current epoch.
	Epoch func() uint64
	// Leads reports whether this node leads, and has applied everything that was committed before the call.
	Leads func(context.Context) bool
	// Checkpoint returns the newest final checkpoint, or nil.
	Checkpoint func() (size uint64, note []byte)
	// Finalize waits a short while for a final checkpoint that covers some entries. If it is set, the leader publishes
	// a redaction or sweep before it erases payloads from the archive, unless Finalize has failed for a minute.
	Finalize func(ctx context.Context, size uint64) error
	// Others asks the other nodes whether the archive disagrees with the chain, and about which entries.
	Others func(context.Context) (disagree bool, faults []segments.Range)
	// Release is called before entries are evicted. Once it returns, a start must not need any existing entry.
	Release func() error
}

// Window says which entries a node keeps on disk although they are archived. It evicts a segment that is
// beyond either limit. A limit of 0 is none.
type Window struct {
	// Age is the age of the segment's last entry.
	Age time.Duration
	// Bytes is the size of all local segments. The oldest ones go first.
	Bytes int64
}

// The search index reads its newest section from the disk.
const _ = uint(archive.KeepEntries - index.SectionSize)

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
	newArchiver(s, c).Run(ctx)
	return s.Err()
}

func newArchiver(s *Store, c Archiving) *archive.Archiver {
	a := archive.New(archive.Config{
		Bucket:     archive.Bucket{Bucket: s.archive.bucket, ChainID: c.ChainID},
		Store:      &archivedStore{pacer{store: s, copies: s.erasures.Archive}},
		Files:      s.files,
		Erasures:   s.erasures,
		Log:        s.log,
		Window:     archive.Window(c.Window),
		Keep:       c.Keep,
		Lock:       c.Lock,
		Now:        c.Now,
		Epoch:      c.Epoch,
		Leads:      c.Leads,
		Checkpoint: c.Checkpoint,
		Finalize:   c.Finalize,
		Others:     c.Others,
		Release:    func() error { return errors.Join(c.Release(), s.Flush()) },
	})
	s.archiver.Store(a)
	return a
}

// archivedStore implements archive.Store.
type archivedStore struct{ pacer }

func (a *archivedStore) Err() error { return a.store.Err() }
func (a *archivedStore) Sizes() (head, staged uint64) {
	return a.store.Meta().Head.Size, a.store.Staged().Size
}
func (a *archivedStore) Cuts() uint64               { return a.store.damage.cutCount() }
func (a *archivedStore) NoteDamage(err error) error { return a.store.noted(err) }
func (a *archivedStore) ForgetErased()              { _ = a.store.eraseAgain() } // an error has failed the store

func (a *archivedStore) Damaged() (list []segments.Range) {
	for _, run := range a.store.damage.list() {
		list = append(list, segments.Range{From: run.from, To: run.to})
	}
	return list
}

func (a *archivedStore) WithDraft(entries segments.Range, source segments.Source, use func(*segments.Draft) error) error {
	return a.store.withDraft(entries, source, use)
}

func (a *archivedStore) Marked() uint64 { return a.store.marked.Load() }

// Root gives up if the tree's entries are missing or lost. That is a problem of its own, whose remedy must not wait.
func (a *archivedStore) Root(ctx context.Context, size uint64) (chain.Hash, error) {
	root, err := a.store.Reader(ctx, ReachPeers).RootAt(size)
	if fault, ok := errors.AsType[*segments.ArchiveError](err); ok {
		if fault.Wrong() || errors.As(err, new(*chain.LostError)) {
			return chain.Hash{}, nil
		}
	}
	return root, err
}

// mark tells the archiver if entries change what may be erased. Other histories must learn of those soon.
func (s *Store) mark(entries []chain.Sealing) {
	for i := range entries {
		e := &entries[i]
		if e.Key.Workspace != systemWorkspace {
			continue
		}
		switch e.Kind {
		case chain.RedactKind, chain.ExpireKind, "chain.hold":
			s.marked.Store(e.Sequence + 1)
			s.erasures.Archive.Wake()
		}
	}
}

// ArchivedFuture returns an error if the archive has a checkpoint of an epoch that is beyond the chain. If this node has
// applied all that its cluster has committed, the cluster has gone back in time, or is a copy of another one. An archive
// that can't be read gives no error.
func (s *Store) ArchivedFuture(ctx context.Context, chainID string, epoch uint64) error {
	if s.archive == nil {
		return nil
	}
	return archive.Bucket{Bucket: s.archive.bucket, ChainID: chainID}.Future(ctx, epoch, s.Meta().Head.Size)
}

// Archiver returns the archiver once Archive runs, and otherwise nil.
func (s *Store) Archiver() *archive.Archiver { return s.archiver.Load() }

// Archives reports whether the archive had an entry when it was last listed.
func (s *Store) Archives(seq uint64) bool { return s.archiver.Load().Status().Listing.With(seq) != nil }

// FromArchive is a Peer. It yields the archive's entries as they are, without checking them, and ends at the
// first one that the archive doesn't have.
func (s *Store) FromArchive(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		l := s.archiver.Load().Status().Listing
		more := true
		for more && from < to {
			p := l.With(from)
			if p == nil {
				return
			}
			object := segments.Copy{Name: p.Name, Tags: p.Tags()}
			entries := segments.Range{From: from, To: min(to, p.To)}
			files := s.files.Waiting(ctx)
			next := l.With(p.To)
			err := files.Unchecked(object, p.Range, entries, func(r chain.Record) bool {
				if next != nil && r.Sequence%chain.TileWidth == 0 {
					files.PlanUnchecked(segments.Copy{Name: next.Name, Tags: next.Tags()}, next.Range)
				}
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
	const (
		poll     = 20 * time.Millisecond
		patience = time.Minute
	)
	began := time.Now()
	for time.Since(began) < patience && s.shouldAwaitRoom() {
		if !wait.For(ctx, poll) {
			return
		}
	}
}

// shouldAwaitRoom reports whether compression or eviction lags behind a catch-up, and waiting can help.
func (s *Store) shouldAwaitRoom() bool {
	const backlog = 2 // segments
	status := s.archiver.Load().Status()
	// A short catch-up needs little room, and must not wait for work on older segments.
	oldest, long := s.stagedSegment(backlog)
	behind := long && (oldest.Tier == segments.Plain || status.Behind)
	archiveUntried := s.archive != nil && !status.Tried
	compressing := s.compressing.Load() && s.erasures.Segments.Obstacle() == nil
	return compressing && (behind || archiveUntried)
}

// stagedSegment returns the closed segment that n others follow, and whether it has staged entries.
func (s *Store) stagedSegment(n int) (segment segments.Segment, ok bool) {
	head := s.Meta().Head.Size
	segment.From = s.files.Closed()
	for range n + 1 {
		if segment.From <= head {
			return segment, false
		}
		segment, _ = s.files.At(segment.From - 1) // the layout is loaded
	}
	return segment, true
}
