package datadir

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/ledger"
)

// This file reads a survivor's raft log, and finds out how much of it is committed.

// end returns the position of the last entry in raft's log, or of the snapshot that replaced
// it. If that log was overwritten, the position isn't before the ledger's.
func (s *survivor) end() (index, term uint64, err error) {
	if s.overwritten {
		meta := s.Ledger.Meta()
		return max(meta.Applied, s.state.LastLog), meta.AppliedTerm, nil
	}
	if s.state.LastLog <= s.state.SnapshotIndex {
		return s.state.SnapshotIndex, s.state.SnapshotTerm, nil
	}
	var last raft.Log
	if err := s.Stores.Log.GetLog(s.state.LastLog, &last); err != nil {
		return 0, 0, fmt.Errorf("read the end of raft's log: %w", err)
	}
	return last.Index, last.Term, nil
}

// chainID returns the chain ID from an entry, or from a genesis command that isn't applied yet.
func (s *survivor) chainID() (chain.ID, error) {
	if size := s.Ledger.Meta().Head.Size; size > 0 {
		of := func(seq uint64) (chain.ID, error) {
			b, err := s.Ledger.Reader(context.Background(), ledger.ReachPeers).Header(seq)
			if err != nil {
				return chain.ID{}, err
			}
			h, err := chain.DecodeHeader(b)
			return h.ChainID, err
		}
		if id, err := of(size - 1); err == nil { // entry 0 may be in an archive that was lost with the other nodes
			return id, nil
		}
		return of(0)
	}
	var id chain.ID
	err := s.behind(func(l *raft.Log) error {
		var c fsm.Command
		if l.Type != raft.LogCommand {
			return nil
		}
		if err := c.UnmarshalBinary(l.Data); err != nil || c.Genesis == nil {
			return err
		}
		g, err := fsm.ParseGenesis(c.Genesis.Document)
		if err == nil {
			id = g.ChainID
		}
		return err
	})
	if err == nil && id == (chain.ID{}) {
		err = fmt.Errorf("%w: the chain is empty", fsm.ErrNotRecoverable)
	}
	return id, err
}

// behind yields the entries of raft's log that the recovery has yet to apply.
func (s *survivor) behind(yield func(*raft.Log) error) error {
	if s.sealed() || s.overwritten {
		return nil
	}
	for l, err := range s.unapplied() {
		if err != nil {
			return err
		}
		if err := yield(l); err != nil {
			return fmt.Errorf("entry %d of raft's log: %w", l.Index, err)
		}
	}
	return nil
}

// tail returns the commands in raft's log that are not applied yet.
func (s *survivor) tail() (commands [][]byte, err error) {
	err = s.behind(func(l *raft.Log) error {
		if l.Type == raft.LogCommand {
			commands = append(commands, l.Data)
		}
		return nil
	})
	return commands, err
}

// applyCommitted applies the entries of raft's log that are known to be committed. They stay in the
// current epoch. The rest may come from a leader that never reached a quorum. The other nodes
// may have continued differently, and an epoch must have only one history.
func (s *survivor) applyCommitted() error {
	index, size, err := s.shown()
	if err == nil {
		err = s.apply(index, size)
	}
	if err == nil {
		size, err = checkpoints.Signed(s.Path(SignedDir), withoutDamaged{s.SigningFiles()}, s.FSM.View().Origin())
	}
	if err == nil {
		err = s.apply(0, size)
	}
	if err != nil {
		return err
	}
	return s.Ledger.Flush() // so that every attempt finds the same entries after it
}

// shown returns an index and a chain size up to which raft's log is known to be committed. It
// uses what the node had applied when it was killed, and what the log itself proves.
func (s *survivor) shown() (index, size uint64, err error) {
	if index, err = s.markedApplied(); err != nil {
		return 0, 0, err
	}
	size = 1 // every epoch has a first entry
	members := s.FSM.View().Configuration()
	alone := false
	err = s.behind(func(l *raft.Log) (err error) {
		switch l.Type {
		case raft.LogNoop, raft.LogBarrier:
		case raft.LogConfiguration:
			members, err = fsm.DecodeConfiguration(l.Index, l.Data)
		case raft.LogCommand:
			var c fsm.Command
			if err := c.UnmarshalBinary(l.Data); err != nil {
				return err
			}
			before := alone
			var entries uint64
			entries, alone = c.Shows()
			if alone || before {
				index = max(index, l.Index-1)
			}
			size = max(size, entries)
		default:
			return fmt.Errorf("unknown type %v", l.Type)
		}
		return err
	})
	voters := slices.DeleteFunc(slices.Clone(members.Servers), func(m fsm.Server) bool { return !m.Voter })
	if len(voters) == 1 && fsm.NodeID(voters[0].ID) == s.Identity.NodeID() {
		index = s.state.LastLog // this node alone is a quorum
	}
	return index, size, err
}

// apply applies raft's log up to an index, and further until the chain has the given size.
func (s *survivor) apply(index, size uint64) error {
	return s.behind(func(l *raft.Log) error {
		if l.Index > index && s.Ledger.Meta().Head.Size >= size || !concernsLedger(l) {
			return nil
		}
		if h, halted := s.FSM.Apply(l).(*fsm.Halted); halted {
			return h.Err
		}
		return nil
	})
}
