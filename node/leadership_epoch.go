package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

// firstEpoch returns the first epoch of a new ledger. Only the nodes' disks show whether a
// cluster file was used before. If all disks are lost, the same command starts an empty ledger
// with the same chain ID.
//
// The new ledger must have a later epoch than the lost one. So the epoch counts the tenths of a
// second since the cluster file was created, rounded up, with room for each ledger's recoveries.
// If the clock is before that time, the epoch is 0.
func firstEpoch(made, now time.Time) uint64 {
	const step = 100 * time.Millisecond
	age := now.Sub(made)
	if age <= 0 {
		return 0
	}
	return uint64((age-1)/step+1) * fsm.EpochsPerLedger
}

// freshFile is the maximum age of a cluster file that is probably being used for the first
// time.
const freshFile = time.Hour

// logBeginning logs that a new, empty ledger starts. It warns if the cluster file is so old
// that the cluster probably had a ledger before.
func logBeginning(log *slog.Logger, id chain.ID, epoch uint64, age time.Duration) {
	level := slog.LevelInfo
	if age > freshFile {
		level = slog.LevelWarn
	}
	log.Log(context.Background(), level, "starting a new, empty ledger", "chain", id, "epoch", epoch, "cluster_file_age", age.Round(time.Second),
		"hint", "if this cluster already had a ledger, stop all nodes now, and start them with a disk or a backup that contains it")
}

// restoreEpoch returns the epoch that follows a backup's, given the times of the cluster file and of the
// newest entry. It is the first epoch of a new ledger, unless that isn't later: a clock was ahead when the
// cluster was created. The count then starts at the backup's epoch, and still advances with the clock.
func restoreEpoch(last uint64, created, newest, now time.Time) uint64 {
	if epoch := firstEpoch(created, now); epoch > last {
		return epoch
	}
	return (last/fsm.EpochsPerLedger+1)*fsm.EpochsPerLedger + max(firstEpoch(created, now), firstEpoch(newest, now))
}
