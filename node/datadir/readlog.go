package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"

	"github.com/exonode/exonode/node/raftstore"
)

// LogAhead describes how far a stopped node's raft log is ahead of its ledger. The ledger isn't
// synced at every commit, and a follower may stop before it learns that an entry is committed.
// The node applies the committed entries at its next start.
type LogAhead struct {
	// Applied is the last raft index that the ledger has applied. Last is the log's last index.
	Applied uint64 `json:"applied_index"`
	Last    uint64 `json:"last_index"`
	// Commands is the number of log entries between them that carry events.
	Commands uint64 `json:"commands"`
}

// ReadLogAhead returns how far a stopped node's raft log is ahead of the applied index. It
// changes nothing. If there is no log, nothing is ahead.
func ReadLogAhead(path string, applied uint64) (ahead LogAhead, err error) {
	ahead.Applied = applied
	d := newDataDir(path)
	log, closeLog, err := d.openLogReadOnly()
	if err != nil || log == nil {
		return ahead, err
	}
	defer func() { err = errors.Join(err, closeLog()) }()
	key, err := raftstore.LoadKey(d.Path(RaftDir))
	if err != nil {
		return ahead, fmt.Errorf("read raft's log: %w", err)
	}
	first, err := log.FirstIndex()
	if err != nil {
		return ahead, err
	}
	if ahead.Last, err = log.LastIndex(); err != nil {
		return ahead, err
	}
	for i := max(first, applied+1); i <= ahead.Last && i > 0; i++ {
		var entry raft.Log
		err := raftstore.ReadLog(log, key, i, &entry)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue // a gap that an install left in boltdb
		}
		if err != nil {
			return ahead, fmt.Errorf("read raft's log beyond what the ledger has applied (index %d): %w", applied, err)
		}
		if entry.Type == raft.LogCommand {
			ahead.Commands++
		}
	}
	return ahead, nil
}

// openLogReadOnly opens raft's log. It returns nil if there is none.
func (d *Dir) openLogReadOnly() (raft.LogStore, func() error, error) {
	dir := d.Path(RaftDir)
	backend, err := d.RaftBackend()
	if backend == "" {
		return nil, nil, err
	}
	readOnly := &bbolt.Options{ReadOnly: true, Timeout: time.Second}
	if backend == raftstore.BoltDB {
		store, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, "raft.db"), BoltOptions: readOnly})
		if err != nil {
			return nil, nil, fmt.Errorf("open raft's log: %w", err)
		}
		return store, store.Close, nil
	}
	dir, err = raftstore.WALPath(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("open raft's log: %w", err)
	}
	state, err := readWALState(filepath.Join(dir, metadb.FileName), readOnly)
	if err != nil || len(state.Segments) == 0 {
		return nil, nil, err
	}
	key, err := raftstore.LoadKey(filepath.Dir(dir))
	if err != nil {
		return nil, nil, fmt.Errorf("open raft's log: %w", err)
	}
	files := readOnlyFS{walfs.New(), state.Segments[len(state.Segments)-1], key}
	log, err := wal.Open(dir, wal.WithMetaStore(&frozenMeta{state: state}), wal.WithSegmentFiler(segment.NewFiler(dir, files)))
	if err != nil {
		return nil, nil, fmt.Errorf("open raft's log: %w", err)
	}
	return log, log.Close, nil
}

// readWALState reads the state that metadb.BoltMetaDB keeps, without opening it for writing.
func readWALState(path string, options *bbolt.Options) (state types.PersistentState, err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	db, err := bbolt.Open(path, 0, options)
	if err != nil {
		return state, fmt.Errorf("open %s: %w", path, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	err = db.View(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte(metadb.MetaBucket))
		if bucket == nil {
			return nil
		}
		if raw := bucket.Get([]byte(metadb.MetaKey)); raw != nil {
			return json.Unmarshal(raw, &state)
		}
		return nil
	})
	if err != nil {
		return state, fmt.Errorf("read %s: %w", path, err)
	}
	return state, nil
}

// errReadOnly is returned by operations that would change the log.
var errReadOnly = errors.New("node: raft's log is only read")

// frozenMeta is a types.MetaStore that can't change.
type frozenMeta struct{ state types.PersistentState }

func (m *frozenMeta) Load(string) (types.PersistentState, error) { return m.state, nil }
func (m *frozenMeta) CommitState(types.PersistentState) error    { return errReadOnly }
func (m *frozenMeta) GetStable([]byte) ([]byte, error)           { return nil, errReadOnly }
func (m *frozenMeta) SetStable(_, _ []byte) error                { return errReadOnly }
func (m *frozenMeta) Close() error                               { return nil }

// readOnlyFS is a types.VFS that changes nothing. If a crash left files to delete, create or
// repair, the node does that when it starts.
type readOnlyFS struct {
	types.VFS
	tail types.SegmentInfo // the segment that raft-wal opens for writing
	key  raftstore.Key
}

func (readOnlyFS) Delete(string, string) error { return nil }

// Create implements types.VFS. It is called if a crash came before the file was created.
func (readOnlyFS) Create(string, string, uint64) (types.WritableFile, error) {
	return &cutFile{ReadableFile: nothing{}}, nil
}

// OpenWriter implements types.VFS. It finds the log's end by reading, and hides anything after
// it from raft-wal, as a running node does.
func (r readOnlyFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	end, err := raftstore.TailEnd(f, r.tail, r.key)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &cutFile{f, end}, nil
}

// cutFile is the beginning of a file, for reading only.
type cutFile struct {
	types.ReadableFile
	end int64
}

func (f *cutFile) ReadAt(b []byte, at int64) (int, error) {
	if left := max(f.end-at, 0); left < int64(len(b)) {
		n, err := f.ReadableFile.ReadAt(b[:left], at)
		return n, cmp.Or(err, io.EOF)
	}
	return f.ReadableFile.ReadAt(b, at)
}

func (*cutFile) WriteAt([]byte, int64) (int, error) { return 0, errReadOnly }
func (*cutFile) Sync() error                        { return errReadOnly }

// nothing is an empty file.
type nothing struct{}

func (nothing) ReadAt([]byte, int64) (int, error) { return 0, io.EOF }
func (nothing) Close() error                      { return nil }
