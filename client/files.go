package client

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// replaceFile replaces a file atomically. After a crash, it has the old content or the new one.
func replaceFile(path string, b []byte) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // fails after the rename
	if err := writeAndClose(f, b); err != nil {
		return err
	}
	// The commit point, once the directory is synced.
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// writeAndClose writes to a file, syncs it and closes it.
func writeAndClose(f *os.File, b []byte) error {
	_, err := f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
