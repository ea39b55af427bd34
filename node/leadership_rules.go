package node

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// runRules raises the rules version once all members accept a later one. It runs on the leader, and
// returns when this build's newest version is in force.
func (l *leadership) runRules(ctx context.Context) {
	for l.store.view().Rules() < gates.NewestRules {
		if version := l.agreedRules(ctx); version > l.store.view().Rules() {
			act := nodeapi.Act{ID: l.journal.ID(fmt.Sprintf("rules/%d", version)), Payload: catalog.ClusterRules{Version: int64(version)}}
			if err := l.journal.Commit(ctx, l.pipeline, l.store.view().Gates(), act); err == nil {
				l.log.Info("raised the rules version; older builds can no longer run in this cluster", "rules", version)
			} else if ctx.Err() == nil {
				l.log.Warn("failed to raise the rules version; will retry", "rules", version, "error", err)
			}
		}
		if !wait.For(ctx, planEvery) {
			return
		}
	}
}

// firstRules returns the rules version of a new chain, like agreedRules. It waits until all members accept the version
// that the first policy needs: the state machine would refuse the genesis until then.
func (l *leadership) firstRules(ctx context.Context) (uint64, error) {
	policy, err := gates.DecodePolicy(l.cfg.Cluster.Genesis.Policy)
	if err != nil {
		return 0, fmt.Errorf("read the first policy: %w", err)
	}
	needed := policy.NeedsRules()
	agreed := l.agreedRules(ctx)
	if max(agreed, gates.FirstRules) >= needed {
		return agreed, nil
	}
	const advice = "start them all with this build, and without --hold-rules"
	l.log.Warn("the chain can't begin until all members accept the rules version of its first policy; "+advice, "rules", needed)
	defer l.waiting.Store(forLeader)
	for agreed < needed {
		l.waiting.Store(fmt.Sprintf("for all members to accept rules version %d, which the first policy needs: %s", needed, advice))
		if !wait.For(ctx, observeEvery) {
			return 0, context.Cause(ctx)
		}
		agreed = l.agreedRules(ctx)
	}
	return agreed, nil
}

// agreedRules returns the newest rules version that all members accept now, or 0 if they accept no later
// one than is in force. Non-voters count, since they apply the same log. A member that doesn't respond
// accepts nothing: it may return with any build.
func (l *leadership) agreedRules(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	agreed := uint64(gates.NewestRules)
	inForce := l.store.view().Rules()
	for _, member := range l.members.Configuration().Servers {
		if agreed <= inForce {
			break
		}
		s, err := l.planner.net.stats(ctx, fsm.NodeID(string(member.ID)), struct{}{})
		if err != nil || s.HoldsRules {
			return 0
		}
		agreed = min(agreed, s.Rules)
	}
	if agreed <= inForce {
		return 0
	}
	return agreed
}

// rules implements transport.Config.Rules.
func (s *storage) rules() transport.Rules {
	return transport.Rules{InForce: s.view().Rules(), Newest: gates.NewestRules}
}

// keepOlderOut marks the data directory whenever the rules version rises.
func (s *storage) keepOlderOut(v *fsm.View) error {
	if v.Rules() <= s.marked {
		return nil
	}
	s.marked = v.Rules()
	if s.marked >= gates.RepairRules {
		wait.Wake(s.reconfigured, struct{}{}) // to save the members' addresses
	}
	return s.dir.RequireRules(s.marked)
}
