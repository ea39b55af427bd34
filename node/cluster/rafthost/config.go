package rafthost

import (
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/node/raftstore"
)

// Config is what a Host needs from its node.
type Config struct {
	ID      raft.ServerID
	Timing  Timing
	Limits  Limits
	Without Without
	Stores  *raftstore.Stores
	FSM     *fsm.FSM
	Gate    Gate
	Faults  *faults.Set // may be nil
	Log     *slog.Logger
	// Restored is called after each install of a snapshot. Raft waits for it.
	Restored func()
	// Forked stops the node, because a leader lacks entries that it has committed. It must not wait for raft.
	Forked func(why error)
	// Fatal stops the process, because the state machine hangs.
	Fatal func(error)
}

// Timing has raft's timeouts. node.Timing explains them.
type Timing struct{ Heartbeat, Election, Lease, Commit time.Duration }

// Limits has the settings of node.Storage that concern raft, and the limit on payloads.
type Limits struct {
	WriteTimeout, ApplyTimeout  time.Duration
	SnapshotBytes, SnapshotLogs uint64
	Payload                     int
}

// Without turns safeguards off, for tests. node.Without explains them.
type Without struct{ PreVote, Failover, SnapshotMend, InstallRestart bool }

// Gate holds commands back while the node decides whether a copy has its seat. It must be safe for concurrent use.
type Gate interface {
	// Pass returns once a command may go on, or else one of raft's errors. index is that of a committed entry, or 0 for
	// a new command. A timeout of 0 means none.
	Pass(index uint64, timeout time.Duration) error
}

func (h *Host) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = h.ID
	c.HeartbeatTimeout = h.timing.Heartbeat
	c.ElectionTimeout = h.timing.Election
	c.LeaderLeaseTimeout = h.timing.Lease
	c.CommitTimeout = h.timing.Commit
	c.MaxAppendEntries = commandsIn(appendBytes, h.limits.Payload)
	// The node takes snapshots itself, depending on the log's size (see compact).
	c.SnapshotInterval = 24 * time.Hour
	c.SnapshotThreshold = 1 << 62
	c.TrailingLogs = maxTrailing
	// The ledger is its own snapshot. A manifest only records its position.
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.PreVoteDisabled = h.without.PreVote
	// Raft logs an error whenever a peer restarts or a partition occurs. The node itself reports
	// what is an error for the operator.
	c.Logger = logging.NewRaftLogger(h.logger, "", logging.RaftLevels{hclog.Error: slog.LevelWarn, hclog.Warn: slog.LevelInfo})
	return c
}
