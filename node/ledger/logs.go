package ledger

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// logFS is the file system as Pebble sees it. It changes how Pebble writes its logs.
//
// Rows must never reach the disk before the entries that they describe, and the operating system
// may persist any write at once. So each write to a log first syncs the segments. Pebble writes its
// log in the background, in blocks of 32 KiB, and finishes a log before it flushes its rows to
// tables.
//
// Each log also begins as an empty file. Pebble would otherwise overwrite an old log, and reserve
// space for a whole memtable. Both only help databases that sync their log at every commit.
type logFS struct {
	vfs.FS
	syncEntries func() error
}

// Unwrap implements vfs.FS.
func (f logFS) Unwrap() vfs.FS { return f.FS }

// Create implements vfs.FS.
func (f logFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	switch {
	case err != nil:
		return nil, err
	case strings.HasSuffix(name, ".log"):
		return logFile{file, f.syncEntries}, nil
	case strings.HasPrefix(f.PathBase(name), "MANIFEST"):
		// Pebble syncs the directory only after it has also created the marker that names this file. A
		// power failure could keep the marker alone, and the database would no longer open.
		if err := atomicfile.SyncDirWith(f.FS.OpenDir, f.PathDir(name)); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return file, nil
}

// ReuseForWrite implements vfs.FS, whose contract allows a new file.
func (f logFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.Remove(old); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return f.Create(name, category)
}

type logFile struct {
	vfs.File
	syncEntries func() error
}

// Write implements vfs.File.
func (f logFile) Write(p []byte) (int, error) {
	if err := f.syncEntries(); err != nil {
		return 0, err
	}
	return f.File.Write(p)
}

// Preallocate implements vfs.File, for which it is only advice.
func (logFile) Preallocate(_, _ int64) error { return nil }
