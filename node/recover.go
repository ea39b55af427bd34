package node

import (
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/datadir"
)

// RecoverConfig configures the recovery of a cluster from one stopped node, the survivor.
type RecoverConfig struct {
	// DataDir is the survivor's data directory. No node may run on it.
	DataDir string
	// Reason is recorded in the chain; "" means "quorum lost".
	Reason string
	// Epoch is the new epoch; 0 means the next one. An epoch that clients have seen must not
	// start again, as it would from an older copy of the data: clients would have proof of a
	// fork.
	Epoch uint64
	// Seen is the origin of a checkpoint of this log that clients have seen. If Epoch is 0, the
	// new epoch is later than the checkpoint's.
	Seen string
	// Grants repair a lock-out. The caller stores their secrets first, unless the plan is Resumed:
	// then the tokens and keys of the interrupted attempt apply.
	Grants []gates.Regrant

	// Decided, if not nil, is called once the grants are certain: from then on, their secrets must be kept.
	Decided func() error

	// Now is this machine's clock; nil means time.Now. If entries are stamped far ahead of it,
	// the new epoch starts at the clock's time.
	Now func() time.Time

	// platform and reached are for tests. reached is called after each completed step.
	platform Platform
	reached  func(step string) error
}

// RecoveryPlan describes what a recovery will do, or has done.
type RecoveryPlan struct {
	NodeID string `json:"node_id"`
	// Entries and Hash are the head of the entries that are known to be committed. These stay
	// as they are.
	Entries uint64     `json:"entries"`
	Hash    chain.Hash `json:"head_hash"`
	// Newest is the time of the last of these entries.
	Newest time.Time `json:"newest,omitzero"`
	// Archived is the number of entries that the node has evicted, and needs the archive for. A recovery doesn't check
	// the archive.
	Archived uint64 `json:"archived,omitempty"`
	// Standby is set if the node is a standby, or a copy of one.
	Standby bool `json:"standby,omitempty"`
	// LastTerm and LastIndex are the position of the last entry in this node's raft log. The
	// survivor with the greatest (term, index) has everything that any survivor has.
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	// Applied is the ledger's raft index. Replay is the number of entries in raft's log after
	// it, and Commands is the number of those with events. This node can't tell whether these
	// events were acknowledged. They are recorded in the new epoch.
	Applied  uint64 `json:"applied_index"`
	Replay   uint64 `json:"replay"`
	Commands uint64 `json:"commands"`
	// Staged is the number of entries after Entries that the node had fetched but not yet
	// installed when it stopped: it was catching up. Other nodes acknowledged these entries.
	// The recovery drops them, except for those that are also in this node's raft log. Prefer a
	// survivor that has them in its ledger.
	Staged uint64 `json:"staged"`
	// Lost lists the nodes that are given up, sorted by ID. It is empty if this is the
	// cluster's only node, which can serve without a recovery.
	Lost []LostNode `json:"lost"`
	// Epoch is the new epoch. No client may have seen it.
	Epoch uint64 `json:"epoch"`
	// NewLogKey is set if the node doesn't have the log's current signing key, because it never
	// received it. The new epoch then starts with a new key. Policies that name the old key
	// can't verify the new epoch.
	NewLogKey bool `json:"new_log_key,omitempty"`
	// Begins is the time on this machine's clock at which the new epoch starts. Ahead is how
	// far the newest entry is ahead of that. Both are absent if the chain's time simply
	// continues.
	Begins time.Time     `json:"begins,omitzero"`
	Ahead  time.Duration `json:"ahead_ns,omitempty"`
	// Grants are recorded at the start of GrantEpoch. That is the epoch after Epoch if there are
	// Commands.
	Grants     []gates.Regrant `json:"grants,omitempty"`
	GrantEpoch uint64          `json:"grant_epoch,omitempty"`
	// Damage describes the damaged files that the recovery accepts, and what is lost with them.
	Damage []string `json:"damage,omitempty"`
	// Barred is set if a peer has seen more of this node than its disk has.
	Barred bool `json:"barred,omitempty"`
	// Forked is set if the node has stopped because of a fork. The recovery continues this node's history.
	Forked bool `json:"forked,omitempty"`
	// Resumed is set if this recovery completes an interrupted attempt. The reason and the grants
	// of that attempt apply.
	Resumed bool `json:"resumed,omitempty"`
}

// LostNode is a node that a recovery gives up.
type LostNode struct {
	NodeID string `json:"node_id"`
	Name   string `json:"name,omitempty"`
}

// Recover makes a stopped node the only member of its cluster:
//
//   - It applies the log entries that are known to be committed, and drops staged entries.
//   - It commits the entry that starts a new epoch, followed by the events in the rest of
//     raft's log.
//   - It leaves the node as the only voter, under a new incarnation.
//
// The entry also has the grants. If raft's log still has events, the grants would make their
// verdicts stale. A second recovery then follows at once, and has the grants instead.
//
// Errors wrap fsm.ErrNotRecoverable, or describe what is wrong with the directory. If another
// process uses the directory, that is ErrDataInUse.
//
// After a crash at any point, nodes refuse the directory with ErrRecovering, and another call
// of Recover continues the work.
func Recover(cfg RecoverConfig) (RecoveryPlan, error) {
	return planOf(datadir.Recover(cfg.datadirArgs()))
}

// PlanRecovery returns what Recover would do. It only changes what a starting node would also
// change, by applying committed entries.
func PlanRecovery(cfg RecoverConfig) (RecoveryPlan, error) {
	return planOf(datadir.PlanRecovery(cfg.datadirArgs()))
}

// datadirArgs returns the arguments for package datadir.
func (c RecoverConfig) datadirArgs() (datadir.Config, datadir.Recovery) {
	dir := stoppedDir(Config{DataDir: c.DataDir, Platform: c.platform})
	return dir, datadir.Recovery{
		Reason:  c.Reason,
		Epoch:   c.Epoch,
		Seen:    c.Seen,
		Grants:  c.Grants,
		Decided: c.Decided,
		Now:     c.Now,
		Reached: c.reached,
	}
}

func planOf(p datadir.RecoveryPlan, err error) (RecoveryPlan, error) {
	plan := RecoveryPlan{
		NodeID:     p.NodeID,
		Entries:    p.Entries,
		Hash:       p.Hash,
		Newest:     p.Newest,
		Archived:   p.Archived,
		Standby:    p.Standby,
		LastTerm:   p.LastTerm,
		LastIndex:  p.LastIndex,
		Applied:    p.Applied,
		Replay:     p.Replay,
		Commands:   p.Commands,
		Staged:     p.Staged,
		Epoch:      p.Epoch,
		NewLogKey:  p.NewLogKey,
		Begins:     p.Begins,
		Ahead:      p.Ahead,
		Grants:     p.Grants,
		GrantEpoch: p.GrantEpoch,
		Damage:     p.Damage,
		Barred:     p.Barred,
		Forked:     p.Forked,
		Resumed:    p.Resumed,
		Lost:       make([]LostNode, len(p.Lost)),
	}
	for i, lost := range p.Lost {
		plan.Lost[i] = LostNode(lost)
	}
	return plan, err
}
