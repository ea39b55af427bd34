package datadir

import (
	"errors"
	"fmt"
)

// Package node exports these errors under the same names, and says there what the operator should do.
var (
	ErrForeignData  = errors.New("not an Exonode data directory")
	ErrNewerData    = errors.New("data directory was written by a newer version of Exonode")
	ErrOtherCluster = errors.New("data directory belongs to another cluster")
	ErrDataInUse    = errors.New("data directory is in use by another process")
	ErrDataMissing  = errors.New("data directory is incomplete")
	ErrDataAccess   = errors.New("data directory cannot be read or written")
	ErrDamaged      = errors.New("cannot repair the data directory")
	ErrRestart      = errors.New("restarting to repair damage")
	ErrForked       = errors.New("this node's chain has forked")
	ErrCopy         = errors.New("this node runs on a copy of another node's data directory")
	ErrOlderDisk    = errors.New("this node's disk seems to have gone back to an earlier state")
	ErrRestoring    = errors.New("a restore from a backup was interrupted")
	ErrRecovering   = errors.New("a recovery after quorum loss was interrupted")
	ErrEpoch        = errors.New("cannot start the new epoch")
	ErrGrant        = errors.New("cannot grant the roles")
)

// HasStateError means that a directory isn't free for a new node. Its text says why, and what to do.
type HasStateError string

// Error implements error.
func (e HasStateError) Error() string { return string(e) }

// AccessError returns an error that wraps ErrDataAccess.
func AccessError(path string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrDataAccess, path, err)
}
