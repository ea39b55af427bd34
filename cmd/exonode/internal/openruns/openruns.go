// Package openruns remembers the runs of `exonode submit` that haven't finished, so that a repeated command can continue
// its run. It stores names and hashes, but no events. Package submit decides which commands and inputs are the same.
package openruns

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// A run has two files. COMMAND.NAME.json exists until the run has finished. Its process locks COMMAND.NAME.lock, so a run
// without that lock was interrupted. One file wouldn't do, since Windows can't remove a locked one.
const (
	recordSuffix = ".json"
	lockSuffix   = ".lock"
)

// Run describes a run. Its Command and Name must consist of letters and digits.
type Run struct {
	// Command is a hash of the paths and settings, and Input a hash of the files.
	Command string `json:"command"`
	Input   string `json:"input"`
	// Name is what the IDs derive from, and Source is that of the events.
	Name   string `json:"name"`
	Source string `json:"source"`
}

// Claim is a run that no other process can continue, until the caller calls Release or Forget.
type Claim struct {
	Run
	path   string // without a suffix
	unlock func() error
}

// Dir is the directory with the runs. Several processes can use it at once.
type Dir string

// UserDir returns the directory of the current user. It may not exist yet.
func UserDir() (Dir, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", err
	}
	return Dir(filepath.Join(dir, "exonode", "runs")), nil
}

// Begin stores a new run. The run is on disk when Begin returns.
func (d Dir) Begin(ctx context.Context, run Run) (*Claim, error) {
	if err := outfile.MakeSecretDir(string(d)); err != nil {
		return nil, err
	}
	c := &Claim{Run: run, path: filepath.Join(string(d), run.Command+"."+run.Name)}
	var err error
	if c.unlock, err = atomicfile.Lock(c.path + lockSuffix); err != nil {
		return nil, err
	}
	text, _ := json.Marshal(run) // strings always encode
	if err := outfile.WriteBytes(ctx, c.path+recordSuffix, 0o600, text); err != nil {
		return nil, errors.Join(err, c.Forget())
	}
	return c, nil
}

// OfCommand claims the interrupted runs of a command.
func (d Dir) OfCommand(command string) ([]*Claim, error) {
	return d.claimAll(func(itsCommand, _ string) bool { return itsCommand == command })
}

// Named claims the interrupted runs that have a name.
func (d Dir) Named(name string) ([]*Claim, error) {
	return d.claimAll(func(_, itsName string) bool { return itsName == name })
}

// claimAll claims the interrupted runs that match. After an error, it still returns those that it could claim.
func (d Dir) claimAll(matches func(command, name string) bool) (claims []*Claim, err error) {
	files, _ := os.ReadDir(string(d)) // if the directory is out of reach, Begin has reported that
	for _, file := range files {
		base, isRecord := strings.CutSuffix(file.Name(), recordSuffix)
		command, name, _ := strings.Cut(base, ".")
		if !isRecord || !matches(command, name) {
			continue
		}
		c, failure := claim(filepath.Join(string(d), base))
		if c != nil {
			claims = append(claims, c)
		}
		err = errors.Join(err, failure)
	}
	return claims, err
}

// claim locks and reads a run. It returns nil if the run's process is alive, or has just finished.
func claim(path string) (*Claim, error) {
	unlock, err := atomicfile.Lock(path + lockSuffix)
	if errors.Is(err, atomicfile.ErrLocked) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c := &Claim{path: path, unlock: unlock}
	text, err := smallfile.Read(path+recordSuffix, smallfile.Settings)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, c.Forget()
	}
	if err == nil {
		err = json.Unmarshal(text, &c.Run)
	}
	if err != nil {
		c.Release()
		return nil, fmt.Errorf("read %s: %w", path+recordSuffix, err)
	}
	return c, nil
}

// Release leaves the run for a later command to continue.
func (c *Claim) Release() {
	_ = c.unlock() // the lock also ends with the process
}

// Forget removes the run. It does so durably: a run that returned after a crash would make a later run's events look like duplicates.
func (c *Claim) Forget() error {
	_, err := atomicfile.Remove(atomicfile.OS{}, c.path+recordSuffix)
	c.Release()
	if err != nil {
		return err
	}
	_ = os.Remove(c.path + lockSuffix) // it means nothing without the record
	return nil
}
