package raftstore

import (
	"os"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/exonode/exonode/internal/pagecache"
)

// uncachedFS is raft-wal's file system, except that new segments leave the operating system's cache as
// they grow. Replication gets the newest entries from raft's own cache.
type uncachedFS struct{ *walfs.FS }

// Create implements types.VFS.
func (fs uncachedFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := fs.FS.Create(dir, name, size)
	if f, ok := file.(*walfs.File); ok {
		return &uncachedFile{File: f}, nil
	}
	return file, err
}

type uncachedFile struct {
	*walfs.File
	trail pagecache.Trail
}

// WriteAt implements types.WritableFile. raft-wal has synced everything before the offset.
func (f *uncachedFile) WriteAt(p []byte, offset int64) (int, error) {
	f.trail.Release(f, offset)
	return f.File.WriteAt(p, offset)
}

// openUncached opens a file for reading, and drops it from the operating system's cache. Reads
// then show what is on the disk.
func openUncached(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err == nil {
		new(pagecache.Trail).End(f)
	}
	return f, err
}
