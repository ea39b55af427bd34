package tiledir

import (
	"io"
	"os"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Files is a file system. It is safe for concurrent use. If a file doesn't exist, errors wrap
// fs.ErrNotExist.
type Files interface {
	ReadFile(path string) ([]byte, error)
	// List returns the names in a directory, in any order.
	List(dir string) ([]string, error)
	// Create opens a new file for writing. It truncates an existing file.
	Create(path string) (File, error)
	// Rename replaces a file atomically. The change is durable after Sync of the directory.
	Rename(from, to string) error
	// MkdirAll creates a directory and its missing parents.
	MkdirAll(path string) error
	// Sync makes the names in a directory durable.
	Sync(dir string) error
	// RemoveAll removes a path and everything below it. It succeeds if the path doesn't exist.
	RemoveAll(path string) error
}

// File is a file that is being written.
type File interface {
	io.WriteCloser
	// Sync makes the file's content durable.
	Sync() error
}

// osFiles is the operating system's file system. It creates files that everybody can read, as a web
// server must.
type osFiles struct{}

var _ Files = osFiles{}

func (osFiles) ReadFile(path string) ([]byte, error) { return os.ReadFile(path) }
func (osFiles) Rename(from, to string) error         { return os.Rename(from, to) }
func (osFiles) MkdirAll(path string) error           { return os.MkdirAll(path, 0o755) }
func (osFiles) RemoveAll(path string) error          { return os.RemoveAll(path) }

func (osFiles) List(dir string) ([]string, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

func (osFiles) Create(path string) (File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
}

func (osFiles) Sync(dir string) error { return atomicfile.SyncDir(dir) }
