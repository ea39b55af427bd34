package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/raftstore"
)

// This file reads and opens the directory of a node that doesn't run.

// Genesis returns the genesis hash of the cluster that a data directory belongs to. It checks the FORMAT file as a
// starting node does, and changes nothing.
func Genesis(path string) (string, error) {
	format, err := os.ReadFile(filepath.Join(path, formatFile))
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(path, "n1", formatFile)); err == nil { // made by `exonode dev`
			return "", fmt.Errorf("%w: it has a directory for each node of a cluster, such as %s", ErrForeignData, filepath.Join(path, "n1"))
		}
		return "", fmt.Errorf("%w: %s contains no FORMAT file", ErrForeignData, path)
	}
	if err != nil {
		return "", AccessError(path, err)
	}
	_, genesis, _ := strings.Cut(string(format), "\n")
	genesis, _, _ = strings.Cut(genesis, "\n")
	return genesis, checkFormat(path, string(format), genesis)
}

// Peek returns a directory without locking or changing it. It returns nil if the directory is missing or new.
func Peek(path, genesis string) (*Dir, error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	d := newDataDir(path)
	if fresh, err := d.inspect(genesis); fresh || err != nil {
		return nil, err
	}
	_ = d.loadSums() // a start deals with damage
	return d, nil
}

// CheckFresh implements node.CheckFresh. It changes nothing.
func CheckFresh(path, genesis string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return tryCreate(path)
	}
	d, err := Peek(path, genesis)
	if d == nil {
		return err
	}
	if _, err := os.Stat(d.Path(lockFile)); err == nil { // Lock would create a missing file
		unlock, err := atomicfile.Lock(d.Path(lockFile))
		if errors.Is(err, atomicfile.ErrLocked) {
			return fmt.Errorf("%w: %s: a node is running on it", ErrDataInUse, path)
		}
		if err == nil {
			defer unlock()
		}
	}
	ahead, err := ReadLogAhead(path, 0)
	if err != nil {
		return err
	}
	manifests, err := filepath.Glob(filepath.Join(d.Path(RaftDir), "manifests", "*"))
	if err != nil {
		return err
	}
	if ahead.Last > 0 || len(manifests) > 0 {
		return HasStateError(fmt.Sprintf("%s belongs to a node that is or was in the cluster: start that node as it is", path))
	}
	return nil
}

// tryCreate checks that a missing directory can be created. It removes the directory again,
// with any parents that it created.
func tryCreate(path string) error {
	var made []string
	for dir := filepath.Clean(path); ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		made = append(made, dir)
	}
	err := os.MkdirAll(path, 0o700)
	for _, dir := range made {
		if rerr := os.Remove(dir); rerr != nil && err == nil {
			err = rerr
		}
	}
	if err != nil {
		return AccessError(path, err)
	}
	return nil
}

// CheckUnlocked returns an error if a process has locked the directory. It doesn't create the lock's file.
func (d *Dir) CheckUnlocked() error {
	if _, err := os.Stat(d.Path(lockFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	unlock, err := atomicfile.Lock(d.Path(lockFile))
	switch {
	case errors.Is(err, atomicfile.ErrLocked):
		return fmt.Errorf("%w: %s: stop the other node, or use another directory", ErrDataInUse, d.DataDir)
	case err != nil:
		return AccessError(d.DataDir, err)
	}
	return unlock()
}

// RaftBackend returns the backend of raft's stores, or "" if they were never opened.
func (d *Dir) RaftBackend() (raftstore.Backend, error) {
	backend, err := os.ReadFile(d.Path(backendFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", AccessError(d.Path(RaftDir), err)
	}
	return raftstore.Backend(backend), nil
}

// OpenStopped opens and locks the data directory of a stopped node, whichever cluster it belongs to.
func OpenStopped(path string) (*Dir, error) {
	genesis, err := Genesis(path)
	if err != nil {
		return nil, err
	}
	return openDataDir(path, genesis)
}

// openRaft opens the raft stores of a stopped node. It returns nil if they were never created. With
// forgetVote, it accepts a lost vote.
func (d *Dir) openRaft(forgetVote bool) (*raftstore.Stores, error) {
	backend, err := d.RaftBackend()
	if backend == "" && d.Raft.Model == nil {
		return nil, err
	}
	return raftstore.Open(raftstore.Config{
		Dir:          d.Path(RaftDir),
		Backend:      backend,
		Model:        d.Raft.Model,
		WriteTimeout: time.Minute,
		ForgetVote:   forgetVote,
		Fatal:        func(error) {},
	})
}

// HasRaftState reports whether the raft stores of a stopped node contain anything.
func (d *Dir) HasRaftState() (_ bool, err error) {
	stores, err := d.openRaft(false)
	if stores == nil {
		return false, err
	}
	defer func() { err = errors.Join(err, stores.Close()) }()
	state, err := stores.State()
	return state.Exists(), err
}
