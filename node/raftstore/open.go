package raftstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"
)

// Backend is the store of raft's log.
type Backend string

// The backends. Both fsync before they return.
const (
	WAL    Backend = "wal"
	BoltDB Backend = "boltdb"
)

// cacheSize is the size of raft's LogCache in entries. Without the cache, replication reads the
// log again for every follower, at half the throughput. A command has up to 128 KiB.
const cacheSize = 64

// segmentSize is the size of a raft-wal segment in bytes. Segments are allocated and freed as a
// whole.
const segmentSize = 16 << 20

// Config configures the stores. It must not change after Open.
type Config struct {
	// Dir is the raft directory. Open creates it if it doesn't exist.
	Dir string
	// Backend is the log's backend. A directory keeps the one that it was created with. "" means
	// that one, or WAL for a new directory.
	Backend Backend
	// WriteTimeout is the deadline for each write.
	WriteTimeout time.Duration
	// Fatal is called with the first failure.
	Fatal  func(error)
	Logger *slog.Logger
	// SegmentBytes is the size of raft-wal's segments. 0 means 16 MiB.
	SegmentBytes int
	// Wrap and Files inject faults, unless they are nil. Wrap replaces the backends below the
	// guard, and Files the file system below raft-wal's segments.
	Wrap  func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore)
	Files types.VFS
	// Model, if not nil, replaces the files in Dir.
	Model *Model
}

// Stores are the open stores of one node.
type Stores struct {
	Log       raft.LogStore
	Vote      *Vote
	Manifests *Manifests
	// Backend is the log's backend, or "" for a model.
	Backend Backend

	log     *Log
	disk    *disk // nil for a model
	closers []io.Closer
}

// ErrBackend means that the directory was created with the other backend.
var ErrBackend = errors.New("raft log was created with another backend")

// ErrNotEmpty means that the stores were used before.
var ErrNotEmpty = errors.New("raft stores already contain state")

// ErrLocked means that another process has the stores open.
var ErrLocked = errors.New("raft stores are in use by another process")

// Open opens the stores, or creates them. The caller uses State to find out whether they existed:
// an empty directory belongs to a node that was never in a cluster.
func Open(cfg Config) (_ *Stores, err error) {
	if cfg.Model != nil {
		return openModel(cfg)
	}
	s := new(Stores)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	// Reading a truncated database causes a memory fault. Turn that into a panic.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		// bbolt also panics if it reads a page that it would never write.
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: open %s: %v", ErrDamaged, cfg.Dir, p)
		}
	}()
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	guard, err := NewGuard(cfg.WriteTimeout, cfg.Fatal)
	if err != nil {
		return nil, err
	}
	if cfg.Backend, err = checkBackend(cfg.Dir, cfg.Backend); err != nil {
		return nil, err
	}
	s.Backend = cfg.Backend
	if err := makeBolt(filepath.Join(cfg.Dir, boltFile)); err != nil {
		return nil, fmt.Errorf("raftstore: create raft.db: %w", err)
	}
	// bbolt's lock on this file is the lock of the whole directory.
	bolt, err := openBolt(filepath.Join(cfg.Dir, boltFile))
	if errors.Is(err, bbolt.ErrTimeout) {
		return nil, ErrLocked
	}
	if err != nil {
		return nil, fmt.Errorf("raftstore: open raft.db: %w", err)
	}
	s.disk = &disk{cfg: cfg, bolt: bolt}
	s.closers = append(s.closers, s.disk)
	if err := removeLeft(cfg.Dir); err != nil {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	walPath, err := WALPath(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	for _, part := range []string{walPath, filepath.Join(cfg.Dir, "manifests")} {
		if err := os.MkdirAll(part, 0o700); err != nil {
			return nil, fmt.Errorf("raftstore: %w", err)
		}
	}
	key, err := openKey(cfg.Dir, func() (bool, error) {
		last, err := bolt.LastIndex()
		_, serr := os.Stat(filepath.Join(walPath, metadb.FileName))
		return last > 0 || serr == nil, err
	})
	if err != nil {
		return nil, fmt.Errorf("raftstore: checksum key: %w", err)
	}
	if err := syncFound(cfg.Dir); err != nil {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	s.disk.key = key
	if cfg.Backend == WAL {
		if s.disk.wal, err = openWAL(walPath, cfg.SegmentBytes, cfg.Files, key); err != nil {
			return nil, fmt.Errorf("raftstore: open wal: %w", err)
		}
	}
	if err := s.assemble(cfg, guard, s.disk, s.disk, key); err != nil {
		return nil, err
	}
	if s.Manifests, err = OpenManifests(filepath.Join(cfg.Dir, "manifests")); err != nil {
		return nil, err
	}
	return s, nil
}

// syncFound syncs the contents of a directory, and the directory's own name. When a process is
// killed, some of its writes may be in the kernel's cache but not on disk. The next process reads
// them. From then on a vote or an entry counts, so a power failure must not undo it.
func syncFound(dir string) error {
	if err := syncDir(filepath.Dir(dir)); err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return syncDir(path) // this syncs files too
	})
}

