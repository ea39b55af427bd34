package raftstore

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"go.etcd.io/bbolt"
)

// disk is the log and the stable store of a directory, with either backend. Its files can be
// rewritten while raft uses it.
type disk struct {
	cfg   Config
	key   Key
	guard *Guard
	mark  *mark
	fence fence // protects calls to bolt
	// deletes counts calls of DeleteRange.
	deletes atomic.Uint64

	// mu is held for reading during each use of the stores, and for writing while they are
	// replaced.
	mu sync.RWMutex
	// bolt contains the vote, and the log if wal is nil.
	bolt *raftboltdb.BoltStore
	wal  *wal.WAL
	// walPath is the directory of wal. Unlike walNameFile, it can't be damaged.
	walPath string
	// vote is the last record that was written, or nil. Vote serialises its writes.
	vote []byte
}

const boltFile = "raft.db"

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: time.Second}})
}

// walDirs are the two directories that may contain raft-wal's log. walNameFile names the current
// one. Without that file, it is the first.
var walDirs = [...]string{"wal", "wal2"}

const walNameFile = "wal.name"

// WALPath returns the path of raft-wal's log in a directory of stores.
func WALPath(dir string) (string, error) {
	name, err := os.ReadFile(filepath.Join(dir, walNameFile))
	if errors.Is(err, os.ErrNotExist) {
		return filepath.Join(dir, walDirs[0]), nil
	}
	if err != nil {
		return "", err
	}
	if !slices.Contains(walDirs[:], string(name)) {
		return "", damaged(filepath.Join(dir, walNameFile), "it names no log")
	}
	return filepath.Join(dir, string(name)), nil
}

// otherWAL returns the path that raft-wal's log would have in the other directory.
func otherWAL(path string) string {
	other := walDirs[0]
	if filepath.Base(path) == other {
		other = walDirs[1]
	}
	return filepath.Join(filepath.Dir(path), other)
}

// removeLeftovers removes the files of an unfinished rewrite, given the path of the current log.
// The directory must be locked.
func removeLeftovers(path string) error {
	dir := filepath.Dir(path)
	for _, left := range []string{otherWAL(path), filepath.Join(dir, walNameFile+tempSuffix), filepath.Join(dir, boltFile+tempSuffix)} {
		if err := os.RemoveAll(left); err != nil {
			return err
		}
	}
	return syncDir(dir)
}

// log returns the store that contains the log. The caller holds mu.
func (d *disk) log() raft.LogStore {
	if d.wal != nil {
		return d.wal
	}
	return d.bolt
}

// onLog runs a call to the store that contains the log. The caller holds mu.
func (d *disk) onLog(call func() error) error {
	if d.wal != nil {
		return call()
	}
	return d.fence.run(call)
}

// useLog is like onLog, but takes mu itself.
func (d *disk) useLog(call func() error) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.onLog(call)
}

// useBolt takes mu, and runs a call to bolt.
func (d *disk) useBolt(call func() error) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.fence.run(call)
}

