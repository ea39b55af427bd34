package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/clocks"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/tokenuse"
)

// operator implements nodeapi.Operator, except for the log's key. It reports the state of the other parts, and
// owns this node's departure from the cluster.
type operator struct {
	*process
	store       *storage
	host        *raftHost
	members     *members
	net         *network
	planner     *planner
	reader      *reader
	pipeline    *pipeline.Pipeline
	access      *access
	tokens      *tokenuse.Tracker
	forwarder   *forward.Forwarder
	clocks      *clocks.Clocks
	checkpoints *checkpoints.Service
	remove      acts.Operation[string, struct{}]
	transfer    acts.Operation[string, struct{}]
	purged      memberCall[uint64, purgeState]

	// left ends once the node has left the cluster, which stops it. end ends left.
	left context.Context
	end  context.CancelFunc
	// leaving counts the calls of Leave that are running or have succeeded. They stop the node.
	leaving atomic.Int32
	// leaves is set if a request to leave waits for approval.
	leaves atomic.Bool
}

// apiError converts a membership error for the API.
func apiError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, membership.ErrRefused), errors.Is(err, membership.ErrRemoved):
		return &api.Error{Code: api.Precondition, Message: err.Error(), Hint: "run `exonode status` to see the members and their state"}
	case errors.Is(err, membership.ErrUnavailable):
		return &api.Error{Code: api.NoLeader, Message: err.Error(), Hint: "retry", RetryAfterMillis: 500}
	}
	return err
}

// methodTransfer is the call by which a node asks the leader to transfer leadership.
const methodTransfer = "transfer"

// Transfer implements nodeapi.Operator. The caller may not reach the leader, as behind a load balancer.
func (o *operator) Transfer(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
	_, err := o.transfer(ctx, caller, nodeID)
	return err
}

// transferHere serves methodTransfer.
func (o *operator) transferHere(_ context.Context, caller nodeapi.Caller, nodeID string) (none struct{}, err error) {
	r := o.host.get()
	if !r.leads() {
		return none, &api.Error{Code: api.Precondition, Message: "the leader has just changed", Hint: "retry"}
	}
	to, member := o.members.server(nodeID)
	if nodeID != "" && !member {
		return none, &api.Error{Code: api.NotFound, Field: "node_id", Message: "no member has the node id " + nodeID}
	}
	if err := r.transfer(to); err != nil {
		return none, &api.Error{Code: api.Precondition, Message: fmt.Sprintf("leadership was not transferred: %v", err), Hint: "retry"}
	}
	o.access.did(caller, catalog.KindClusterTransfer, nodeID)
	return none, nil
}

// Status implements nodeapi.Operator.
func (o *operator) Status(context.Context) (nodeapi.Status, error) {
	head, err := o.reader.Head(context.Background())
	if err != nil {
		return nodeapi.Status{}, err
	}
	phase, _ := o.phase.Load().(Phase)
	s := nodeapi.Status{
		NodeID: o.id, Version: o.cfg.Version, Phase: string(phase),
		Chain: o.cfg.Cluster.Genesis.ChainID, Head: head, Started: o.started,
		QueueLength: o.pipeline.QueueLen(), AppliedIndex: o.store.ledger.Meta().Applied, State: "none",
	}
	if have, want, ok := o.net.catchup.Progress(); ok {
		s.CatchUp = &nodeapi.Progress{Have: have, Want: want}
	}
	if r := o.host.get(); r != nil {
		s.State, s.Term = r.State().String(), r.CurrentTerm()
		s.CommitIndex, s.LastLogIndex = o.host.log.Synced(r.CommitIndex()), r.LastIndex()
		s.Leader = o.members.Leader()
	}
	s.Members = o.memberList(s.Leader)
	checkpoints := o.checkpoints.Status()
	s.Checkpoint = checkpoints.CheckpointStatus
	if ahead, ok := o.clocks.Ahead(); ok {
		s.ClockAhead = &ahead
	}
	s.Warning = o.net.warning()
	if why := checkpoints.Stalled(); s.Warning == "" && why != "" && o.planner.leads() {
		s.Warning = "nothing has become final for over a minute, so lost voters can't be replaced: " + why +
			`; see "When something fails" in docs/OPERATIONS.md, or "When a clock was ahead"`
	}
	s.Rules = o.store.view().Rules()
	s.Destinations = o.forwarder.Status()
	s.Storage = o.net.condition.status()
	s.Joined = o.net.joined.Load()
	s.SnapshotProblem, s.Open = o.host.failed.problem(), o.cfg.Exposed()
	return s, nil
}

