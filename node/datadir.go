package node

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/datadir"
)

// This file has the work on a stopped node's directory that needs more than package datadir.

// CheckFresh returns an error if a node can't join with a data directory. The directory must be
// missing or empty, or belong to the same cluster and contain no state yet. CheckFresh changes
// nothing.
func CheckFresh(path, genesis string) error { return hasState(datadir.CheckFresh(path, genesis)) }

// hasState makes a datadir.HasStateError wrap membership.ErrHasState.
func hasState(err error) error {
	if errors.As(err, new(datadir.HasStateError)) {
		return fmt.Errorf("%w: %w", membership.ErrHasState, err)
	}
	return err
}

// ResetFormation removes what a stopped node promised while a cluster formed. It is for operators who know
// that the proposer is gone for good. It reports whether there was a promise. If raft has state, the promise
// may have been kept, and the error is membership.ErrHasState.
func ResetFormation(path string) (had bool, err error) {
	d, err := datadir.OpenStopped(path)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	state, err := d.HasRaftState()
	if err != nil {
		return false, err
	}
	return membership.ResetPromise(d.Path(datadir.FormationDir), nil, state)
}

// stoppedDir returns the configuration for work on the directory of a node that doesn't run.
func stoppedDir(cfg Config) datadir.Config {
	p := &process{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	s := &storage{process: p}
	return s.dirConfig()
}
