package node

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/node/nodeapi"
)

// Status implements nodeapi.Operator.
func (o *operator) Status(context.Context) (nodeapi.Status, error) {
	head, err := o.reader.Head(context.Background())
	if err != nil {
		return nodeapi.Status{}, err
	}
	phase, _ := o.phase.Load().(Phase)
	s := nodeapi.Status{
		NodeID:       o.id,
		Version:      o.cfg.Version,
		Phase:        string(phase),
		Chain:        o.cfg.Cluster.Genesis.ChainID,
		Head:         head,
		Started:      o.started,
		Time:         o.now(),
		QueueLength:  o.pipeline.QueueLen(),
		AppliedIndex: o.store.ledger.Meta().Applied,
		State:        "none",
	}
	if have, want, ok := o.net.catchup.Progress(); ok {
		s.CatchUp = &nodeapi.Progress{Have: have, Want: want}
	}
	if r := o.host.Current(); r != nil {
		s.State = r.State().String()
		s.Term = r.CurrentTerm()
		s.CommitIndex = o.host.CommitIndex()
		s.LastLogIndex = r.LastIndex()
		s.Leader = o.members.Leader()
	}
	s.Members = o.memberList(s.Leader)
	addLags(s.Members, o.planner.standbys.lags())
	checkpoints := o.checkpoints.Status()
	s.Checkpoint = checkpoints.CheckpointStatus
	if ahead, ok := o.clocks.Ahead(); ok {
		s.ClockAhead = &ahead
	}
	if split := o.net.currentSplit(); split != nil {
		s.OtherWarning = split.text
		s.OtherWarningCode = string(split.code)
	}
	if why := checkpoints.Stalled(); s.OtherWarning == "" && why != "" && o.planner.leads() {
		s.OtherWarning = "nothing has become final for over a minute, so lost voters can't be replaced: " + why +
			`; see "Entries do not become final" in docs/repair/TROUBLESHOOTING.md`
		s.OtherWarningCode = string(health.CodeFinalityStalled)
	}
	o.net.addMismatches(&s)
	s.Rules = o.store.view().Rules()
	if state := o.store.view().Gates(); state.Paced() != 0 {
		if jump, paused := state.Jump(); paused {
			s.ExpiryPaused = &jump
		}
	}
	s.Recoveries = openRecoveries(o.store.view().Gates().Reviews())
	s.Destinations = o.forwarder.Status()
	s.UnusableFiles = o.unusableFiles()
	s.Storage = o.condition.status()
	s.WebhookFailure = webhookFailure(o.webhook)
	if s.Leader == "" {
		s.Storage.LogEnd = o.host.LogEnd()
	}
	s.Joined = o.net.joined.Load()
	s.Joiners = o.net.allJoiners()
	s.BlockingLoss = o.store.blockingLoss()
	s.Rehearsal = o.cfg.Rehearsal
	s.SnapshotProblem = o.host.SnapshotProblem()
	s.Open = o.cfg.Exposed()
	o.addBackupsTo(&s)
	return s, nil
}

// openRecoveries reads no entry, so it never waits for the archive. A review's deadline counts from its chain.recover entry,
// which is stamped just after the previous entry, unless that was in the future.
func openRecoveries(reviews []*gates.Review) (list []nodeapi.OpenRecovery) {
	for _, r := range reviews {
		if r.Operation == catalog.KindChainRecover {
			backTo := time.Unix(0, r.Deadline).Add(-gates.RecoveryReviewTime)
			list = append(list, nodeapi.OpenRecovery{Sequence: r.Sequence, ReviewID: r.ID, BackTo: backTo})
		}
	}
	return list
}

