package membership

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/internal/timing/wait"
)

// Autopilot promotes stable non-voters and removes dead voters that have been replaced, while
// this node leads.
//
// It works around some properties of raft-autopilot 0.3:
//   - It removes a server at once if KnownServers lacks it, and treats every known server as
//     dead unless its status is alive. So KnownServers returns the whole configuration, and
//     every server is alive unless it failed.
//   - After a change of leader, it doesn't wait for the stabilisation time. The promoter does.
//   - A server that doesn't answer keeps its last statistics, which were healthy. So Autopilot
//     supplies unhealthy ones.
//   - It waits for RemoveFailedServer. So that method only queues the server.
//   - Stop doesn't wait, and an instance keeps its state. So each Run creates its own instance
//     and waits for it to end.
//   - By default it logs to standard error.
type Autopilot struct {
	Changer *Changer
	// Input returns the current input of Plan. Autopilot ignores its join requests.
	Input func() PlanInput
	// Stats asks the servers for their replication progress, in parallel and until ctx ends. It
	// leaves out servers that don't answer.
	Stats func(ctx context.Context, servers []raft.ServerID) map[raft.ServerID]autopilot.ServerStats
	// Reconcile is how often voters are changed. It defaults to 10 s.
	Reconcile time.Duration
	Log       *slog.Logger
}

// Run runs until ctx ends, and then waits for the goroutines that it started. ctx must end when
// this node loses leadership. If raft has accepted a change, Run waits until raft has decided it.
func (a *Autopilot) Run(ctx context.Context) {
	raftLog := logging.NewRaftLogger(a.Log, "autopilot: ", logging.RaftLevels{hclog.Info: slog.LevelInfo, hclog.Warn: slog.LevelWarn, hclog.Error: slog.LevelWarn})
	run := &autopilotRun{Autopilot: a, raft: a.Changer.raft, dead: make(chan raft.ServerID, 16)}
	pilot := autopilot.New(
		recordingRaft{Raft: run.raft, ctx: ctx, changer: a.Changer, input: a.Input}, run,
		autopilot.WithLogger(raftLog),
		autopilot.WithPromoter(promoter{new(autopilot.StablePromoter), a.Input}),
		autopilot.WithReconcileInterval(a.Reconcile),
	)
	pilot.Start(ctx)
	run.bury(ctx)
	<-pilot.Stop()
}

// autopilotRun is what raft-autopilot sees of the application during one term of leadership.
type autopilotRun struct {
	*Autopilot
	raft autopilot.Raft
	dead chan raft.ServerID
}

func (r *autopilotRun) AutopilotConfig() *autopilot.Config {
	p := r.Input().Policy
	return &autopilot.Config{
		CleanupDeadServers:      p.RemoveDead,
		LastContactThreshold:    p.LastContact,
		MaxTrailingLogs:         p.MaxTrailingLogs,
		MinQuorum:               uint(max(p.MinVoters, 1)),
		ServerStabilizationTime: p.Stabilization,
	}
}

func (*autopilotRun) NotifyState(*autopilot.State) {}

// KnownServers returns all servers of raft's current configuration, even if Input lacks some.
func (r *autopilotRun) KnownServers() map[raft.ServerID]*autopilot.Server {
	known := make(map[raft.ServerID]*autopilot.Server)
	f := r.raft.GetConfiguration()
	if f.Error() != nil {
		return known
	}
	in := r.Input()
	for _, s := range f.Configuration().Servers {
		status := autopilot.NodeAlive
		server, ok := in.find(func(v Server) bool { return v.ServerID == string(s.ID) })
		if ok && !in.LeaderSince.IsZero() && stateOf(in, server) == PeerFailed {
			status = autopilot.NodeFailed
		}
		known[s.ID] = &autopilot.Server{
			ID:         s.ID,
			Name:       string(s.Address),
			Address:    s.Address,
			NodeStatus: status,
			NodeType:   nodeType(s),
			IsLeader:   string(s.ID) == in.Self && !in.LeaderSince.IsZero(),
		}
	}
	return known
}

// nodeType keeps a standby out of autopilot's count of the servers that could vote.
func nodeType(s raft.Server) autopilot.NodeType {
	if standby.Is(s.ID, s.Suffrage == raft.Voter) {
		return "standby"
	}
	return autopilot.NodeVoter
}

// FetchServerStats returns the statistics of all servers. The leader's come from raft itself. A
// server that doesn't answer gets values that make it unhealthy.
func (r *autopilotRun) FetchServerStats(ctx context.Context, servers map[raft.ServerID]*autopilot.Server) map[raft.ServerID]*autopilot.ServerStats {
	self := raft.ServerID(r.Input().Self)
	var others []raft.ServerID
	for id := range servers {
		if id != self {
			others = append(others, id)
		}
	}
	slices.Sort(others)
	got := r.Stats(ctx, others)
	out := make(map[raft.ServerID]*autopilot.ServerStats, len(servers))
	for _, id := range others {
		s, ok := got[id]
		if !ok {
			s = autopilot.ServerStats{LastContact: math.MaxInt64}
		}
		out[id] = &s
	}
	if term, err := strconv.ParseUint(r.raft.Stats()["last_log_term"], 10, 64); err == nil {
		out[self] = &autopilot.ServerStats{LastTerm: term, LastIndex: r.raft.LastIndex()}
	}
	return out
}

// RemoveFailedServer queues a server for removal, since it must return at once. If the queue is
// full, the next round asks again.
func (r *autopilotRun) RemoveFailedServer(s *autopilot.Server) {
	wait.Wake(r.dead, s.ID)
}

// bury records the removal of dead servers, after it has checked again that they may be removed.
// It returns when ctx ends.
func (r *autopilotRun) bury(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-r.dead:
			action, ok := MayRemoveDead(r.Input(), string(id))
			if !ok {
				continue
			}
			if err := r.Changer.Apply(ctx, action); err != nil && ctx.Err() == nil {
				r.Log.Warn("failed to remove dead server", "server", id, "error", err)
			}
		}
	}
}

// promoter promotes at most one stable non-voter per round, if MayPromote allows it. It lets
// autopilot remove only failed servers.
type promoter struct {
	*autopilot.StablePromoter
	input func() PlanInput
}

func (p promoter) CalculatePromotionsAndDemotions(c *autopilot.Config, s *autopilot.State) autopilot.RaftChanges {
	now := time.Now()
	in := p.input()
	var stable []raft.ServerID
	for id, srv := range s.Servers {
		awaitsVote := srv.State == autopilot.RaftNonVoter && !standby.Marked(id)
		if awaitsVote && srv.Health.IsStable(now, c.ServerStabilizationTime) && MayPromote(in, string(id)) {
			stable = append(stable, id)
		}
	}
	slices.Sort(stable)
	return autopilot.RaftChanges{Promotions: stable[:min(len(stable), 1)]}
}

func (promoter) FilterFailedServerRemovals(_ *autopilot.Config, _ *autopilot.State, f *autopilot.FailedServers) *autopilot.FailedServers {
	return &autopilot.FailedServers{FailedVoters: f.FailedVoters, FailedNonVoters: f.FailedNonVoters}
}
