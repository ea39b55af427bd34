package node_test

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// diskMeter counts the writes and syncs of raft's log, the ledger and the record of signed checkpoints. It doesn't see
// other files, such as raft's mark, or the zeros that raftstore writes ahead of the log.
type diskMeter struct{ bytes, syncs atomic.Int64 }

// attach gives a node the real file systems, with the meter above them.
func (m *diskMeter) attach(c *node.Config) {
	c.Platform.Segments = meteredLog{raftstore.SegmentFiles(), m}
	c.Platform.Signing = meteredSigning{atomicfile.OS{}, m}
	c.Platform.Ledger = func(o *ledger.Options) {
		o.FS = meteredLedger{vfs.Default, m}
		o.Fatal = c.Fatal
	}
}

func (m *diskMeter) wrote(n int, err error) (int, error) {
	m.bytes.Add(int64(n))
	return n, err
}

func (m *diskMeter) synced(err error) error {
	m.syncs.Add(1)
	return err
}

type meteredLog struct {
	types.VFS
	*diskMeter
}

func (l meteredLog) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := l.VFS.Create(dir, name, size)
	return meteredSegment{f, l.diskMeter}, err
}

func (l meteredLog) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := l.VFS.OpenWriter(dir, name)
	return meteredSegment{f, l.diskMeter}, err
}

type meteredSegment struct {
	types.WritableFile
	*diskMeter
}

func (s meteredSegment) WriteAt(p []byte, at int64) (int, error) {
	return s.wrote(s.WritableFile.WriteAt(p, at))
}

func (s meteredSegment) Sync() error { return s.synced(s.WritableFile.Sync()) }

type meteredLedger struct {
	vfs.FS
	*diskMeter
}

func (l meteredLedger) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return meteredFile{f, l.diskMeter}, nil
}

func (l meteredLedger) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return l.wrap(l.FS.Create(name, c))
}

func (l meteredLedger) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return l.wrap(l.FS.OpenReadWrite(name, c, opts...))
}

func (l meteredLedger) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return l.wrap(l.FS.ReuseForWrite(from, to, c))
}

func (l meteredLedger) OpenDir(name string) (vfs.File, error) { return l.wrap(l.FS.OpenDir(name)) }

type meteredFile struct {
	vfs.File
	*diskMeter
}

func (f meteredFile) Write(p []byte) (int, error)             { return f.wrote(f.File.Write(p)) }
func (f meteredFile) WriteAt(p []byte, at int64) (int, error) { return f.wrote(f.File.WriteAt(p, at)) }
func (f meteredFile) Sync() error                             { return f.synced(f.File.Sync()) }
func (f meteredFile) SyncData() error                         { return f.synced(f.File.SyncData()) }

type meteredSigning struct {
	atomicfile.FS
	*diskMeter
}

func (s meteredSigning) WriteFile(name string, data []byte) error {
	s.bytes.Add(int64(len(data)))
	return s.synced(s.FS.WriteFile(name, data))
}

func (s meteredSigning) SyncDir(dir string) error { return s.synced(s.FS.SyncDir(dir)) }
