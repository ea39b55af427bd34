package index

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

// Config has what the index shares with its store. All fields are required.
type Config struct {
	// DB is the store's database. The index owns the keys from "t\xfa" to the end of table t.
	DB *pebble.DB
	// Dir is the directory in FS for the files of the name index.
	FS  vfs.FS
	Dir string
	// Erasures knows what has expired or is lost. The index reports the progress of its purge there.
	Erasures *erasuretracker.Tracker
	// Failed is closed when the store fails for good.
	Failed <-chan struct{}
	Log    *slog.Logger
}

// Index is the search index and the name index of one chain. The package comment says who may call which method.
type Index struct {
	store    Store
	db       *pebble.DB
	fs       vfs.FS
	dir      string
	erasures *erasuretracker.Tracker
	failed   <-chan struct{}
	log      *slog.Logger

	// stored has the summaries by section, and nil for a section that is missing. Its slices don't change.
	stored atomic.Pointer[[]*summary]
	// mu guards open, and serialises changes of stored.
	mu sync.Mutex
	// open has the first entries of a recent section, or is nil.
	open *sectionBuilder
	// full has the sections that a commit has completed. It belongs to the writer.
	full  []*sectionBuilder
	codec rowCodec

	names nameIndex
	work  background
	// archiveReaders is shared by all searches.
	archiveReaders extraReaders
}

// New returns an empty index. It reads nothing, and starts no goroutine.
func New(store Store, c Config) *Index {
	return &Index{store: store, db: c.DB, fs: c.FS, dir: c.Dir, erasures: c.Erasures, failed: c.Failed, log: c.Log}
}

// Stop cancels the backfill without waiting. Neither the backfill nor the purge starts afterwards.
func (x *Index) Stop() {
	x.work.mu.Lock()
	defer x.work.mu.Unlock()
	x.work.stopped = true
	x.stopBackfill()
}

// Close is like Stop, but also waits for the background work, and saves the names that are only in memory. The store must
// still be open, and the caller must hold none of its locks.
func (x *Index) Close() {
	x.Stop()
	x.Wait()
	x.stopNamePurge()
}

// Wait returns once the backfill and the goroutines that store a section have ended. A commit during Close can still start
// one of the latter. The caller must hold none of the store's locks.
func (x *Index) Wait() { x.work.jobs.Wait() }

func (x *Index) storeFailed() bool {
	select {
	case <-x.failed:
		return true
	default:
		return false
	}
}