// makeBolt creates a missing database under a temporary name, and renames it. bbolt writes its
// first pages one by one, and can't open a database that a crash left incomplete. bbolt doesn't
// sync the file's name either; syncFound does.
func makeBolt(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.RemoveAll(path + tempSuffix); err != nil {
		return err
	}
	db, err := raftboltdb.New(raftboltdb.Options{Path: path + tempSuffix})
	if err != nil {
		return err
	}
	if err := db.Close(); err != nil {
		return err
	}
	return os.Rename(path+tempSuffix, path)
}

// checkBackend returns the backend of a directory. It returns an error if the log uses another
// backend than the wanted one: raft would see an empty log, and forget what it has acknowledged.
// If want is "", it accepts the existing backend, and uses WAL for a new directory.
func checkBackend(dir string, want Backend) (Backend, error) {
	path := filepath.Join(dir, "backend")
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		if want == "" {
			want = WAL
		}
		if want != WAL && want != BoltDB {
			return "", fmt.Errorf("raftstore: unknown log backend %q: use wal or boltdb", want)
		}
		if err := writeSynced(path+tempSuffix, []byte(want)); err != nil {
			return "", err
		}
		if err := os.Rename(path+tempSuffix, path); err != nil {
			return "", fmt.Errorf("raftstore: %w", err)
		}
		return want, syncDir(dir)
	}
	if err != nil {
		return "", fmt.Errorf("raftstore: %w", err)
	}
	is := Backend(b)
	if is != WAL && is != BoltDB || want != "" && is != want {
		return "", fmt.Errorf("%w: %s uses %q, requested was %q", ErrBackend, dir, b, want)
	}
	return is, nil
}

// State summarises the contents of the stores, for the checks at startup.
type State struct {
	FirstLog, LastLog uint64
	// SnapshotIndex and SnapshotTerm are those of the newest listed manifest.
	SnapshotIndex, SnapshotTerm uint64
	Term                        uint64
}

// Exists reports whether the node was ever part of a cluster.
func (s State) Exists() bool { return s.Configured() || s.Term > 0 }

// Configured reports whether the node knows a configuration. A node that crashed just after it
// first heard from its leader has a term, and may have voted, but knows no members.
func (s State) Configured() bool { return s.LastLog > 0 || s.SnapshotIndex > 0 }

// State returns a summary of the stores' contents.
func (s *Stores) State() (State, error) {
	var st State
	var err error
	if st.FirstLog, err = s.Log.FirstIndex(); err != nil {
		return State{}, fmt.Errorf("raftstore: %w", err)
	}
	if st.LastLog, err = s.Log.LastIndex(); err != nil {
		return State{}, fmt.Errorf("raftstore: %w", err)
	}
	st.Term = s.Vote.Term()
	metas, err := s.Manifests.List()
	if err != nil {
		return State{}, err
	}
	if len(metas) > 0 {
		st.SnapshotIndex, st.SnapshotTerm = metas[0].Index, metas[0].Term
	}
	return st, nil
}

// Mend deletes a log that doesn't continue from the newest listed manifest, and reports whether
// it did. A snapshot install leaves such a log behind if the node crashes before raft removes it.
//
// Such a log ends before the manifest's index, or has another entry at that index. In the second
// case, none of its later entries was ever committed. Raft must not be running, and the state
// that the manifest names must be durable.
func (s *Stores) Mend() (bool, error) {
	st, err := s.State()
	if err != nil || st.LastLog == 0 || st.SnapshotIndex == 0 {
		return false, err
	}
	fits := st.LastLog >= st.SnapshotIndex
	if fits && st.FirstLog <= st.SnapshotIndex {
		var entry raft.Log
		err := s.Log.GetLog(st.SnapshotIndex, &entry)
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return false, fmt.Errorf("raftstore: read log entry %d: %w", st.SnapshotIndex, err)
		}
		// Not found: an earlier version didn't remove a shorter log from boltdb after an install, so
		// the log has a gap. The entries after it were appended since.
		fits = err != nil || entry.Term == st.SnapshotTerm
	}
	if fits {
		return false, nil
	}
	if err := s.Log.DeleteRange(st.FirstLog, st.LastLog); err != nil {
		return false, fmt.Errorf("raftstore: clear the log: %w", err)
	}
	return true, nil
}

// Bootstrap writes the first configuration of a cluster as log entry 1. That entry is the commit
// point. The term follows, so a crash before the entry leaves unused stores. (Raft's own
// bootstrap writes the term first, and can't continue after a crash between the two.)
//
// Exactly one server of the cluster calls Bootstrap, once, before raft starts. It returns
// ErrNotEmpty if the stores contain state.
func (s *Stores) Bootstrap(c raft.Configuration) error {
	st, err := s.State()
	if err != nil {
		return err
	}
	if st.Exists() {
		return ErrNotEmpty
	}
	entry := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
	if err := s.Log.StoreLog(entry); err != nil {
		return fmt.Errorf("raftstore: bootstrap: %w", err)
	}
	if err := s.Vote.SetUint64([]byte(keyCurrentTerm), 1); err != nil {
		return fmt.Errorf("raftstore: bootstrap: %w", err)
	}
	return nil
}

// Close closes the stores. Raft must have stopped. Close may be called twice.
func (s *Stores) Close() error {
	var errs []error
	for i := len(s.closers) - 1; i >= 0; i-- {
		errs = append(errs, s.closers[i].Close())
	}
	s.closers = nil
	return errors.Join(errs...)
}
