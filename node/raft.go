package node

import (
	"time"

	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/transport"
)

// Timing contains raft's timeouts. The zero value is invalid: use LAN or Loopback.
type Timing struct {
	// Lease is how long a leader continues without hearing from a quorum, and how long its followers wait for it.
	// Heartbeat is how long raft's own timer waits, which is the fallback. Election is how long a candidate waits for votes.
	Heartbeat, Election, Lease time.Duration
	// Commit is the interval at which an idle leader announces what is committed.
	Commit time.Duration
}

// LAN returns the timing for hosts on one network. It is the default.
func LAN() Timing {
	return Timing{Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond, Commit: 50 * time.Millisecond}
}

// Loopback returns the timing for nodes that share a machine. A dead leader is replaced in well
// under a second, and a busy machine isn't mistaken for a dead one.
func Loopback() Timing {
	return Timing{Heartbeat: 600 * time.Millisecond, Election: 600 * time.Millisecond, Lease: 400 * time.Millisecond, Commit: 25 * time.Millisecond}
}

// newRaftHost returns the host of a node's raft. restored is called after each install of a snapshot.
func newRaftHost(s *storage, gate rafthost.Gate, restored func()) *rafthost.Host {
	limits := s.cfg.Storage
	without := s.cfg.Platform.Without
	return rafthost.New(rafthost.Config{
		ID:     transport.ServerID(s.id, s.incarn),
		Timing: rafthost.Timing(s.cfg.Timing),
		Limits: rafthost.Limits{
			WriteTimeout:  limits.WriteTimeout,
			ApplyTimeout:  limits.ApplyTimeout,
			SnapshotBytes: limits.SnapshotBytes,
			SnapshotLogs:  limits.SnapshotLogs,
			Payload:       s.cfg.Limits.Payload,
		},
		Without:  rafthost.Without{PreVote: without.PreVote, Failover: without.Failover, SnapshotMend: without.SnapshotMend, InstallRestart: without.InstallRestart},
		Stores:   s.stores,
		FSM:      s.fsm,
		Gate:     gate,
		Faults:   s.faults,
		Log:      s.log,
		Restored: restored,
		Forked:   s.dir.ForkedFromLeader,
		Fatal:    s.cfg.Fatal,
	})
}
