// Package atomicfile replaces and removes small files so that the change survives a crash. The node's
// packages use it for keys, promises and other state outside the ledger and raft's log. It also
// syncs directories, on any file system, and locks them for one owner at a time.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// FS is a file system with explicit syncs. Simulations implement it to lose unsynced writes.
type FS interface {
	// ReadFile returns an error that wraps fs.ErrNotExist if the file doesn't exist.
	ReadFile(name string) ([]byte, error)
	// WriteFile creates or replaces a file and syncs its content.
	WriteFile(name string, data []byte) error
	// Rename replaces newName atomically.
	Rename(oldName, newName string) error
	// Remove removes a file. If there is none, the error wraps fs.ErrNotExist.
	Remove(name string) error
	// SyncDir makes renames and removals in a directory durable.
	SyncDir(dir string) error
}

// OrOS returns fsys, or the operating system's file system if fsys is nil.
func OrOS(fsys FS) FS {
	if fsys == nil {
		return OS{}
	}
	return fsys
}

// ErrUnwritten: the file could not be written, for example on a full disk. The caller can retry.
var ErrUnwritten = errors.New("could not be written and is unchanged")

// ErrLocked means that another owner, in this process or another, holds a lock.
var ErrLocked = errors.New("somebody else uses it")

// Replace writes a new file beside the old one, and renames it. The sync of the directory is the
// commit point. If the error wraps ErrUnwritten, nothing was replaced.
func Replace(fsys FS, path string, b []byte) error {
	next := path + ".new"
	// Don't reuse a file that an earlier attempt left behind: its sync may have failed.
	err := fsys.Remove(next)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = fsys.WriteFile(next, b)
	}
	if err != nil {
		return fmt.Errorf("%s %w: %w", path, ErrUnwritten, err)
	}
	if err := fsys.Rename(next, path); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}

// Remove removes a file, and reports whether it existed. The sync of the directory is the commit
// point.
func Remove(fsys FS, path string) (existed bool, err error) {
	err = fsys.Remove(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return err == nil, fsys.SyncDir(filepath.Dir(path)) // an earlier removal may not be synced yet
}

// OS is the operating system's file system.
type OS struct{}

func (OS) ReadFile(name string) ([]byte, error)     { return os.ReadFile(name) }
func (OS) Rename(oldName, newName string) error     { return os.Rename(oldName, newName) }
func (OS) Remove(name string) error                 { return os.Remove(name) }
func (OS) WriteFile(name string, data []byte) error { return WriteFile(name, data) }
func (OS) SyncDir(dir string) error                 { return SyncDir(dir) }

// WriteFile creates or replaces a file that only its owner can read, and syncs its content.
func WriteFile(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
