package outfile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Group creates files that are useless until a later step has happened, such as credentials before their
// cluster file. After Begin, the caller looks whether an interrupted run got that far. If so, it calls
// Commit, and otherwise Undo.
type Group struct {
	journal *Journal
	made    []made // by this run and interrupted ones
}

// made is a line in a group's journal. It is written before the file or directory exists.
type made struct {
	// Path is a file whose content has the SHA-256 Sum. Without Sum, it is a directory.
	Path string `json:"path,omitempty"`
	Sum  []byte `json:"sum,omitempty"`
	// Tree names a file or directory beside the journal, with all that is in it.
	Tree string `json:"tree,omitempty"`
}

// Begin opens the group whose journal belongs to a path. The caller must close it.
func Begin(target string) (*Group, error) {
	j, err := OpenJournal(target)
	if err != nil {
		return nil, err
	}
	g := &Group{journal: j}
	for line := range bytes.Lines(j.Earlier) {
		var m made
		if json.Unmarshal(line, &m) == nil { // otherwise, it was cut off before anything was created
			g.made = append(g.made, m)
		}
	}
	return g, nil
}

func (g *Group) note(all ...made) error {
	var lines []byte
	for _, m := range all {
		line, _ := json.Marshal(m) // strings and bytes always encode
		lines = slices.Concat(lines, []byte("\n"), line)
	}
	g.made = append(g.made, all...)
	return g.journal.Note(string(lines))
}

// claim returns the absolute path of a file that must not exist.
func claim(path string) (string, error) {
	if exists(path) {
		return "", &fs.PathError{Op: "open", Path: path, Err: syscall.EEXIST}
	}
	return filepath.Abs(path)
}

func sum(content []byte) []byte {
	s := sha256.Sum256(content)
	return s[:]
}

// Create is like the function Create, for a file of the group.
func (g *Group) Create(path string, content []byte, perm fs.FileMode) error {
	full, err := claim(path)
	if err != nil {
		return err
	}
	if err := g.note(made{Path: full, Sum: sum(content)}); err != nil {
		return err
	}
	return Create(path, content, perm)
}

// CreateDir creates a directory of files that only their owner can read. It appears when it is complete. If
// the path exists, the error wraps fs.ErrExist.
func (g *Group) CreateDir(path string, files map[string][]byte) error {
	full, err := claim(path)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(files))
	all := []made{{Path: full}}
	for _, name := range names {
		all = append(all, made{Path: filepath.Join(full, name), Sum: sum(files[name])})
	}
	if err := g.note(all...); err != nil {
		return err
	}
	return writeNewDir(path, func(dir string) error {
		for _, name := range names {
			if exists(filepath.Join(dir, name)) { // some file systems ignore case
				return fmt.Errorf("%s: two files would have the name %s", path, name)
			}
			if err := atomicfile.WriteFile(filepath.Join(dir, name), files[name]); err != nil {
				return err
			}
		}
		return atomicfile.SyncDirIfReadable(dir)
	})
}

// Undo removes what this run and interrupted ones have created, except the files in keep. A file that has
// changed since then stays, and so does its directory.
func (g *Group) Undo(keep ...string) (err error) {
	for _, m := range slices.Backward(g.made) {
		switch {
		case m.Tree != "":
			err = errors.Join(err, os.RemoveAll(filepath.Join(filepath.Dir(g.journal.path), filepath.Base(m.Tree))))
		case m.Sum == nil:
			_ = syscall.Rmdir(m.Path) // only if it is empty
			RemoveLeftovers(filepath.Dir(m.Path))
		case !slices.ContainsFunc(keep, func(k string) bool { return SameFile(k, m.Path) }):
			if b, unread := os.ReadFile(m.Path); unread == nil && bytes.Equal(sum(b), m.Sum) {
				err = errors.Join(err, os.Remove(m.Path))
			}
		}
	}
	if err != nil || len(g.made) == 0 {
		return err
	}
	g.made = nil
	return os.Truncate(g.journal.path, 0)
}

// SameFile reports whether two paths lead to the same existing file.
func SameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// Commit keeps the group's files for good. It may be called twice.
func (g *Group) Commit() error {
	g.made = nil
	return g.journal.Remove()
}

// Close leaves files that are neither committed nor undone to the next run.
func (g *Group) Close() { g.journal.Close() }

// ErrNotEmpty means that a directory for a result has other files. Choose another one.
var ErrNotEmpty = errors.New("is not empty")

// WriteDir writes a result of several files to a directory, which must be missing or empty. fill writes them to a
// temporary directory, so nothing appears at the path if it fails.
func WriteDir(ctx context.Context, path string, fill func(dir string) error) (err error) {
	whole := func(dir string) error {
		if err := fill(dir); err != nil {
			return err
		}
		return ctx.Err()
	}
	if !exists(path) {
		return writeNewDir(path, whole)
	}
	// The directory may be a mount point, or somebody's working directory, so it can't be replaced.
	g, err := Begin(filepath.Join(path, "directory"))
	if err != nil {
		return err
	}
	defer g.Close()
	if err := g.Undo(); err != nil {
		return err
	}
	old, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range old {
		if e.Name() != filepath.Base(g.journal.path) {
			return fmt.Errorf("%s %w: it has %s", path, ErrNotEmpty, e.Name())
		}
	}
	if err := g.fillIn(path, whole); err != nil {
		return join(err, g.Undo())
	}
	return g.Commit()
}

// fillIn fills a temporary directory within the journal's, and moves its entries up.
func (g *Group) fillIn(path string, fill func(dir string) error) (err error) {
	temp, err := newTempDir(path, UnfinishedPrefix)
	if err != nil {
		return err
	}
	defer func() { err = join(err, temp.Remove()) }()
	if err := fill(temp.Path); err != nil {
		return err
	}
	entries, err := os.ReadDir(temp.Path)
	if err != nil {
		return err
	}
	var all []made
	for _, e := range entries {
		all = append(all, made{Tree: e.Name()})
	}
	if err := g.note(all...); err != nil {
		return err
	}
	for i, e := range entries {
		if err := os.Rename(filepath.Join(temp.Path, e.Name()), filepath.Join(path, e.Name())); err != nil {
			return err
		}
		if i == 0 {
			Reached("moving")
		}
	}
	return nil
}

// writeNewDir fills a temporary directory, and renames it.
func writeNewDir(path string, fill func(dir string) error) (err error) {
	path = filepath.Clean(path)
	temp, err := newTempDir(filepath.Dir(path), UnfinishedPrefix)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: "mkdir", Path: path, Err: failed.Err}
	} else if err != nil {
		return err
	}
	defer func() { err = join(err, temp.Remove()) }()
	if err := fill(temp.Path); err != nil {
		return err
	}
	Reached("written")
	if runtime.GOOS == "windows" { // it can't rename an open directory
		_ = temp.lock.Close()
	}
	if err := os.Rename(temp.Path, path); err != nil {
		return err
	}
	Reached("renamed")
	return atomicfile.SyncDirIfReadable(filepath.Dir(path))
}
