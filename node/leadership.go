package node

import (
	"context"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/sweeproots"
	"github.com/exonode/exonode/node/checkpoints/tallies"
	"github.com/exonode/exonode/node/cluster/clocks"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/pipeline"
)

// leadership follows who leads, and tells the pipeline. While this node leads, it runs the planner, the
// docket, the sweeper, tallies, erasures, the webhook and the forwarder, and watches its disk.
type leadership struct {
	*process
	store       *storage
	host        *rafthost.Host
	members     *members.Set
	pipeline    *pipeline.Pipeline
	clocks      *clocks.Clocks
	checkpoints *checkpoints.Service
	planner     *planner
	acts        *acts.Acts
	upkeep      *upkeep
	webhook     *webhook.Sender
	forwarder   *forward.Forwarder
	slowDisk    *slowDisk
	tallies     *tallies.Recorder
	sweepRoots  *sweeproots.Builder
	leaders     leaderChanges
	// confirmErasures records the members' confirmations until its context ends.
	confirmErasures func(context.Context)
	// refused receives the error with which lead ends the node. led is set once lead has let the chain grow.
	refused chan error
	led     bool
}

const (
	// observeEvery is the interval at which a node checks who leads, even without an
	// observation: raft drops observations rather than wait.
	observeEvery = 500 * time.Millisecond
	// planEvery is the interval at which a leader plans without being asked.
	planEvery = time.Second
	// reconcileEvery is the interval at which it looks for servers to promote or replace.
	reconcileEvery = 2 * time.Second
	// barrierTimeout limits one attempt of a new leader's barrier.
	barrierTimeout = 10 * time.Second
	// stuckTransfer is the number of election timeouts that a new leader waits if raft refuses
	// commands because of a transfer from an earlier term. The transfer and its RPC have timed
	// out by then, unless the transfer never ends.
	stuckTransfer = 5
)

// run tracks the leader, and leads while this node is the leader. It decides from
// raft's state. Raft's observations only tell it when to check.
func (l *leadership) run(ctx context.Context) error {
	tick := time.NewTicker(observeEvery)
	defer tick.Stop()
	var term uint64
	stop := func() {}
	defer func() { stop() }()
	for {
		r := l.host.Current()
		l.leaders.see(r.LeaderID(), r.CurrentTerm())
		leading := r.State() == raft.Leader
		switch {
		case leading && r.CurrentTerm() != term:
			stop()
			term = r.CurrentTerm()
			stop = l.startLeading(ctx, r, term)
		case !leading:
			stop()
			stop = func() {}
			term = 0
			l.follow(r)
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-l.refused:
			return err
		case <-tick.C:
		case o := <-l.host.Observed:
			l.planner.observe(o)
		}
	}
}

// follow tells the pipeline about the current leader.
func (l *leadership) follow(r *rafthost.Instance) {
	role := pipeline.Role{Leader: r.LeaderID(), Term: r.CurrentTerm()}
	if role.Leader == l.id {
		role.Leader = "" // raft names this node just before its state says that it leads
	}
	l.pipeline.SetRole(role)
}

// startLeading runs lead for one term. The returned function stops it and waits for it. If lead
// fails while raft still leads, startLeading retries: otherwise the cluster would have no
// working leader.
func (l *leadership) startLeading(ctx context.Context, r *rafthost.Instance, term uint64) (stop func()) {
	end := wait.Spawn(ctx, func(ctx context.Context) {
		for turn := mathrand.IntN(1 << 20); ; turn++ {
			err := l.lead(ctx, r, term)
			if ctx.Err() != nil {
				return
			}
			if errors.Is(err, ErrArchiveAhead) {
				wait.Wake(l.refused, err)
				return
			}
			l.log.Warn("stopped leading", "term", term, "error", err)
			l.yield(r, err, turn)
			if !r.Leads() || r.CurrentTerm() != term || !wait.For(ctx, observeEvery) {
				return
			}
		}
	})
	return func() {
		l.pipeline.SetRole(pipeline.Role{})
		end()
	}
}

