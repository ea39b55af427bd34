package node

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/datadir"
)

// This file exports what users need of package datadir.

// Errors about a data directory. Each comment says what the operator should do.
var (
	// ErrForeignData means that Exonode didn't create the directory. Choose another one.
	ErrForeignData = datadir.ErrForeignData
	// ErrNewerData means that a newer version of Exonode wrote the directory. Run that version.
	ErrNewerData = datadir.ErrNewerData
	// ErrOtherCluster means that the directory belongs to another cluster. Use that cluster's
	// file, or another directory.
	ErrOtherCluster = datadir.ErrOtherCluster
	// ErrDataInUse means that another process is using the directory. Stop that process.
	ErrDataInUse = datadir.ErrDataInUse
	// ErrDataMissing means that part of the directory is missing. Restore it, or let the node
	// join again.
	ErrDataMissing = datadir.ErrDataMissing
	// ErrDataAccess means that the directory can't be read or written. Fix its permissions.
	ErrDataAccess = datadir.ErrDataAccess
	// ErrDamaged means that a file is damaged, and that the node can't repair it. The error says why, and
	// what the operator should do.
	ErrDamaged = datadir.ErrDamaged
	// ErrRestart is passed to Config.Fatal if a running node has found damage that its next start repairs, or if a
	// bar begins or ends. The process should start again at once.
	ErrRestart = datadir.ErrRestart
	// ErrForked means that the node's chain contradicts a final checkpoint, or its leader's chain. Keep its data directory as evidence.
	// New returns it only if the directory is damaged too. Otherwise, the node's status says what to do.
	ErrForked = datadir.ErrForked
	// ErrCopy means that another process has the node's identity, and that the cluster counts that one. Let the machine
	// join as a new node.
	ErrCopy = datadir.ErrCopy
	// ErrOlderDisk means that peers have seen more of the node than its data directory has. The node restarts, and joins
	// again. If it can't, its status says what to do.
	ErrOlderDisk = datadir.ErrOlderDisk
	// ErrRestoring means that a restore of the data directory was started but not completed. Run it
	// again, with the same backup.
	ErrRestoring = datadir.ErrRestoring
	// ErrRecovering means that a recovery of the data directory was started but not completed. Run
	// it again.
	ErrRecovering = datadir.ErrRecovering
	// ErrEpoch means that a recovery can't start the requested epoch. Choose another one.
	ErrEpoch = datadir.ErrEpoch
	// ErrGrant means that a recovery can't grant the requested roles. Choose others.
	ErrGrant = datadir.ErrGrant
)

// DataGenesis returns the genesis hash of the cluster that a data directory belongs to. It
// checks the FORMAT file as a starting node does, and changes nothing.
func DataGenesis(path string) (string, error) { return datadir.Genesis(path) }

// LogAhead describes how far a stopped node's raft log is ahead of its ledger. The ledger isn't
// synced at every commit, and a follower may stop before it learns that an entry is committed.
// The node applies the committed entries at its next start.
type LogAhead struct {
	// Applied is the last raft index that the ledger has applied. Last is the log's last index.
	Applied uint64 `json:"applied_index"`
	Last    uint64 `json:"last_index"`
	// Commands is the number of log entries between them that carry events.
	Commands uint64 `json:"commands"`
}

// ReadLogAhead returns how far a stopped node's raft log is ahead of the applied index. It
// changes nothing. If there is no log, nothing is ahead.
func ReadLogAhead(path string, applied uint64) (LogAhead, error) {
	ahead, err := datadir.ReadLogAhead(path, applied)
	return LogAhead(ahead), err
}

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
