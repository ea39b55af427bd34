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

// RecoveryPlan is node.RecoveryPlan, which explains the fields.
type RecoveryPlan struct {
	NodeID                    string
	Entries, Staged           uint64
	Hash                      chain.Hash
	LastTerm, LastIndex       uint64
	Applied, Replay, Commands uint64
	Lost                      []LostNode
	Epoch, GrantEpoch         uint64
	NewLogKey, Resumed        bool
	Begins                    time.Time
	Ahead                     time.Duration
	Grants                    []gates.Regrant
	Damage                    []string
	Barred, Forked            bool
	Newest                    time.Time
	Archived                  uint64
	Standby                   bool
}

// LostNode is node.LostNode.
type LostNode struct{ NodeID, Name string }

// PlanRecovery implements node.PlanRecovery.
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
