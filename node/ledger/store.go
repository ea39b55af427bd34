package ledger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
	"github.com/exonode/exonode/node/ledger/index"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Store is a chain on disk. Only one goroutine at a time may call Commit, Stage, Promote and
// DropStaging. All other methods are safe for concurrent use, also while one of these runs.
//
// Any error means that the store has failed, except chain.ErrNotFound, ErrClosed, ErrReadOnly, and a
// read that was cancelled, met a damaged entry, needed the archive, or ran out of file descriptors or memory. Every later
// call then returns this error, Failed is closed, and the node must stop. If the cause is damage, the
// error wraps a *damage.Error.
type Store struct {
	fs       vfs.FS
	dir      string
	files    *segments.Files
	db       *pebble.DB
	lock     *pebble.Lock
	keys     keyHasher
	readOnly bool
	log      *slog.Logger
	// created is set if this process created the directory.
	created bool
	// lost describes damage to the log beyond the head. Only a read-only store sets it.
	lost *CorruptError

	// view is what reads see. The writer publishes it after applying its batch. It is never nil.
	view atomic.Pointer[view]
	// rewrites is odd while rows are being moved or envelopes erased. A read starts again if
	// rewrites changes in the meantime.
	rewrites atomic.Uint64

	// mu is held to apply a batch and publish its view: by the writer, and by the mover for one
	// chunk at a time.
	mu sync.Mutex
	// tree and hasState belong to the writer; guarded by mu.
	tree     *chain.Tree
	hasState bool
	staging  *staging // nil if nothing is staged; guarded by mu
	// cut is set once the segments end at the last staged or committed entry; guarded by mu.
	cut     bool
	scratch []byte // belongs to the writer; guarded by mu

	// prepared belongs to the next commit; guarded by mu.
	prepared prepared

	// unwritten has the slots that have no row yet.
	unwritten unwritten
	// erasures knows which envelopes are gone. Changes of its redacted envelopes need mu.
	erasures *erasuretracker.Tracker
	// damage has the damaged entries, and the state of their repairs.
	damage damageState
	// archive is nil if there is none. archiver is nil until Archive runs, and compressing is set while Compress does.
	archive  *remote
	archiver atomic.Pointer[archive.Archiver]
	// marked is the size of the chain up to the newest hold, redaction or sweep since the start.
	marked      atomic.Uint64
	compressing atomic.Bool
	// syncing is set while a goroutine syncs the segments.
	syncing atomic.Bool

	// filter answers most lookups of absent keys. It is nil in a read-only store. nextFilter, if
	// not nil, replaces it once complete. filtered is roughly the number of keys in the filter. mu
	// guards nextFilter and filtered.
	filter     atomic.Pointer[filter]
	nextFilter *filter
	filtered   uint64

	// index answers searches. It has its own goroutines, and its locks come after mu.
	index *index.Index

	// moved is closed while no promoted range waits to be moved; guarded by mu.
	moved chan struct{}
	stop  chan struct{} // closed by Close to end background work
	// background counts the goroutines that move rows, fill filters and sync.
	background sync.WaitGroup

	failure  atomic.Pointer[error]
	failed   chan struct{}
	poisoned atomic.Bool // Pebble panicked or hangs, and may hold its locks forever

	// open is held for reading during each use of db, so that Close waits for it. It also guards
	// closed and closeErr.
	open     sync.RWMutex
	closed   bool
	closing  sync.Once
	closeErr error
}

// view describes what reads may see. It is immutable.
type view struct {
	meta chain.Meta
	// edge has the partial tiles of the tree at meta's size, and no others.
	edge chain.TileReader
	// edgeErr is why a read-only store couldn't load them, or nil.
	edgeErr error
	// moving is set while a promoted range is still in the staging keyspace. promoted is that
	// range. It is empty if only slots were promoted.
	moving   bool
	promoted span
	// hidden contains envelopes that are redacted but not erased. Only a crash leaves some.
	hidden erasuretracker.Set
	// inRows is set while the ledger has format 1 (see migrate.go).
	inRows bool
}

// Meta returns the metadata as of the last committed Update.
func (s *Store) Meta() chain.Meta { return s.view.Load().meta }

// State returns the State of the last committed Update that had one, or nil if none did.
func (s *Store) State() ([]byte, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	state, _, err := s.get([]byte{byte(tableState)})
	if err != nil {
		return nil, s.failRead(fmt.Errorf("read state: %w", err))
	}
	return state, nil
}

// get returns a copy of a row.
func (s *Store) get(key []byte) ([]byte, bool, error) {
	row, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	out := append(make([]byte, 0, len(row)), row...)
	return out, true, closer.Close()
}

// Flush returns once all commits so far are durable. It only syncs Pebble's log, which syncs the
// segments first. That is enough: the log contains every batch in order, earlier logs were synced
// when they were closed, and tables are synced before their log is deleted.
func (s *Store) Flush() error {
	if err := s.enterWrite(); err != nil {
		return err
	}
	defer s.leave()
	return s.guard("sync log", func() error { return s.db.LogData(nil, pebble.Sync) })
}

// FlushStaging returns once all staged entries are durable.
func (s *Store) FlushStaging() error { return s.Flush() }

