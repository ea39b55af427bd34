package node

import (
	"context"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/raftstore"
)

// RestoreConfig configures the restore of one data directory.
type RestoreConfig struct {
	// DataDir must be empty, or be left from the same restore.
	DataDir string
	// LogBackend may be "" for the default, or for that of an earlier attempt.
	LogBackend raftstore.Backend
	// Source has the chain from entry 0 up to Head. It is read several times.
	Source chain.Source
	Head   chain.Head
	// Heritage saves a pass over Source. It may be nil.
	Heritage *Heritage
	// Join prepares a node that joins the restored cluster. Otherwise, the node founds it.
	Join bool
	// Reason is recorded in the chain.
	Reason string
	// Now is this machine's clock, from which the new epoch follows.
	Now func() time.Time
	// Progress is called with the number of entries that are durable.
	Progress func(uint64)

	// reached is for tests. It is called after each completed step.
	reached func(step string) error
}

// CheckRestore returns an error if Restore would refuse the directory or the clock. It changes nothing.
func CheckRestore(ctx context.Context, cfg RestoreConfig) error {
	dir, backup, err := cfg.datadirArgs(ctx)
	if err != nil {
		return err
	}
	return hasState(datadir.CheckRestore(dir, backup))
}

// Restore builds the data directory of a new node from a backup. It first verifies the chain as
// `exonode verify` does. If an entry is bad, it changes nothing, and the error wraps a
// [*chain.BadEntryError].
//
// The founder gives up all earlier nodes, and begins a new epoch with a new key for the log. Like the
// first epoch of a ledger, its number follows from the clock. So, if clocks are right, it is later than
// every epoch of the lost cluster, and of earlier restores. Nodes that join only stage the entries, as
// if they had fetched them. Both refuse a cluster file whose secret the backup shows to be retired.
//
// After a crash at any point, nodes refuse the directory with datadir.ErrRestoring, and another call continues
// the work. Until a node has started on the directory, the call can still be repeated: the
// caller may not have seen the result.
func Restore(ctx context.Context, cfg RestoreConfig) (datadir.Restored, error) {
	dir, backup, err := cfg.datadirArgs(ctx)
	if err != nil {
		return datadir.Restored{}, err
	}
	restored, err := datadir.Restore(ctx, dir, backup)
	return restored, hasState(err)
}

// datadirArgs returns the arguments for package datadir. It reads the genesis document from the backup.
func (cfg RestoreConfig) datadirArgs(ctx context.Context) (dir datadir.Config, backup datadir.Backup, err error) {
	first, err := ReadHeritage(ctx, cfg.Source, 1)
	if err != nil {
		return dir, backup, err
	}
	genesis, err := fsm.ParseGenesis(first.Document)
	if err != nil {
		return dir, backup, err
	}
	cluster := &ClusterFile{Genesis: genesis, Hash: chain.GenesisHash(first.Document)}
	dir = stoppedDir(Config{DataDir: cfg.DataDir, Cluster: cluster, Storage: Storage{LogBackend: cfg.LogBackend}})
	backup = datadir.Backup{
		Source:   cfg.Source,
		Head:     cfg.Head,
		Join:     cfg.Join,
		Reason:   cfg.Reason,
		Now:      cfg.Now,
		Progress: cfg.Progress,
		Retired:  cfg.retired,
		Reached:  cfg.reached,
		Epoch: func(last uint64, now time.Time) uint64 {
			return restoreEpoch(last, genesis.Created, time.Unix(0, cfg.Head.Time), now)
		},
	}
	return dir, backup, nil
}
