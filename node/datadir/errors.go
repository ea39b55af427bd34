package datadir

import (
	"errors"
	"fmt"
)

// Errors about a data directory. Each comment says what the operator should do.
var (
	// ErrForeignData means that Exonode didn't create the directory. Choose another one.
	ErrForeignData = errors.New("not an Exonode data directory")
	// ErrNewerData means that a newer version of Exonode wrote the directory. Run that version.
	ErrNewerData = errors.New("data directory was written by a newer version of Exonode")
	// ErrOtherCluster means that the directory belongs to another cluster. Use that cluster's
	// file, or another directory.
	ErrOtherCluster = errors.New("data directory belongs to another cluster")
	// ErrDataInUse means that another process is using the directory. Stop that process.
	ErrDataInUse = errors.New("data directory is in use by another process")
	// ErrDataMissing means that part of the directory is missing. Restore it, or let the node
	// join again.
	ErrDataMissing = errors.New("data directory is incomplete")
	// ErrDataAccess means that the directory can't be read or written. Fix its permissions.
	ErrDataAccess = errors.New("data directory cannot be read or written")
	// ErrDamaged means that a file is damaged, and that the node can't repair it. The error says why, and
	// what the operator should do.
	ErrDamaged = errors.New("cannot repair the data directory")
	// ErrRestart is passed to node.Config.Fatal if a running node has found damage that its next start repairs, or if a
	// bar begins or ends. The process should start again at once.
	ErrRestart = errors.New("restarting to repair damage")
	// ErrForked means that the node's chain contradicts a final checkpoint, or its leader's chain. Keep its data directory as evidence.
	// node.New returns it only if the directory is damaged too. Otherwise, the node's status says what to do.
	ErrForked = errors.New("this node's chain has forked")
	// ErrCopy means that another process has the node's identity, and that the cluster counts that one. Let the machine
	// join as a new node.
	ErrCopy = errors.New("this node runs on a copy of another node's data directory")
	// ErrOlderDisk means that peers have seen more of the node than its data directory has. The node restarts, and joins
	// again. If it can't, its status says what to do.
	ErrOlderDisk = errors.New("this node's disk seems to have gone back to an earlier state")
	// ErrRestoring means that a restore of the data directory was started but not completed. Run it
	// again, with the same backup.
	ErrRestoring = errors.New("a restore from a backup was interrupted")
	// ErrRecovering means that a recovery of the data directory was started but not completed. Run
	// it again.
	ErrRecovering = errors.New("a recovery after quorum loss was interrupted")
	// ErrEpoch means that a recovery can't start the requested epoch. Choose another one.
	ErrEpoch = errors.New("cannot start the new epoch")
	// ErrGrant means that a recovery can't grant the requested roles. Choose others.
	ErrGrant = errors.New("cannot grant the roles")
)

// HasStateError means that a directory isn't free for a new node. Its text says why, and what to do.
type HasStateError string

// Error implements error.
func (e HasStateError) Error() string { return string(e) }

// AccessError returns an error that wraps ErrDataAccess.
func AccessError(path string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrDataAccess, path, err)
}
