package lab

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/exonode/exonode/internal/files/outfile"
)

var (
	// ErrForeign means that a directory contains files that aren't a lab's. Use another directory.
	ErrForeign = errors.New("the directory is not a chaos lab's, and is left alone")
	// ErrInUse means that processes of a lab use the directory. Stop them first.
	ErrInUse = errors.New("a cluster is already running, starting or stopping in this directory")
)

// claimFile marks a directory that the next lab may empty. It is locked while processes of a lab
// are running.
const claimFile = "exonode-lab.lock"

// makeDir creates a lab's directory. The credentials and the nodes' directories have their own ignore files.
func makeDir(dir string) error {
	return outfile.MakeSecretDir(dir, "cluster.json", labFile, peersFile, caFile, pairFile, "hooks.yaml", "*.secret", "*.log", "archive/")
}

// Claim creates an empty directory for a new lab, or removes the files of an earlier lab from it.
// It never removes anything else (ErrForeign).
//
// The claim belongs to the caller and to all processes that it starts before it closes the claim.
// It ends with the last of them (ErrInUse). Otherwise a node that outlives its lab could write into
// the files of the next one.
func Claim(dir string) (_ io.Closer, err error) {
	if err := makeDir(dir); err != nil {
		return nil, fmt.Errorf("create the lab's directory: %w", err)
	}
	if _, err := leftovers(dir); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, claimFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("claim the lab's directory: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, file.Close())
		}
	}()
	if err := lock(file); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	// Anybody who can write to the directory can inject faults.
	if err := os.Chmod(dir, 0o700); err != nil {
		return nil, fmt.Errorf("claim the lab's directory: %w", err)
	}
	// Check again, since another process may have kept the directory in the meantime.
	left, err := leftovers(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range left {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return nil, fmt.Errorf("remove the files of an earlier lab: %w", err)
		}
	}
	// From now on, child processes inherit the file, and the lock with it.
	if err := inherit(file); err != nil {
		return nil, fmt.Errorf("claim the lab's directory: %w", err)
	}
	return file, nil
}

// leftovers returns the files of an earlier lab in a directory.
func leftovers(dir string) (names []string, err error) {
	there, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read the lab's directory: %w", err)
	}
	for _, e := range there {
		if e.Name() != claimFile && e.Name() != outfile.IgnoreFile {
			names = append(names, e.Name())
		}
	}
	claimed := slices.ContainsFunc(there, func(e os.DirEntry) bool { return e.Name() == claimFile })
	if len(names) > 0 && !claimed {
		return nil, fmt.Errorf("%s: %w", dir, ErrForeign)
	}
	return names, nil
}

// Keep protects a directory from later labs. The directory belongs to the caller until it closes
// the result. An earlier lab in the directory must have ended (ErrInUse).
func Keep(dir string) (_ io.Closer, err error) {
	if err := makeDir(dir); err != nil {
		return nil, fmt.Errorf("create the cluster's directory: %w", err)
	}
	held, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("keep the cluster's directory: %w", err)
	}
	if err = lock(held); err == nil {
		err = unmark(dir)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), held.Close())
	}
	return held, nil
}

// unmark removes the mark of an ended lab from its directory.
func unmark(dir string) error {
	path := filepath.Join(dir, claimFile)
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	if err := lock(file); err != nil {
		return err
	}
	return os.Remove(path)
}

// Claimed reports whether a directory is claimed.
func Claimed(dir string) bool {
	file, err := os.Open(filepath.Join(dir, claimFile))
	if err != nil {
		return false
	}
	defer file.Close()
	return errors.Is(lock(file), ErrInUse)
}
