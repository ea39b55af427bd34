package outfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Journal is a hidden file in which a command notes what its next run needs to finish or undo an interrupted
// one. Only its owner can read it, and only one command can have it open.
type Journal struct {
	// Earlier is what interrupted runs have noted.
	Earlier []byte

	f    *os.File // nil once it is closed
	path string
}

// OpenJournal opens or creates the journal that belongs to a path. It lies in the same directory.
func OpenJournal(target string) (*Journal, error) {
	dir, name := filepath.Split(filepath.Clean(target))
	j := &Journal{path: filepath.Join(dir, UnfinishedPrefix+"unfinished-"+name)}
	RemoveLeftovers(filepath.Dir(j.path))
	err := j.open()
	if err != nil {
		if j.f != nil {
			_ = j.f.Close()
		}
		if failed, ok := errors.AsType[*fs.PathError](err); ok {
			err = failed.Err
		}
		return nil, &fs.PathError{Op: "open", Path: target, Err: err}
	}
	Reached("journal")
	return j, nil
}

func (j *Journal) open() (err error) {
	if j.f, err = os.OpenFile(j.path, os.O_RDWR|os.O_CREATE|os.O_APPEND|noFollow, 0o600); err != nil {
		return err
	}
	if errors.Is(lock(j.f, true), errBusy) || !stillAt(j.f, j.path) {
		return errBusy
	}
	info, err := j.f.Stat()
	if err != nil {
		return err
	}
	// A file system may give all files one owner, so compare with a new file.
	if !info.Mode().IsRegular() || !own(info) && !ownedAsNew(info, filepath.Dir(j.path)) {
		return errors.New(j.path + " is another user's, or is not a file")
	}
	j.Earlier, err = io.ReadAll(j.f)
	return err
}

// ownedAsNew reports whether a file has the owner that this process's new files get in a directory.
func ownedAsNew(info fs.FileInfo, dir string) bool {
	f, path, err := createFile(dir, dir, 0o600)
	if err != nil {
		return false
	}
	made, err := f.Stat()
	_ = removeOpen(f, path) // or else the next RemoveLeftovers does
	return err == nil && owner(made) == owner(info)
}

// Note durably adds a line.
func (j *Journal) Note(line string) error {
	if _, err := j.f.WriteString(line + "\n"); err != nil {
		return err
	}
	err := errors.Join(j.f.Sync(), atomicfile.SyncDirIfReadable(filepath.Dir(j.path)))
	Reached("noted")
	return err
}

// Close leaves the journal to the next run, unless it is empty. It may be called after Remove.
func (j *Journal) Close() {
	if j.f == nil {
		return
	}
	if info, err := j.f.Stat(); err == nil && info.Size() == 0 {
		_ = j.Remove() // an empty journal does no harm
		return
	}
	_ = j.f.Close() // it is synced
	j.f = nil
}

// Remove ends the journal. It may be called twice.
func (j *Journal) Remove() error {
	if j.f == nil {
		return nil
	}
	Reached("ending")
	err := removeOpen(j.f, j.path)
	j.f = nil
	return errors.Join(err, atomicfile.SyncDirIfReadable(filepath.Dir(j.path)))
}
