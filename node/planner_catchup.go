package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
)

// This file makes a removal wait until the remaining voters have caught up. membership.MayRemove has the rule.

const (
	// catchUpPatience is the longest wait. It leaves room for a burst of load.
	catchUpPatience = 3 * maxLag
	// catchUpEvery is the pause between two rounds of questions.
	catchUpEvery = 50 * time.Millisecond
)

// awaitSafeRemoval returns nil once a node's removal may be recorded. It runs on the leader. A recorded removal can't be
// undone, and checkpoints need the remaining voters from then on.
//
// Under load, no follower ever has all entries. So a voter has caught up if it reaches, within maxLag, the size that the
// chain had at some moment of this call.
func (p *planner) awaitSafeRemoval(ctx context.Context, nodeID string) error {
	// The other half of the caller's time is for the removal itself.
	ctx, cancel := context.WithTimeout(ctx, min(patience(ctx)/2, catchUpPatience))
	defer cancel()
	for {
		err := p.awaitGoal(ctx, nodeID, p.store.head().Size)
		if !errors.Is(err, membership.ErrLagging) {
			return apiError(err)
		}
		if ctx.Err() != nil {
			return &api.Error{
				Code: api.Precondition, Message: "the node can't be removed yet, since " + err.Error(),
				Hint: "retry once `exonode cluster members` shows no lag; if a voter stays behind, repair or replace that one first",
			}
		}
	}
}

// awaitGoal asks the voters for their progress until membership.MayRemove has no objection to their lag, for at most
// maxLag. It returns that function's last result. Only answers to these questions count, since a voter may just have died.
func (p *planner) awaitGoal(ctx context.Context, nodeID string, goal uint64) error {
	ctx, cancel := context.WithTimeout(ctx, maxLag)
	var askers sync.WaitGroup
	defer askers.Wait()
	defer cancel()
	var mu sync.Mutex // guards entries
	entries := make(map[string]uint64)
	for _, s := range p.planInput().Servers {
		if !s.Voter || s.NodeID == p.id {
			continue
		}
		askers.Go(func() {
			p.followProgress(ctx, s.NodeID, goal, func(size uint64) {
				mu.Lock()
				defer mu.Unlock()
				entries[s.NodeID] = size
			})
		})
	}
	for {
		in := p.planInput()
		in.Goal = goal
		mu.Lock()
		for i, s := range in.Servers {
			in.Servers[i].Entries = entries[s.NodeID]
		}
		mu.Unlock()
		err := membership.MayRemove(in, nodeID)
		if !errors.Is(err, membership.ErrLagging) || !wait.For(ctx, catchUpEvery) {
			return err
		}
	}
}

// followProgress reports the size of a member's chain until it has reached a goal, or ctx ends.
func (p *planner) followProgress(ctx context.Context, nodeID string, goal uint64, report func(size uint64)) {
	for {
		if s, err := p.net.stats(ctx, nodeID, struct{}{}); err == nil {
			report(s.Entries)
			if s.Entries >= goal {
				return
			}
		}
		if !wait.For(ctx, catchUpEvery) {
			return
		}
	}
}

// checkApprovedRemoval implements acts.Acts.CheckRemoval. The voters may have changed since the removal was requested.
func (p *planner) checkApprovedRemoval(ctx context.Context, nodeID string) error {
	if !p.leads() {
		return apiError(errNotLeader)
	}
	if _, member := p.members.Server(nodeID); !member || p.members.RemovalRecorded(nodeID) {
		return nil
	}
	return p.awaitSafeRemoval(ctx, nodeID)
}