// Close closes the stores. It may be called twice.
func (d *disk) Close() error {
	if d.fence.broken.Load() {
		return nil // other calls may hang in bbolt; the guard ends the process
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var err error
	if d.wal != nil {
		err = d.wal.Close()
	}
	return errors.Join(err, d.bolt.Close())
}

// Rewrite rewrites the log's files with only the entries that are still in the log. Otherwise
// deleted entries stay in the files until their space is needed: raft-wal frees space in whole
// segments, and boltdb never clears the pages that it frees. Raft continues meanwhile, and only
// waits for a few syncs at the end.
//
// A crash on any line leaves the old log or the new one, and the next Open removes the other.
// After an error, the old log stays in use, or the stores have failed for good. Only one
// goroutine may call Rewrite at a time.
func (s *Stores) Rewrite() error {
	if s.disk == nil {
		return nil // a model has no files
	}
	for {
		err := s.rewrite(s.disk)
		if errors.Is(err, errTruncated) {
			continue
		}
		if errors.Is(err, ErrDamaged) {
			err = s.log.guard.fail(err)
		}
		if err != nil {
			return fmt.Errorf("raftstore: rewrite the log: %w", err)
		}
		return nil
	}
}

// errTruncated means that entries were deleted while they were being copied.
var errTruncated = errors.New("the log was truncated concurrently")

func (s *Stores) rewrite(d *disk) error {
	if err := removeLeftovers(d.walPath); err != nil {
		return err
	}
	next, err := d.openNext()
	if err != nil {
		return err
	}
	deletes := d.deletes.Load()
	copied, err := d.copyLog(next, d, 0)
	if err != nil {
		return errors.Join(err, next.Close())
	}
	if err := s.switchLog(d, next, deletes, copied); err != nil {
		return errors.Join(err, next.Close())
	}
	return removeLeftovers(d.walPath)
}

// nextLog is a new log that will replace the current one.
type nextLog struct {
	raft.LogStore
	io.Closer
	replace func() error // the commit point; the caller holds d.mu
}

// switchLog copies the newest entries, and replaces the current log.
func (s *Stores) switchLog(d *disk, n *nextLog, deletes, copied uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.deletes.Load() != deletes {
		return errTruncated
	}
	err := d.onLog(func() error {
		_, err := d.copyLog(n, d.log(), copied)
		return err
	})
	if err != nil {
		return err
	}
	return s.log.guard.do("replace the raft log", n.replace)
}

// openNext creates an empty log beside the current one.
func (d *disk) openNext() (*nextLog, error) {
	if d.wal == nil {
		return d.nextBolt()
	}
	path := otherWAL(d.walPath)
	if err := os.Mkdir(path, 0o700); err != nil {
		return nil, err
	}
	w, err := d.openWAL(path)
	if err != nil {
		return nil, err
	}
	return &nextLog{w, w, func() error {
		name := filepath.Join(d.cfg.Dir, walNameFile)
		// The files of the new log are synced, but not all of their names are.
		if err := errors.Join(syncDir(path), syncDir(d.cfg.Dir), writeSynced(name+tempSuffix, []byte(filepath.Base(path)))); err != nil {
			return err
		}
		if err := os.Rename(name+tempSuffix, name); err != nil {
			return err
		}
		old := d.wal
		d.wal = w
		d.walPath = path
		return errors.Join(syncDir(d.cfg.Dir), old.Close())
	}}, nil
}

// nextBolt creates a database that replace renames. Both files are locked at that time, so no
// other process can open the database in between.
func (d *disk) nextBolt() (*nextLog, error) {
	path := filepath.Join(d.cfg.Dir, boltFile)
	db, err := openBolt(path + tempSuffix)
	if err != nil {
		return nil, err
	}
	return &nextLog{db, db, func() error {
		var err error
		if d.vote != nil {
			err = db.Set([]byte(keyRecord), d.vote)
		}
		if err == nil {
			err = os.Rename(path+tempSuffix, path)
		}
		if err != nil {
			return err
		}
		old := d.bolt
		d.bolt = db
		return errors.Join(syncDir(d.cfg.Dir), old.Close())
	}}, nil
}

// copyBytes is roughly how many bytes copyLog writes and syncs at a time.
const copyBytes = 1 << 20

// copyLog copies the entries after an index, with new checksums, and returns the index of the
// last one. It returns an error if an entry is damaged.
func (d *disk) copyLog(to, from raft.LogStore, after uint64) (last uint64, err error) {
	first, err := from.FirstIndex()
	if err != nil {
		return after, err
	}
	if last, err = from.LastIndex(); err != nil {
		return after, err
	}
	var logs []*raft.Log
	size := 0
	for i := max(first, after+1); i <= last; i++ {
		l := new(raft.Log)
		err := ReadLog(from, d.key, i, l)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue // boltdb's log has a gap after a snapshot install
		}
		if err != nil {
			return after, asDamage(d.cfg.Dir, err)
		}
		logs = append(logs, l)
		size += len(l.Data)
		if size < copyBytes && i < last {
			continue
		}
		if err := to.StoreLogs(withSums(d.key, logs)); err != nil {
			return after, err
		}
		logs = nil
		size = 0
	}
	return max(last, after), nil
}

// FirstIndex implements raft.LogStore.
func (d *disk) FirstIndex() (index uint64, err error) {
	err = d.useLog(func() error { index, err = d.log().FirstIndex(); return err })
	return index, err
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (index uint64, err error) {
	err = d.useLog(func() error { index, err = d.log().LastIndex(); return err })
	return index, err
}

// GetLog implements raft.LogStore.
func (d *disk) GetLog(index uint64, l *raft.Log) error {
	read := func() error { return d.log().GetLog(index, l) }
	err := d.useLog(read)
	if errors.Is(err, os.ErrClosed) {
		// raft-wal 0.4.2 can close a deleted segment under its reader. A second read sees the log without it.
		return d.useLog(read)
	}
	return err
}

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (d *disk) StoreLogs(logs []*raft.Log) error {
	return d.useLog(func() error {
		err := d.log().StoreLogs(logs)
		if err == nil && len(logs) > 0 {
			d.mark.afterAppend(logs[len(logs)-1].Index)
		}
		return err
	})
}

// DeleteRange implements raft.LogStore.
func (d *disk) DeleteRange(lo, hi uint64) error {
	return d.useLog(func() error {
		if err := d.mark.beforeDelete(lo, hi); err != nil {
			return err
		}
		defer d.deletes.Add(1) // a copy that began earlier contains too many entries
		return d.log().DeleteRange(lo, hi)
	})
}

// IsMonotonic implements raft.MonotonicLogStore.
func (d *disk) IsMonotonic() bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	m, ok := d.log().(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// Set implements raft.StableStore. Vote only sets keyRecord.
func (d *disk) Set(key, val []byte) error {
	return d.useBolt(func() error {
		d.vote = val
		return d.bolt.Set(key, val)
	})
}

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) (val []byte, err error) {
	err = d.useBolt(func() error { val, err = d.bolt.Get(key); return err })
	return val, err
}

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, val uint64) error {
	return d.useBolt(func() error { return d.bolt.SetUint64(key, val) })
}

// GetUint64 implements raft.StableStore.
func (d *disk) GetUint64(key []byte) (val uint64, err error) {
	err = d.useBolt(func() error { val, err = d.bolt.GetUint64(key); return err })
	return val, err
}

var (
	_ raft.LogStore          = (*disk)(nil)
	_ raft.MonotonicLogStore = (*disk)(nil)
	_ raft.StableStore       = (*disk)(nil)
)
