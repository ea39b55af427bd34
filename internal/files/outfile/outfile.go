// Package outfile writes the results of commands, and creates all their temporary files. A failure, an
// interrupt or a kill never leaves half a result, and the next run removes whatever else is left:
//
//   - A result is written under a temporary name, and then renamed (Write, Create, WriteDir).
//   - A temporary file or directory is locked while its process lives. RemoveLeftovers removes the others.
//   - A command with several steps notes them in a Journal, from which it finishes or undoes them (Group).
//
// A node's own files use package atomicfile instead.
package outfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Write writes a result to a path that the user names. All commands use it, except for secrets,
// which never replace a file.
//
// The content is written to a temporary file first, so nothing appears at the path if it can't be
// completed. A regular file is then replaced in one step, and keeps its mode and owner; a new one
// gets perm, less the umask. But if perm excludes other users, they can't read the result, even if they
// could read the old file. Symbolic links are followed. A device or a named pipe isn't replaced, but
// receives the content.
func Write(ctx context.Context, path string, perm fs.FileMode, write func(*os.File) error) (err error) {
	old, err := existing(path)
	if err != nil {
		return err
	}
	target := followLinks(path)
	replaces := old == nil
	var kept fs.FileMode
	if old != nil && old.Mode().IsRegular() {
		kept = keptMode(old.Mode().Perm(), perm)
		perm &= kept
		found, err := os.Lstat(target) // /dev/stdout may lead to a file without a name
		replaces = err == nil && os.SameFile(found, old)
	}
	var f *os.File
	var name string
	if replaces {
		f, name, err = createFile(filepath.Dir(target), path, perm)
	}
	if !replaces || err != nil && old != nil { // the file may be writable, but not its directory
		replaces = false
		f, name, err = createFile(DiskDir(), path, 0o600)
	}
	if err != nil {
		return err
	}
	defer func() { err = join(err, removeOpen(f, name)) }()
	if err := write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	Reached("written")
	if err := ctx.Err(); err != nil {
		return err
	}
	if replaces && (old == nil || keepAttributes(f, old, kept) == nil) {
		err := os.Rename(name, target)
		if err == nil {
			Reached("renamed")
			return atomicfile.SyncDirIfReadable(filepath.Dir(target))
		}
		if old == nil {
			return err
		}
	}
	// The file can't be replaced, for example because it is mounted or belongs to another user.
	// Overwrite it.
	if old.Mode().IsRegular() && kept != old.Mode().Perm() {
		_ = os.Chmod(path, kept) // it fails for another user's file, whose readers that user has chosen
	}
	return copyInto(ctx, f, path, old)
}

// keptMode returns the mode for a result that replaces a file. Most files are readable by all only because of the
// umask, so a private result doesn't keep that. Any narrower mode is someone's choice, such as for a group.
func keptMode(old, perm fs.FileMode) fs.FileMode {
	const othersRead = 0o004
	if old&othersRead != 0 && perm&othersRead == 0 {
		return old & perm
	}
	return old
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
	f, name, err := createFile(filepath.Dir(followLinks(path)), path, 0o600)
	if err != nil {
		return err
	}
	return removeOpen(f, name)
}

// Create writes and syncs a new file, which appears when it is complete. If one exists, the error wraps
// fs.ErrExist.
func Create(path string, content []byte, perm fs.FileMode) (err error) {
	dir := filepath.Dir(path)
	if _, err := claim(path); err != nil {
		RemoveLeftovers(dir)
		return err
	}
	f, name, err := createFile(dir, path, perm)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: "open", Path: path, Err: failed.Err}
	} else if err != nil {
		return err
	}
	defer func() { err = join(err, removeOpen(f, name)) }()
	if _, err := f.Write(content); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	Reached("written")
	if renameNew(name, path) != nil && os.Link(name, path) != nil {
		// The file exists, or its file system can do neither.
		if _, err := claim(path); err != nil {
			return err
		}
		if err := os.Rename(name, path); err != nil {
			return err
		}
	}
	Reached("renamed")
	return atomicfile.SyncDirIfReadable(dir)
}

// join is errors.Join, but leaves a single error as it is.
func join(err, cleanup error) error {
	if cleanup == nil {
		return err
	}
	return errors.Join(err, cleanup)
}
