package ledger

import (
	"errors"
	"os"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble panics in many places if it can't write its log or manifest. Some of these panics happen
// on its own goroutines and while it holds locks. The process would end with a stack trace that
// doesn't name the cause. So the store detects a failed write before Pebble does, and ends the
// process in an orderly way.

// failure returns the function to call with errors from which the database can't recover. While the
// database is being opened, this function only records the error. The caller of Open gets it, and
// ends the process.
func (o Options) failure(s *Store, opening *atomic.Bool) func(error) {
	return func(err error) {
		err = s.fail(err)
		if o.Fatal != nil && !s.readOnly && !opening.Load() {
			o.Fatal(err)
		}
	}
}

// failStop is a file system that calls failed if a write fails. The write doesn't return before
// failed does, which normally ends the process.
type failStop struct {
	vfs.FS
	failed func(error)
	// opening is set while the database is being opened. The caller of Open then gets the error,
	// and the goroutine that made the write blocks.
	opening *atomic.Bool
}

func (f failStop) check(err error) error {
	if err == nil || errors.Is(err, os.ErrClosed) || errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	f.failed(err)
	if f.opening.Load() {
		select {}
	}
	return err
}

func (f failStop) file(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, f.check(err)
	}
	return failStopFile{file, f}, nil
}

// Unwrap implements vfs.FS.
func (f failStop) Unwrap() vfs.FS { return f.FS }

// Create implements vfs.FS.
func (f failStop) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return f.file(f.FS.Create(name, category))
}

// OpenReadWrite implements vfs.FS.
func (f failStop) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.file(f.FS.OpenReadWrite(name, category, opts...))
}

// OpenDir implements vfs.FS. Pebble opens directories to sync them.
func (f failStop) OpenDir(name string) (vfs.File, error) { return f.file(f.FS.OpenDir(name)) }

// Rename implements vfs.FS.
func (f failStop) Rename(from, to string) error { return f.check(f.FS.Rename(from, to)) }

// failStopFile is a file that reports failed writes to fs.
type failStopFile struct {
	vfs.File
	fs failStop
}

// Write implements vfs.File.
func (f failStopFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, f.fs.check(err)
}

// WriteAt implements vfs.File.
func (f failStopFile) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(p, at)
	return n, f.fs.check(err)
}

// Preallocate implements vfs.File.
func (f failStopFile) Preallocate(offset, length int64) error {
	return f.fs.check(f.File.Preallocate(offset, length))
}

// Sync implements vfs.File.
func (f failStopFile) Sync() error { return f.fs.check(f.File.Sync()) }

// SyncData implements vfs.File.
func (f failStopFile) SyncData() error { return f.fs.check(f.File.SyncData()) }

// SyncTo implements vfs.File.
func (f failStopFile) SyncTo(length int64) (bool, error) {
	full, err := f.File.SyncTo(length)
	return full, f.fs.check(err)
}