// lead runs this node as the leader for one term. A new leader evaluates nothing before its
// barrier: until then, it may not have applied everything that earlier leaders committed. It
// commits nothing unless its clock agrees with a quorum's.
func (l *leadership) lead(ctx context.Context, r *rafthost.Instance, term uint64) error {
	began := time.Now()
	for {
		err := r.Barrier(barrierTimeout).Error()
		if err == nil {
			break
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) && time.Since(began) > stuckTransfer*l.cfg.Timing.Election {
			l.endTransfer()
			return err
		}
		if ctx.Err() != nil || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrRaftShutdown) {
			return fmt.Errorf("barrier: %w", err)
		}
		if !wait.For(ctx, observeEvery) {
			return ctx.Err()
		}
	}
	if !l.led {
		if err := l.checkFuture(ctx); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil { // the check may have been cut short
			return err
		}
		l.led = true
	}
	if err := l.clocks.Agree(ctx); err != nil {
		return err
	}
	// Stop leading as soon as the clocks disagree. The cause is a *clocks.DisagreeError then.
	ctx, cancel := context.WithCancelCause(ctx)
	defer wait.Spawn(ctx, func(ctx context.Context) { cancel(l.clocks.Watch(ctx)) })()
	if l.store.view().Genesis() == nil {
		if err := l.beginChain(ctx, r); err != nil {
			return err
		}
	}
	l.planner.begin()
	defer l.planner.end()
	defer l.pipeline.SetRole(pipeline.Role{})
	l.pipeline.SetRole(pipeline.Role{Leading: true, Term: term})
	l.log.Info("leading", "term", term)
	if err := l.journal.Record(fmt.Sprintf("leader/%d", term), "", catalog.ClusterLeader{
		NodeID: l.id, Term: int64(term),
	}); err != nil {
		return err
	}
	defer wait.Spawn(ctx, l.runDocket)()
	defer wait.Spawn(ctx, l.runRules)()
	defer wait.Spawn(ctx, l.runSweeps)()
	defer wait.Spawn(ctx, l.tallies.Lead)()
	defer wait.Spawn(ctx, func(ctx context.Context) { l.acts.RunErasures(ctx, l.log) })()
	defer wait.Spawn(ctx, l.confirmErasures)()
	defer wait.Spawn(ctx, func(ctx context.Context) { l.slowDisk.watch(ctx, r) })()
	defer wait.Spawn(ctx, l.webhook.Lead)()
	defer wait.Spawn(ctx, func(ctx context.Context) {
		l.forwarder.Lead(ctx, func() bool { return l.stillLeads(ctx, r, term) })
	})()
	l.planner.runPlans(ctx, r)
	return context.Cause(ctx)
}

// stillLeads reports whether a commit has just proved that this node leads in a term. Concurrent callers share one.
func (l *leadership) stillLeads(ctx context.Context, r *rafthost.Instance, term uint64) bool {
	_, err := l.pipeline.ReadIndex(ctx)
	return err == nil && r.Leads() && r.CurrentTerm() == term
}

// endTransfer restarts raft in place to abandon a leadership transfer that can't finish. A
// second transfer waits for the follower's replication to respond. If the leader steps down
// first, replication ends and raft waits forever (raft.go:1002). It then treats the transfer as
// in progress: if this node leads again, it rejects every command, and its heartbeats prevent
// an election.
func (l *leadership) endTransfer() {
	if !l.cfg.Platform.Without.TransferMend {
		l.host.RequestRestart("a leadership transfer is stuck")
	}
}

// beginChain proposes entry 0. If an earlier leader has already started the chain, the state
// machine does nothing.
func (l *leadership) beginChain(ctx context.Context, r *rafthost.Instance) error {
	rules := l.firstRules(ctx)
	key, err := l.checkpoints.BeginLog()
	if err != nil {
		return err
	}
	genesis := l.cfg.Cluster.Genesis
	now := l.clocks.Time()
	epoch := firstEpoch(genesis.Created, now)
	command := fsm.Command{Genesis: &fsm.GenesisCommand{
		Rules: rules, Epoch: epoch, Stamp: now.UnixNano(), Node: l.id, Document: l.cfg.Cluster.Document, LogKey: key,
	}}
	b, err := command.AppendBinary(nil)
	if err != nil {
		return fmt.Errorf("encode genesis: %w", err)
	}
	future := r.Apply(b, barrierTimeout)
	if err := future.Error(); err != nil {
		return fmt.Errorf("start the chain: %w", err)
	}
	result, ok := future.Response().(*fsm.GenesisResult)
	if !ok {
		return fmt.Errorf("start the chain: unexpected response %T", future.Response())
	}
	if result.Began {
		logBeginning(l.log, genesis.ChainID, epoch, now.Sub(genesis.Created))
	}
	return result.Err
}

// yield transfers leadership to a voter with a better clock, if why says that this node's clock
// is wrong. Until another node leads, callers learn why nothing is committed. Each turn tries the
// next voter, since one that is catching up can't take over.
func (l *leadership) yield(r *rafthost.Instance, why error, turn int) {
	if !errors.As(why, new(*clocks.DisagreeError)) {
		return
	}
	l.pipeline.SetRole(pipeline.Role{Unfit: why.Error()})
	var to raft.Server
	if better := l.clocks.Better(); len(better) > 0 {
		to, _ = l.members.Server(better[turn%len(better)])
	}
	if err := r.Transfer(to); err != nil {
		l.log.Warn("failed to transfer leadership; will retry", "error", err)
	}
}
