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

// runRules raises the rules version whenever it may. It runs on the leader, and returns when this build's newest
// version is in force.
func (l *leadership) runRules(ctx context.Context) {
	for l.store.view().Rules() < gates.NewestRules {
		if version := l.nextRules(ctx); version > l.store.view().Rules() {
			l.raiseRules(ctx, version)
		}
		if !wait.For(ctx, planEvery) {
			return
		}
	}
}

// raiseRules commits a later rules version. The leader's barrier has applied the earlier commands under their own rules.
func (l *leadership) raiseRules(ctx context.Context, version uint64) {
	act := nodeapi.Act{ID: l.journal.ID(fmt.Sprintf("rules/%d", version)), Payload: catalog.ClusterRules{Version: int64(version)}}
	err := l.journal.Commit(ctx, l.pipeline, l.store.view().Gates(), act)
	if err == nil {
		l.log.Info("raised the rules version; older builds can no longer run in this cluster", "rules", version)
	} else if ctx.Err() == nil {
		l.log.Warn("failed to raise the rules version; will retry", "rules", version, "error", err)
	}
}

// nextRules returns the rules version that should be in force. The floor needs no member's consent, since the
// transport refuses builds that lack it.
func (l *leadership) nextRules(ctx context.Context) uint64 {
	inForce := l.store.view().Rules()
	if floor := l.cfg.rulesFloor(); inForce < floor {
		return floor
	}
	return l.agreedRules(ctx, inForce)
}

// firstRules returns the rules version of a new chain.
func (l *leadership) firstRules(ctx context.Context) uint64 {
	return l.agreedRules(ctx, l.cfg.rulesFloor())
}

// agreedRules returns the newest rules version that all members accept now, but at least oldest. Non-voters count, since
// they apply the same log. A member that doesn't respond accepts nothing later: it may return with any build.
func (l *leadership) agreedRules(ctx context.Context, oldest uint64) uint64 {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	agreed := uint64(gates.NewestRules)
	for _, member := range l.members.Configuration().Servers {
		if agreed <= oldest {
			break
		}
		s, err := l.planner.net.stats(ctx, fsm.NodeID(string(member.ID)), struct{}{})
		if err != nil || s.HoldsRules {
			return oldest
		}
		agreed = min(agreed, s.Rules)
	}
	return max(agreed, oldest)
}

// rulesFloor returns the oldest rules version under which the node serves clients.
func (c *Config) rulesFloor() uint64 {
	if c.Platform.Without.Floor {
		return gates.FirstRules
	}
	return gates.LiveRules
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