// memberList combines raft's configuration with gossip.
func (o *operator) memberList(leader string) []nodeapi.Member {
	var out []nodeapi.Member
	seen := make(map[string]bool)
	for _, s := range o.net.servers() {
		m := nodeapi.Member{NodeID: fsm.NodeID(string(s.ID)), ServerID: string(s.ID), Suffrage: "voter", LastContact: o.planner.contact(s.ID)}
		m.Removing = o.members.RemovalRecorded(m.NodeID)
		if s.Suffrage != raft.Voter {
			m.Suffrage = "nonvoter"
		}
		m.Standby = standby.Is(s.ID, s.Suffrage == raft.Voter)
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

// describe adds a member's name, addresses and state in gossip.
func (n *network) describe(m *nodeapi.Member) {
	m.Name = n.nameOf(m.NodeID)
	m.Gossip = "unknown"
	if m.NodeID == n.id {
		m.PeerAddr = n.handler.Self().PeerAddr
		m.APIAddr = n.APIAddr()
		m.Gossip = "alive"
		m.Version = n.cfg.Version
		m.Applied = n.store.ledger.Meta().Applied
		return
	}
	l := n.listing(m.NodeID)
	m.PeerAddr = l.peer
	m.APIAddr = l.api
	if l.gossip.NodeID != "" {
		m.Gossip = string(l.gossip.State)
		m.Version = l.gossip.Meta.Version
	}
}

// AskMembers implements nodeapi.Operator.
func (o *operator) AskMembers(ctx context.Context, status *nodeapi.Status) {
	o.askMembers(ctx, status)
	status.Upkeep = o.upkeep.lists(ctx)
	if status.Upkeep != nil {
		o.upkeep.mend(ctx, status.Upkeep.Undelivered)
		state := o.store.view().Gates()
		status.Upkeep.PolicyGaps = append(operations.GapsInForce(state), unguardedDeletions(state)...)
		if keeping := o.upkeep.keeping.Load(); keeping != nil {
			status.Upkeep.Keeping = *keeping
		}
	}
}

// unguardedDeletions offers the second person that a policy from an earlier release may lack.
func unguardedDeletions(state gates.State) []operations.Gap {
	policy := state.Policy()
	if policy == nil || state.Open() || policyfile.AmendedAlone(policy) {
		return nil
	}
	unguarded := policyfile.UnguardedIn(policy)
	if len(unguarded) == 0 {
		return nil
	}
	return []operations.Gap{{
		Name:    unguarded[0],
		Problem: "one person alone can " + unguarded.Actions(),
		Remedy: "To require a second person, save the output of `exonode policy show`, and pass that file to `exonode policy amend`. " +
			"To keep it as it is, first add these overrides: " + unguarded.Overrides("warn") + ".",
	}}
}

// askMembers takes at most askFor.
func (o *operator) askMembers(ctx context.Context, status *nodeapi.Status) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { status.Checkpoint = o.checkpoints.Explained(ctx).CheckpointStatus })
	if !o.access.Open() {
		wg.Go(func() { status.ForgottenTokens = o.tokens.Forgotten(ctx) })
	}
	wg.Go(func() {
		o.store.checkNewLosses(ctx)
		status.BlockingLoss = o.store.blockingLoss()
	})
	wg.Go(func() {
		o.backups.Sync(ctx) // this node may have been away
		o.addBackupsTo(status)
	})
	wg.Go(func() { o.upkeep.sync(ctx) })
	var lags map[string]api.StandbyLag
	var crashes map[string]uint64
	wg.Go(func() { crashes, _ = o.store.crashes(ctx) }) // the status does without entries that it can't read
	for i := range status.Members {
		m := &status.Members[i]
		wg.Go(func() {
			if s, err := o.net.checkedStats(ctx, m.NodeID); err == nil {
				s.copyTo(m)
				if m.Leader {
					status.WebhookFailure = s.Webhook
					lags = s.Standbys
					status.Busiest, _ = o.busiest(ctx, m.NodeID, struct{}{}) // the status does without them
				}
			}
		})
	}
	wg.Wait()
	for i := range status.Members {
		status.Members[i].Crashes = crashes[status.Members[i].NodeID]
	}
	addLags(status.Members, lags)
	o.store.addBehind(ctx, status.Members, o.faults.Now())
	o.net.addMismatches(status)
}

// methodBusiest is the call that asks the leader for the busiest workspaces.
const methodBusiest = "busiest"

// busiestHere serves methodBusiest.
func (o *operator) busiestHere(context.Context, struct{}) ([]nodeapi.WorkspaceLoad, error) {
	return o.pipeline.Busiest(), nil
}