// memberList combines raft's configuration with gossip.
func (o *operator) memberList(leader string) []nodeapi.Member {
	var out []nodeapi.Member
	seen := make(map[string]bool)
	for _, s := range o.members.configuration().Servers {
		m := nodeapi.Member{NodeID: fsm.NodeID(string(s.ID)), ServerID: string(s.ID), Suffrage: "voter", LastContact: o.planner.contact(s.ID)}
		m.Removing = o.members.removed(m.NodeID)
		if s.Suffrage != raft.Voter {
			m.Suffrage = "nonvoter"
		}
		m.Leader = m.NodeID == leader
		o.net.describe(&m)
		seen[m.NodeID] = true
		out = append(out, m)
	}
	for _, g := range o.net.gossip.Members() {
		if !seen[g.NodeID] {
			m := nodeapi.Member{NodeID: g.NodeID, Suffrage: "none", LastContact: -1}
			o.net.describe(&m)
			out = append(out, m)
		}
	}
	return out
}

// askFor limits how long a query waits for the other members.
const askFor = time.Second

// Ready implements nodeapi.Operator.
func (o *operator) Ready() error {
	if how := o.board.State().Forked; how != "" {
		return &api.Error{Code: api.NotReady, Message: "the node's chain has forked: " + how, Hint: "use another node, and run `exonode status`"}
	}
	if p := o.phase.Load(); p == Ready {
		since := o.pipeline.Leaderless()
		if since == 0 {
			return nil
		}
		return &api.Error{
			Code:             api.NoLeader,
			Message:          fmt.Sprintf("no leader has been known for %v", since.Round(time.Second)),
			Hint:             "start enough nodes for a quorum of the voters; `exonode status` shows which nodes are up",
			RetryAfterMillis: 500,
		}
	}
	return &api.Error{
		Code:             api.NotReady,
		Message:          fmt.Sprintf("waiting %s (phase %s)", o.waiting.Load(), o.phase.Load()),
		RetryAfterMillis: 500,
	}
}

// AskMembers implements nodeapi.Operator.
func (o *operator) AskMembers(ctx context.Context, status *nodeapi.Status) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { status.Checkpoint = o.checkpoints.Explained(ctx).CheckpointStatus })
	if !o.access.open {
		wg.Go(func() { status.ForgottenTokens = o.tokens.Forgotten(ctx) })
	}
	for i := range status.Members {
		m := &status.Members[i]
		wg.Go(func() {
			if s, err := o.net.stats(ctx, m.NodeID, struct{}{}); err == nil {
				m.State, m.Applied, m.Entries = s.State, s.Applied, s.Entries
				m.Build, m.Rules, m.HoldsRules, m.Storage = s.Build, s.Rules, s.HoldsRules, s.Storage
			}
		})
	}
	wg.Wait()
}

// Purged implements nodeapi.Operator.
func (o *operator) Purged(ctx context.Context, sequence uint64) ([]nodeapi.MemberPurge, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	members := slices.DeleteFunc(o.memberList(""), func(m nodeapi.Member) bool { return m.Suffrage == "none" })
	if len(members) == 0 {
		return nil, &api.Error{Code: api.NotReady, Message: "this node does not have the list of members yet", RetryAfterMillis: 200}
	}
	answers := make([]nodeapi.MemberPurge, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() {
			s, err := o.purged(ctx, m.NodeID, sequence)
			answers[i] = nodeapi.MemberPurge{NodeID: m.NodeID, Name: m.Name, Answers: err == nil, Gone: s.Gone, Problem: s.Problem}
		})
	}
	wg.Wait()
	return answers, nil
}
