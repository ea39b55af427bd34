// Package corrupt damages files as a failing disk does. The chaos lab and tests call it. It knows no
// file's format, and a node never calls it.
package corrupt

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Kind is a way to damage a file.
type Kind string

// The kinds of damage.
const (
	// Flip inverts one bit.
	Flip Kind = "flip"
	// Zero overwrites one page of 4 KiB with zeros. The file keeps its size.
	Zero Kind = "zero"
	// Cut drops the end of the file.
	Cut Kind = "cut"
	// Remove deletes the file.
	Remove Kind = "remove"
)

// Kinds lists all kinds of damage.
var Kinds = []Kind{Flip, Zero, Cut, Remove}

// ErrNothing means that a file is empty or has only zeros, so that it can only be removed. The file is
// unchanged: choose another file or kind.
var ErrNothing = errors.New("the file has no bytes in use")

const pageSize = 4096

// File damages a file, and says how, such as "flipped bit 3 of byte 120". It only hits bytes in use, since
// logs are preallocated with zeros. The same content and random numbers give the same damage.
//
// The damage is synced. It keeps the inode, so a process that has the file open sees it. The exception is
// Cut on a file system in memory, which can't truncate.
func File(fs vfs.FS, path string, kind Kind, r *rand.Rand) (what string, err error) {
	if !slices.Contains(Kinds, kind) {
		return "", fmt.Errorf("unknown kind of damage %q: want one of %v", kind, Kinds)
	}
	// OpenReadWrite would create a missing file.
	if info, err := fs.Stat(path); err != nil {
		return "", err
	} else if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", path)
	}
	if kind == Remove {
		if err := fs.Remove(path); err != nil {
			return "", err
		}
		return "removed the file", atomicfile.SyncDirWith(fs.OpenDir, fs.PathDir(path))
	}
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	start, page, err := choosePage(f, r)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	i := r.IntN(len(page))
	at := start + int64(i)
	switch kind {
	case Flip:
		bit := r.IntN(8)
		what = fmt.Sprintf("flipped bit %d of byte %d", bit, at)
		_, err = f.WriteAt([]byte{page[i] ^ 1<<bit}, at)
	case Zero:
		what = fmt.Sprintf("zeroed %d bytes from byte %d", len(page), start)
		_, err = f.WriteAt(make([]byte, len(page)), start)
	case Cut:
		what = fmt.Sprintf("cut the file to %d bytes", at)
		err = truncate(fs, path, f, at)
	}
	return what, errors.Join(err, f.Sync())
}

// choosePage returns the offset and content of a random page that isn't all zeros. The content ends with
// the last byte that isn't zero.
func choosePage(f io.ReaderAt, r *rand.Rand) (start int64, chosen []byte, err error) {
	chunk := make([]byte, 64*pageSize)
	zeros := make([]byte, pageSize)
	for offset, seen := int64(0), 0; err == nil; {
		var n int
		if n, err = f.ReadAt(chunk, offset); err != nil && !errors.Is(err, io.EOF) {
			return 0, nil, err
		}
		for page := range slices.Chunk(chunk[:n], pageSize) {
			if !bytes.Equal(page, zeros[:len(page)]) {
				seen++
				if r.IntN(seen) == 0 {
					start = offset
					chosen = bytes.Clone(bytes.TrimRight(page, "\x00"))
				}
			}
			offset += int64(len(page))
		}
	}
	if chosen == nil {
		return 0, nil, ErrNothing
	}
	return start, chosen, nil
}

// truncate cuts the open file f. If f can't do that, it replaces the file with its first bytes.
func truncate(fs vfs.FS, path string, f vfs.File, size int64) error {
	if t, ok := f.(interface{ Truncate(int64) error }); ok {
		return t.Truncate(size)
	}
	short, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.Copy(short, io.NewSectionReader(f, 0, size))
	return errors.Join(err, short.Sync(), short.Close(), atomicfile.SyncDirWith(fs.OpenDir, fs.PathDir(path)))
}

// Files returns the sorted names of all regular files below dir. They are relative to dir, with forward
// slashes. It skips files that a running process deletes meanwhile.
func Files(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, name := range names {
		var below []string
		info, err := fs.Stat(fs.PathJoin(dir, name))
		if err == nil && info.IsDir() {
			below, err = Files(fs, fs.PathJoin(dir, name))
		} else if err == nil && info.Mode().IsRegular() {
			files = append(files, name)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		for _, file := range below {
			files = append(files, path.Join(name, file))
		}
	}
	slices.Sort(files)
	return files, nil
}
