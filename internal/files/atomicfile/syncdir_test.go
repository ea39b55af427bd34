//level:full

package atomicfile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"runtime"
	"testing"
)

func TestSyncDir(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't sync a directory")
	}
	dir := t.TempDir()
	missing := filepath.Join(dir, "missing")
	if err := errors.Join(SyncDir(dir), SyncDirIfReadable(dir), SyncDirIfReadable(missing)); err != nil {
		t.Error(err)
	}
	if err := SyncDir(missing); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("syncing a missing directory: %v", err)
	}
}

var errSync, errClose = errors.New("sync"), errors.New("close")

type failingDir struct{}

func (failingDir) Sync() error  { return errSync }
func (failingDir) Close() error { return errClose }

func TestSyncDirWithReportsBothErrors(t *testing.T) {
	err := SyncDirWith(func(string) (failingDir, error) { return failingDir{}, nil }, "dir")
	if !errors.Is(err, errSync) || !errors.Is(err, errClose) {
		t.Errorf("got %v, want the errors of Sync and Close", err)
	}
}
