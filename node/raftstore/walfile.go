package raftstore

import (
	"errors"
	"os"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/exonode/exonode/internal/host/pagecache"
)

// SegmentFiles returns the default for Config.Files, so that a wrapper can keep the usual writes and syncs.
func SegmentFiles() types.VFS { return walFS{walfs.New()} }

// walFS is raft-wal's file system, with cheaper writes; see walFile.
type walFS struct{ *walfs.FS }

// Create implements types.VFS.
func (fs walFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	return newWALFile(fs.FS.Create(dir, name, size))
}

// OpenWriter implements types.VFS.
func (fs walFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	return newWALFile(fs.FS.OpenWriter(dir, name))
}

// osFile is a file of raft-wal's own file system.
type osFile interface {
	types.WritableFile
	Fd() uintptr
	Name() string
	Stat() (os.FileInfo, error)
}

// walFile is a segment that raft-wal appends to. It differs from raft-wal's own files in two ways:
//
//   - It leaves the operating system's cache as it grows. Replication gets the newest entries from raft's cache.
//   - A small write usually changes no metadata that its sync would have to wait for. The segment's space is
//     reserved, but the file system must still record the first write to each block. So zeros go ahead.
type walFile struct {
	osFile
	trail  pagecache.Trail
	size   int64
	zeroed int64 // the end of the last zeros
	synced bool  // with its metadata
}

// zeroAhead is the number of zeros that follow a small write.
const zeroAhead = 64 << 10

var zeros [zeroAhead]byte

func newWALFile(file types.WritableFile, err error) (types.WritableFile, error) {
	f, ok := file.(osFile)
	if err != nil || !ok {
		return file, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &walFile{osFile: f, size: info.Size()}, nil
}

// WriteAt implements types.WritableFile. raft-wal has synced everything before the offset, and needs nothing after
// the write. A large write gets no zeros, since they would cost more than they save.
func (f *walFile) WriteAt(p []byte, offset int64) (int, error) {
	f.trail.Release(f, offset)
	if end := offset + int64(len(p)); len(p) < zeroAhead/16 && f.zeroed < end && end < f.size {
		f.zeroed = min(end+zeroAhead, f.size)
		if _, err := f.osFile.WriteAt(zeros[:f.zeroed-end], end); err != nil {
			return 0, err
		}
	}
	return f.osFile.WriteAt(p, offset)
}

// Sync implements types.WritableFile. The first sync of a new file also syncs its directory.
func (f *walFile) Sync() error {
	if f.synced {
		return syncData(f.osFile)
	}
	err := f.osFile.Sync()
	f.synced = err == nil
	return err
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
