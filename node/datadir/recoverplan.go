package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/checkpoints"
)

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
	// KeepsSignatures is set if Epoch is one of the few in which clients' signatures stay valid. Another survivor may
	// then choose a lower one, and a copy of this one the same.
	KeepsSignatures bool `json:"keeps_signatures,omitempty"`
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

// PlanRecovery returns what Recover would do. It only changes what a starting node would also
// change, by applying committed entries.
func PlanRecovery(dir Config, cfg Recovery) (plan RecoveryPlan, err error) {
	s, err := openSurvivor(dir, cfg)
	if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return s.plan()
}

func (s *survivor) plan() (RecoveryPlan, error) {
	v := s.FSM.View()
	self := s.Identity.NodeID()
	p := RecoveryPlan{
		NodeID:    self,
		Entries:   v.Head().Size,
		Hash:      v.Head().Hash,
		Applied:   v.Meta().Applied,
		LastTerm:  s.decision.Term,
		LastIndex: s.decision.Index - 1,
		Epoch:     s.decision.Epoch,
		Resumed:   s.begun,
		Damage:    s.describeDamage(),
		Barred:    s.Has(olderFile),
		Forked:    s.Has(forkedFile),
		Grants:    s.decision.Grants,
		Archived:  s.Ledger.Usage().Archived.Entries,
		Standby:   s.recoveredRole() == roleRecovered,
	}
	p.KeepsSignatures = s.keepsSignatures
	if p.Entries > 0 {
		p.Newest = time.Unix(0, v.Head().Time).UTC()
	}
	if s.decision.GrantLater {
		p.GrantEpoch = p.Epoch + 1
	} else if len(p.Grants) > 0 {
		p.GrantEpoch = p.Epoch
	}
	if s.sealed() {
		return p, nil
	}
	p.Ahead = v.GoesBack(s.decision.Now)
	if p.Ahead != 0 {
		p.Begins = time.Unix(0, s.decision.Now).UTC()
	}
	p.Staged = s.Ledger.Staged().Size - p.Entries
	var err error
	if p.NewLogKey, err = s.lacksLogKey(); err != nil {
		return p, err
	}
	members := v.Configuration()
	err = s.behind(func(l *raft.Log) (err error) {
		p.Replay++
		switch l.Type {
		case raft.LogCommand:
			p.Commands++
		case raft.LogConfiguration:
			members, err = fsm.DecodeConfiguration(l.Index, l.Data)
		}
		return err
	})
	if err != nil {
		return p, err
	}
	if !slices.ContainsFunc(members.Servers, func(m fsm.Server) bool { return fsm.NodeID(m.ID) == self }) {
		return p, fmt.Errorf("%w: node %s is not in its newest configuration", fsm.ErrNotRecoverable, self)
	}
	members = v.Configuration()
	p.Lost = []LostNode{} // in JSON, an empty list
	for _, id := range members.Others(self) {
		n, _ := v.Node(id)
		p.Lost = append(p.Lost, LostNode{id, n.Name})
	}
	return p, nil
}

// lacksLogKey reports whether the node doesn't have the log's signing key. A node that died in
// its first seconds as a voter may never have received it.
func (s *survivor) lacksLogKey() (bool, error) {
	g := s.FSM.View().Genesis()
	if g == nil {
		return false, nil // the chain's first entries are not applied yet
	}
	_, err := checkpoints.ReadLogKey(s.Path(KeysDir), withoutDamaged{s.SigningFiles()}, g.LogKey[:])
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}
