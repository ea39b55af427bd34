package datadir

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/node/ledger"
)

// This file chooses the number of a recovery's epoch. A survivor can't know whether another one was recovered before it, so
// the number follows from what differs between two recoveries: the member and the time. docs/decisions/0006-recovery.md explains it.

// epochChoice is all that the number depends on.
type epochChoice struct {
	current uint64
	// place is the survivor's index among the members.
	place, members uint64
	// age is that of the survivor's newest entry.
	age time.Duration
	// signs is set if signatures of the current epoch must stay valid.
	signs bool
}

// Periods begin with a second, and each ends a fifth later than the previous one. So a day has 62, and a year has 94.
const periodGrowth = 1.2

// epoch returns the new epoch. Each period of the age has one number per member, so two members never get the same one,
// and a later period has higher ones.
func (c epochChoice) epoch() uint64 {
	if c.signs {
		return c.current + 1 + c.place%fsm.SignedEpochs
	}
	// The next multiple would name another ledger, so a recovery takes only a tenth of the numbers before it.
	room := (fsm.EpochsPerLedger - c.current%fsm.EpochsPerLedger) / 10
	if room < c.members {
		return c.current + 1
	}
	period := uint64(math.Log(max(c.age.Seconds(), 1)) / math.Log(periodGrowth))
	period = min(period, room/c.members-1)
	return c.current + 1 + period*c.members + c.place
}

// epochChoice gathers the facts for the survivor's choice.
func (s *survivor) epochChoice() (epochChoice, error) {
	v := s.FSM.View()
	members := slices.SortedFunc(slices.Values(v.Configuration().Servers), standbysFirst)
	place := slices.IndexFunc(members, func(m fsm.Server) bool { return fsm.NodeID(m.ID) == s.Identity.NodeID() })
	signs, err := s.tailIsSigned()
	return epochChoice{
		current: v.Epoch(),
		place:   uint64(max(place, 0)), // plan refuses a node that isn't a member
		members: uint64(max(len(members), 1)),
		age:     s.cfg.Now().Sub(time.Unix(0, v.Head().Time)),
		signs:   signs || s.applicationsSign(),
	}, err
}

func standbysFirst(a, b fsm.Server) int {
	rank := func(m fsm.Server) int {
		if standby.Is(m.ID, m.Voter) {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.ID, b.ID))
}

// tailIsSigned reports whether a signed event, or that of an emergency, moves from raft's log to the new epoch.
func (s *survivor) tailIsSigned() (bool, error) {
	tail, err := s.tail()
	if err != nil {
		return false, err
	}
	for _, encoded := range tail {
		var c fsm.Command
		if err := c.UnmarshalBinary(encoded); err != nil {
			return false, err
		}
		if c.Batch != nil && slices.ContainsFunc(c.Batch.Events, namesEpoch) {
			return true, nil
		}
	}
	return false, nil
}

func namesEpoch(p fsm.Proposal) bool {
	return p.ClientKeyID != "" || p.Verdict != nil && p.Verdict.Emergency != 0
}

// recentEntries is how many entries applicationsSign reads.
const recentEntries = 10_000

// applicationsSign reports whether an application has lately signed an event. Its sender may then hold others that the
// survivor lacks.
func (s *survivor) applicationsSign() bool {
	size := s.FSM.View().Head().Size
	entries := s.Ledger.Reader(context.Background(), ledger.ReachPeers)
	for back := uint64(1); back <= min(size, recentEntries); back++ {
		header, err := entries.Header(size - back)
		if err != nil { // it is archived or damaged, and a recovery needs neither
			return false
		}
		h, err := chain.DecodeHeader(header)
		if err == nil && h.ClientKeyID != "" && h.Workspace != catalog.SystemWorkspace {
			return true
		}
	}
	return false
}
