package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// SyncDir makes the creations, renames and removals in a directory durable. It does nothing on
// Windows, which can't sync a directory.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	return SyncDirWith(os.Open, dir)
}

// SyncDirIfReadable is like SyncDir, but succeeds if it can't open the directory. A user may have
// the right to write to a directory without the right to read it.
func SyncDirIfReadable(dir string) error {
	err := SyncDir(dir)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "open" {
		return nil
	}
	return err
}

// MakeDir creates a directory and its missing parents. It syncs the parent of each, so that a
// power failure doesn't lose them.
func MakeDir(path string, sync func(dir string) error) error {
	parent := filepath.Dir(filepath.Clean(path))
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
		if err := MakeDir(parent, sync); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return sync(parent)
}

// Dir is an open directory.
type Dir interface {
	Sync() error
	Close() error
}

// SyncDirWith syncs a directory of another file system. For Pebble's vfs.FS, pass its OpenDir.
func SyncDirWith[D Dir](open func(dir string) (D, error), dir string) error {
	d, err := open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