// Failed returns a channel that is closed when the store fails for good. Err returns the cause.
func (s *Store) Failed() <-chan struct{} { return s.failed }

// Err returns why the store failed, or nil if it hasn't.
func (s *Store) Err() error {
	if p := s.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// Close ends background work, flushes memtables and releases the directory. The directory of a
// stopped node then consists of checksummed segments and tables only. Close may be called twice. After an
// unrecoverable error in Pebble, the store keeps its lock and goroutines until the process ends,
// since Pebble may still hold its own locks.
func (s *Store) Close() error {
	s.closing.Do(func() {
		close(s.stop)
		s.damage.replace(nil)
		s.archive.close()
		s.mu.Lock()
		s.index.Stop()
		s.mu.Unlock()
		s.background.Wait()
		s.index.Close()
		// A write may have started more background work in the meantime. It ends when it sees
		// closed.
		defer s.background.Wait()
		defer s.index.Wait()
		s.open.Lock()
		defer s.open.Unlock()
		s.closed = true
		if s.poisoned.Load() {
			s.closeErr = s.Err()
			return
		}
		s.closeErr = s.closeDB()
	})
	return s.closeErr
}

func (s *Store) closeDB() error {
	var errs []error
	if !s.readOnly && s.Err() == nil {
		errs = append(errs, s.flush())
	}
	if !s.poisoned.Load() {
		errs = append(errs, s.guard("close", s.db.Close), s.files.Close(), s.lock.Close())
	}
	return errors.Join(errs...)
}

// flush writes the slots that wait, and then the memtables to tables. If the disk is full, Pebble retries forever and reports
// that only in the background. In that case, flush stops waiting and leaves the database open,
// since closing it would hang too.
func (s *Store) flush() error {
	done := make(chan error, 1)
	go func() { // may outlive flush
		done <- s.guard("flush", func() error {
			if err := s.writeSlots(); err != nil {
				return err
			}
			return s.db.Flush()
		})
	}()
	select {
	case err := <-done:
		return err
	case <-s.failed:
		s.poisoned.Store(true)
		return s.Err()
	}
}

// enter begins a use of the database. Unless it returns an error, call leave at the end. Don't nest
// uses.
func (s *Store) enter() error {
	if err := s.Err(); err != nil {
		return err
	}
	s.open.RLock()
	if s.closed {
		s.open.RUnlock()
		return ErrClosed
	}
	return nil
}

func (s *Store) leave() { s.open.RUnlock() }

// reading runs a read between enter and leave, and passes its error to failRead.
func (s *Store) reading(read func() error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.failRead(read())
}

// enterWrite is like enter, but for writes.
func (s *Store) enterWrite() error {
	if s.readOnly {
		return ErrReadOnly
	}
	return s.enter()
}

// locked runs a change with mu held. Any error fails the store.
func (s *Store) locked(op string, change func() error) error {
	if err := s.enterWrite(); err != nil {
		return err
	}
	defer s.leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.guard(op, change)
}

// write is like locked, for changes that use the segments.
//
// The first one also migrates the ledger, or cuts what a crash left beyond the last entry. Open does
// neither, so that a node can still refuse the directory without having changed its entries.
func (s *Store) write(op string, change func() error) error {
	return s.locked(op, func() (err error) {
		if s.view.Load().inRows {
			err = s.migrate()
		} else if !s.cut {
			err = s.cutAt(s.stagedView().meta.Head.Size)
		}
		if err != nil {
			return err
		}
		return change()
	})
}

func (s *Store) path(name string) string { return s.fs.PathJoin(s.dir, name) }

// fail makes err the store's failure, unless it has failed already, and returns the first failure.
// A read-only store doesn't fail, so that verification can go on to find all damage.
func (s *Store) fail(err error) error {
	if s.readOnly {
		return err
	}
	err = fmt.Errorf("ledger: %w", s.withRemedy(err))
	if s.failure.CompareAndSwap(nil, &err) {
		close(s.failed)
	}
	return s.Err()
}

// harmless are the errors of a read that say nothing about the ledger.
var harmless = []error{chain.ErrNotFound, ErrClosed, context.Canceled, context.DeadlineExceeded, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}

func isHarmless(err error) bool {
	return slices.ContainsFunc(harmless, func(target error) bool { return errors.Is(err, target) })
}

// failRead is like fail for the error of a read, which may be nil or harmless.
func (s *Store) failRead(err error) error {
	if err == nil || isHarmless(err) || IsEntryDamage(err) {
		return err
	}
	if !s.readOnly && errors.Is(err, syscall.EIO) {
		err = corrupt("database", err, "cannot be read")
	}
	return s.fail(err)
}

// guard runs a write. Any error or panic fails the store. Pebble panics if it can't write its log.
func (s *Store) guard(op string, write func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			s.poisoned.Store(true)
			cause, ok := r.(error)
			if !ok {
				cause = fmt.Errorf("%v", r)
			}
			err = s.fail(fmt.Errorf("%s: %w", op, cause))
		}
	}()
	if err := write(); err != nil {
		return s.fail(fmt.Errorf("%s: %w", op, err))
	}
	return nil
}
