// Package outfile writes results to paths that a user names, so that a failure or an interrupt never
// leaves half a file. A node's own files use package durable instead.
package outfile

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/exonode/exonode/internal/durable"
)

// UnfinishedPrefix starts the name of a file until it is complete.
const UnfinishedPrefix = ".exonode-"

// Write writes a result to a path that the user names. All commands use it, except for secrets,
// which never replace a file.
//
// The content is written to a temporary file first, so nothing appears at the path if it can't be
// completed. A regular file is then replaced in one step, and keeps its mode and owner; a new one
// gets perm, less the umask. Symbolic links are followed. A device or a named pipe isn't replaced,
// but receives the content.
func Write(ctx context.Context, path string, perm fs.FileMode, write func(*os.File) error) (err error) {
	old, err := existing(path)
	if err != nil {
		return err
	}
	target := followLinks(path)
	replaces := old == nil
	if old != nil && old.Mode().IsRegular() {
		perm &= old.Mode()
		found, err := os.Lstat(target) // /dev/stdout may lead to a file without a name
		replaces = err == nil && os.SameFile(found, old)
	}
	var f *os.File
	name := filepath.Join(filepath.Dir(target), UnfinishedPrefix+rand.Text())
	if replaces {
		f, err = createAs(path, name, perm)
	}
	if !replaces || err != nil && old != nil { // the file may be writable, but not its directory
		replaces = false
		name = filepath.Join(os.TempDir(), filepath.Base(name))
		f, err = createAs(path, name, 0o600)
	}
	if err != nil {
		return err
	}
	defer func() {
		_ = f.Close() // already synced, or useless
		if left := os.Remove(name); left != nil && !errors.Is(left, fs.ErrNotExist) {
			err = errors.Join(err, left)
		}
	}()
	if err := write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if replaces && (old == nil || keepAttributes(f, old) == nil) {
		err := os.Rename(name, target)
		if err == nil {
			return durable.SyncDirIfReadable(filepath.Dir(target))
		}
		if old == nil {
			return err
		}
	}
	// The file can't be replaced, for example because it is mounted or belongs to another user.
	// Overwrite it.
	return copyInto(ctx, f, path, old)
}

// WriteBytes is Write for content in memory.
func WriteBytes(ctx context.Context, path string, perm fs.FileMode, b []byte) error {
	return Write(ctx, path, perm, func(f *os.File) error {
		_, err := f.Write(b)
		return err
	})
}

// existing returns information about the file at a path, or nil if there is none. It returns an
// error if the file can't be written.
func existing(path string) (fs.FileInfo, error) {
	old, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case old.IsDir():
		return nil, &fs.PathError{Op: "write", Path: path, Err: syscall.EISDIR}
	case old.Mode().IsRegular():
		// Don't replace a read-only file, even if its directory is writable.
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return nil, err
		}
		return old, f.Close()
	}
	return old, nil // opening a pipe would wait for its reader
}

// followLinks returns the path that symbolic links lead to, whether or not a file exists there.
func followLinks(path string) string {
	for range 40 { // Linux has the same limit
		next, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(next) {
			dir, _ := filepath.Split(path)
			next = dir + next // not cleaned: a directory may be a link, too
		}
		path = next
	}
	return path
}

// copyInto copies a complete file into an existing one, which may be a device or a pipe.
func copyInto(ctx context.Context, from *os.File, path string, old fs.FileInfo) error {
	if _, err := from.Seek(0, io.SeekStart); err != nil {
		return err
	}
	to, err := openWaiting(ctx, path)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { to.Close() })() // a pipe whose reader has stopped would block
	_, err = io.Copy(to, from)
	if old.Mode().IsRegular() {
		if err == nil {
			err = to.Sync()
		}
		if err != nil {
			err = errors.Join(err, to.Truncate(0)) // an empty file is better than an incomplete one
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.Join(err, to.Close())
}

// openWaiting opens a file to overwrite it. A named pipe waits for its reader.
func openWaiting(ctx context.Context, path string) (*os.File, error) {
	var f *os.File
	opened := make(chan error, 1)
	go func() {
		var err error
		f, err = os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
		opened <- err
	}()
	select {
	case err := <-opened:
		return f, err
	case <-ctx.Done():
		return nil, fmt.Errorf("%s has no reader: %w", path, ctx.Err())
	}
}

// CheckWritable returns an error if a file can't be written. It doesn't change an existing file.
func CheckWritable(path string) error {
	old, err := existing(path)
	if old != nil || err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(followLinks(path)), UnfinishedPrefix)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// Create writes and syncs a new file. If one exists, the error wraps fs.ErrExist.
func Create(path string, content []byte, perm fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path)) // half a file is useless, and would block the next attempt
	}
	return nil
}
