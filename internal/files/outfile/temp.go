package outfile

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"
)

// UnfinishedPrefix starts the name of a file until it is complete.
const UnfinishedPrefix = ".exonode-"

// Reached is called after each step at which an interruption leaves something else on disk. Tests replace it,
// to kill the process there.
var Reached = func(step string) {}

var (
	// tempNames match what create makes. Their owner holds a lock on them, which ends with its process.
	tempNames = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\.?exonode-([a-z-]+-)?[A-Z2-7]{10}\.tmp$`) })
	// unlockedNames match the temporary files of earlier releases, which took no locks.
	unlockedNames = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\.exonode-[A-Z2-7]{26}$`) })
)

// errBusy means that another open file has the lock.
var errBusy = errors.New("another command is writing it")

// keptFile marks a temporary directory that stays.
const keptFile = "KEPT"

// hugeDirs holds directories with so many files that a process cleans them only once.
var hugeDirs sync.Map

// RemoveLeftovers removes the temporary files and directories that killed commands left in a directory. All functions
// that create one call it first. It ignores errors: the next command tries again.
func RemoveLeftovers(dir string) {
	if _, cleaned := hugeDirs.Load(dir); cleaned {
		return
	}
	entries, _ := os.ReadDir(dir)
	if len(entries) > 1000 {
		hugeDirs.Store(dir, true)
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if tempNames().MatchString(e.Name()) {
			removeAbandoned(path)
		} else if unlockedNames().MatchString(e.Name()) {
			if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > time.Hour {
				_ = os.Remove(path)
			}
		}
	}
}

func removeAbandoned(path string) {
	f, err := os.OpenFile(path, os.O_RDONLY|noFollow, 0)
	if err != nil {
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || lock(f, false) != nil || info.IsDir() && (!own(info) || exists(filepath.Join(path, keptFile))) {
		return
	}
	_ = removeOpen(f, path)
}

// removeOpen removes a file or a directory, and closes it. Its lock lasts until it is gone, except on Windows,
// which can't remove an open file.
func removeOpen(f *os.File, path string) error {
	err := os.RemoveAll(path)
	_ = f.Close() // its content is useless
	if err != nil {
		return os.RemoveAll(path)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func own(info fs.FileInfo) bool { return owner(info) == os.Geteuid() }

// stillAt reports whether an open file has a name.
func stillAt(f *os.File, path string) bool {
	is, errOpen := f.Stat()
	named, errName := os.Lstat(path)
	return errOpen == nil && errName == nil && os.SameFile(is, named)
}

// create removes a directory's leftovers, and has open create something there under a random name. It returns it locked,
// unless the file system has no locks. RemoveLeftovers then leaves it alone, too.
func create(dir, prefix string, open func(path string) (*os.File, error)) (f *os.File, path string, err error) {
	RemoveLeftovers(dir)
	for range 10 {
		path = filepath.Join(dir, prefix+rand.Text()[:10]+".tmp")
		if f, err = open(path); errors.Is(err, errBusy) {
			continue
		} else if err != nil {
			return nil, "", err
		}
		if !errors.Is(lock(f, true), errBusy) && stillAt(f, path) {
			Reached("created")
			return f, path, nil
		}
		_ = removeOpen(f, path) // another command removed it before it was locked
	}
	return nil, "", &fs.PathError{Op: "create", Path: path, Err: errBusy}
}

// createFile creates a temporary file in a directory. Its errors name the path shown.
func createFile(dir, shown string, perm fs.FileMode) (*os.File, string, error) {
	return create(dir, UnfinishedPrefix, func(path string) (*os.File, error) { return createAs(shown, path, perm) })
}

// ScratchFile is a file that disappears when it is closed, or when the process ends.
type ScratchFile struct {
	*os.File
	path string
}

// Scratch creates a ScratchFile in a directory, or in DiskDir if dir is "".
func Scratch(dir string) (*ScratchFile, error) {
	if dir == "" {
		dir = DiskDir()
	}
	f, path, err := createFile(dir, filepath.Join(dir, "(temporary file)"), 0o600)
	if err != nil {
		return nil, err
	}
	_ = os.Remove(path) // Close tries again
	return &ScratchFile{f, path}, nil
}

// Close frees the file.
func (s *ScratchFile) Close() error { return removeOpen(s.File, s.path) }

// TempDir is a temporary directory. If its process is killed, the next one that creates a temporary file or
// directory beside it removes it.
type TempDir struct {
	Path string
	lock *os.File
}

// NewTempDir creates a TempDir in a directory, or in the temporary directory if parent is "". purpose is part
// of the name: lower-case words with hyphens, or "".
func NewTempDir(parent, purpose string) (*TempDir, error) {
	if parent == "" {
		parent = os.TempDir()
	}
	if purpose != "" {
		purpose += "-"
	}
	return newTempDir(parent, "exonode-"+purpose)
}

func newTempDir(parent, prefix string) (*TempDir, error) {
	f, path, err := create(parent, prefix, func(path string) (*os.File, error) {
		if err := os.Mkdir(path, 0o700); err != nil {
			return nil, err
		}
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) { // removed already
			err = errBusy
		}
		return f, err
	})
	if err != nil {
		return nil, err
	}
	return &TempDir{path, f}, nil
}

// Remove removes the directory. It does nothing if d is nil.
func (d *TempDir) Remove() error {
	if d == nil {
		return nil
	}
	return removeOpen(d.lock, d.Path)
}

// Keep leaves the directory to the user, who must be told.
func (d *TempDir) Keep() error {
	return errors.Join(os.WriteFile(filepath.Join(d.Path, keptFile), nil, 0o600), d.lock.Close())
}
