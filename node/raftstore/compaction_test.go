package raftstore_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/exonode/exonode/node/raftstore"
)

// interruptedFiles calls beforeRead once, before the next read of a new segment.
type interruptedFiles struct {
	types.VFS
	beforeRead func()
}

func (fs *interruptedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := fs.VFS.Create(dir, name, size)
	return interruptedFile{file, fs}, err
}

type interruptedFile struct {
	types.WritableFile
	fs *interruptedFiles
}

func (f interruptedFile) ReadAt(p []byte, offset int64) (int, error) {
	if interrupt := f.fs.beforeRead; interrupt != nil {
		f.fs.beforeRead = nil
		interrupt()
	}
	return f.WritableFile.ReadAt(p, offset)
}

func TestCompactionDuringReadIsNoDamage(t *testing.T) {
	files := &interruptedFiles{VFS: raftstore.SegmentFiles()}
	s, err := raftstore.Open(raftstore.Config{
		Dir: t.TempDir(), Files: files, SegmentBytes: 256 << 10, CachedEntries: 1, WriteTimeout: time.Minute,
		Fatal: func(err error) { t.Errorf("the node stops: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Log.StoreLogs(entries(1, 10, 1)); err != nil {
		t.Fatal(err)
	}
	files.beforeRead = func() {
		// raft-wal keeps a segment open only for the readers of its newest state. The first call replaces that.
		if err := errors.Join(s.Log.DeleteRange(1, 2), s.Log.DeleteRange(3, 10)); err != nil {
			t.Error(err)
		}
	}
	if err := s.Log.GetLog(5, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("got %v, want ErrLogNotFound", err)
	}
}
