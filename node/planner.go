package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/access"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/cluster/clocks"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// planner changes the members while this node leads. It gathers what membership.Plan needs, carries out the
// plan, and answers the callers that wait for a change.
type planner struct {
	*process
	store       *storage
	host        *rafthost.Host
	members     *members.Set
	net         *network
	pipeline    *pipeline.Pipeline
	acts        *acts.Acts
	access      *access.Access
	checkpoints *checkpoints.Service
	clocks      *clocks.Clocks
	// poke wakes runPlans, to plan at once.
	poke chan struct{}
	// largeCommands is set while this node leads, and all members took large commands when they were last asked.
	largeCommands atomic.Bool
	standbys      standbyReports

	mu sync.Mutex // guards the fields below
	// silent holds the peers whose heartbeats fail, and when each one last answered.
	silent map[raft.ServerID]time.Time
	since  time.Time // when this node began to lead; zero if it doesn't
	// joins holds pending join requests by node ID. callers counts the callers that wait for a
	// change to a node. Once all of them have given up, the node isn't added: they already got
	// an error.
	joins   map[string]membership.Member
	callers map[string]int
	// promotions has the callers that want a standby to vote, by its node ID. They are given up as joins are.
	promotions map[string]nodeapi.Caller
	refused    map[string]error // by node ID: why a change has to wait, or was refused
	// noted holds each member's newest recorded state. full holds the number of voters at the time when
	// a node was noted as failed. Both are by node ID.
	noted map[string]membership.PeerState
	full  map[string]int
	// entries has the chain's size of each server that answered when all were last asked.
	entries map[raft.ServerID]uint64
	// goal is the chain's size when this leader first saw the newest removal, and removals the number of those.
	goal     uint64
	removals int
}

func (p *planner) init() *planner {
	p.poke = make(chan struct{}, 1)
	p.silent = make(map[raft.ServerID]time.Time)
	p.joins = make(map[string]membership.Member)
	p.promotions = make(map[string]nodeapi.Caller)
	p.callers = make(map[string]int)
	p.refused = make(map[string]error)
	return p
}

// begin starts a term as the leader. The caller must call end.
func (p *planner) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = time.Now()
	p.noted = make(map[string]membership.PeerState)
	p.full = make(map[string]int)
	clear(p.silent)
	p.entries = nil
	p.removals = -1
}

// recall reads at most recallStates entries, for at most recallFor.
const recallStates, recallFor = 1000, 2 * time.Second

// recall reads the members' recorded states, which carryOut keeps up to date from then on. Entries that are damaged,
// or in an archive that is down, must not keep this node from planning. At worst, a state is recorded again.
func (p *planner) recall(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, recallFor)
	defer cancel()
	seen := make(map[string]bool)
	read := 0
	servers := len(p.members.Configuration().Servers)
	var failed error
	err := newest(ctx, p.store, p.store.head().Size, func(seq uint64, s catalog.ClusterPeerState) bool {
		read++
		if _, member := p.members.Server(s.NodeID); !member || seen[s.NodeID] {
			return read < recallStates
		}
		seen[s.NodeID] = true
		state := membership.PeerState(s.To)
		p.mu.Lock()
		p.noted[s.NodeID] = state
		p.mu.Unlock()
		if state == membership.PeerFailed {
			failed = p.recallVoters(ctx, s.NodeID, seq)
		}
		return failed == nil && len(seen) < servers && read < recallStates
	})
	if err := cmp.Or(err, failed); err != nil && ctx.Err() == nil {
		p.log.Warn("failed to read the recorded states of the members", "error", err)
	}
}

// recallVoters reads how many voters the cluster had when an entry recorded a node's failure.
func (p *planner) recallVoters(ctx context.Context, nodeID string, failure uint64) error {
	return newest(ctx, p.store, failure, func(_ uint64, c catalog.ClusterConfig) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.full[nodeID] = len(c.Voters)
		return false
	})
}

func (p *planner) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = time.Time{}
	p.largeCommands.Store(false)
}

// contact returns the time since this node last heard from a server. It is negative unless this node leads.
func (p *planner) contact(id raft.ServerID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() {
		return -1
	}
	if last, ok := p.silent[id]; ok {
		return time.Since(last)
	}
	return 0
}

// ask records a request about a node. The caller calls the returned function when it stops
// waiting.
func (p *planner) ask(nodeID string, record func()) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.refused, nodeID)
	p.callers[nodeID]++
	record()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.callers[nodeID]--
		if p.callers[nodeID] > 0 {
			return
		}
		delete(p.callers, nodeID)
		delete(p.joins, nodeID)
		delete(p.promotions, nodeID)
		delete(p.refused, nodeID)
	}
}

// refuse returns an error to the callers that wait for a change to a node.
func (p *planner) refuse(nodeID string, why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.callers[nodeID] > 0 {
		p.refused[nodeID] = why
	}
}

func (p *planner) wake() { wait.Wake(p.poke, struct{}{}) }

func (p *planner) observe(o raft.Observation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch d := o.Data.(type) {
	case raft.FailedHeartbeatObservation:
		p.silent[d.PeerID] = d.LastContact
	case raft.ResumedHeartbeatObservation:
		delete(p.silent, d.PeerID)
	}
}

// leads reports whether this node leads and its first barrier has passed.
func (p *planner) leads() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.since.IsZero()
}

// promoting requests a checkpoint as soon as raft has a new voter. Until that checkpoint is
// final, the cluster needs a quorum of the previous voters to confirm it, however many new ones
// there are.
type promoting struct {
	*rafthost.Instance
	confirm func()
}

func (p promoting) AddVoter(id raft.ServerID, addr raft.ServerAddress, previous uint64, timeout time.Duration) raft.IndexFuture {
	f := p.Instance.AddVoter(id, addr, previous, timeout)
	if f.Error() == nil {
		p.confirm()
	}
	return f
}

// runPlans carries out membership plans until ctx ends.
func (p *planner) runPlans(ctx context.Context, r *rafthost.Instance) {
	p.recall(ctx)
	changer := membership.NewChanger(promoting{r, p.checkpoints.Want}, p.sealChange, p.log)
	pilot := membership.Autopilot{Changer: changer, Input: p.planInput, Stats: p.serverStats, Reconcile: reconcileEvery, Log: p.log}
	defer wait.Spawn(ctx, pilot.Run)()
	defer wait.Spawn(ctx, p.watchStandbys)()
	tick := time.NewTicker(planEvery)
	defer tick.Stop()
	for {
		for _, a := range membership.Plan(p.planInput()) {
			p.carryOut(ctx, changer, a)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-p.poke:
		}
	}
}

func (p *planner) carryOut(ctx context.Context, changer *membership.Changer, a membership.Action) {
	if a.Do == membership.DoWait {
		return
	}
	if a.Do == membership.DoRefuse || a.Do == membership.DoHold {
		p.refuse(a.NodeID, fmt.Errorf("%w: %s", membership.ErrRefused, a.Reason))
		return
	}
	voters := p.members.Voters()
	if err := changer.Apply(ctx, a); err != nil {
		if ctx.Err() == nil {
			p.log.Warn("failed to apply membership change", "change", string(a.Do), "server", a.ServerID, "error", err)
		}
		if errors.Is(err, membership.ErrRefused) || errors.Is(err, membership.ErrUnavailable) {
			p.refuse(a.NodeID, err)
		}
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.Record == membership.KindPeerState {
		p.noted[a.NodeID] = a.To
		delete(p.full, a.NodeID)
		if a.To == membership.PeerFailed {
			p.full[a.NodeID] = voters
		}
	}
	if a.Do == membership.DoAdd {
		delete(p.joins, a.NodeID)
	}
}

// sealChange is the membership.Recorder. It commits the entry that explains a change.
func (p *planner) sealChange(ctx context.Context, a membership.Action) error {
	p.mu.Lock()
	joiner, joins := p.joins[a.NodeID]
	p.mu.Unlock()
	var payload any
	switch a.Record {
	case membership.KindPeerAdd:
		if !joins {
			return errors.New("the node no longer asks to join")
		}
		return p.sealPeer(ctx, joiner)
	case membership.KindPeerRemove:
		payload = catalog.ClusterPeerRemove{NodeID: a.NodeID, Name: p.net.nameOf(a.NodeID)}
	case membership.KindPeerState:
		payload = catalog.ClusterPeerState{NodeID: a.NodeID, From: string(a.From), To: string(a.To)}
	case membership.KindPromote:
		if err := p.recordPromoter(a); err != nil {
			return err
		}
		payload = catalog.ClusterPromote{NodeID: a.NodeID}
	case membership.KindDemote:
		payload = catalog.ClusterDemote{NodeID: a.NodeID}
	case membership.KindTransfer:
		payload = catalog.ClusterTransfer{FromNode: p.id, ToNode: a.NodeID}
	default:
		return fmt.Errorf("no event kind for %q", a.Record)
	}
	return p.journal.Commit(ctx, p.pipeline, p.store.view().Gates(), nodeapi.Act{ID: p.journal.ID("change/" + acts.CallID()), Payload: payload})
}

// sealPeer commits the entry for a joining node, on the leader. Each incarnation gets one
// entry, whichever node leads. If policy requires approval, the node isn't added yet, and has
// to ask again.
func (p *planner) sealPeer(ctx context.Context, m membership.Member) error {
	key := admissionKey(m.ServerID)
	slot, known, err := p.store.read(ctx).Find(key)
	switch {
	case err != nil:
		return err
	case !known:
		g := p.net.heard(m.NodeID).Meta
		if g.PeerAddr != m.PeerAddr { // gossip describes another process; the node records its addresses itself
			g = membership.Meta{}
		}
		err = p.journal.Commit(ctx, p.pipeline, p.store.view().Gates(), nodeapi.Act{ID: key.ID, Payload: catalog.ClusterPeerAdd{
			NodeID: m.NodeID, ServerID: m.ServerID, Name: p.net.joinerName(ctx, m), Platform: runtime.GOOS + "/" + runtime.GOARCH,
			PeerAddr: m.PeerAddr, APIAddr: g.APIAddr,
		}})
		if api.CodeOf(err) != api.Escalated {
			return err
		}
		return awaitsAdmission(api.AsError(err).Sequence)
	case slot.State == chain.SlotPending:
		return awaitsAdmission(slot.Sequence)
	case slot.State != chain.SlotSealed:
		return fmt.Errorf("%w: its admission was denied in entry %d", membership.ErrRefused, slot.Sequence)
	}
	return nil
}

// planInput gathers the input for the leader's plan.
func (p *planner) planInput() membership.PlanInput {
	view := p.store.view()
	in := membership.PlanInput{
		Now: time.Now(), Self: string(p.host.ID), GossipSince: p.started,
		Gossip: p.net.countedGossip(), Removed: view.RemovedNodes(),
		Policy: membership.DefaultPolicy(), Stuck: p.checkpoints.Status().Problem != "",
	}
	if !p.cfg.Checkpoints.Off { // without checkpoints, no change can wait for one
		for _, c := range view.Trusted() {
			in.Confirming = append(in.Confirming, c.NodeID)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	in.LeaderSince = p.since
	if len(in.Removed) > p.removals {
		p.removals = len(in.Removed)
		p.goal = view.Head().Size
	}
	in.Goal = p.goal
	in.Noted = maps.Clone(p.noted)
	in.Full = maps.Clone(p.full)
	for _, s := range p.members.Configuration().Servers {
		id := fsm.NodeID(string(s.ID))
		known, _ := view.Node(id)
		// A plan uses name, address and order of joining to recognise a node that replaces another one. Gossip
		// knows a node's name best; the chain remembers it.
		meta := p.net.listing(id).gossip.Meta
		server := membership.Server{
			ServerID: string(s.ID), NodeID: id, Voter: s.Suffrage == raft.Voter, Joined: known.Sequence,
			Name: cmp.Or(meta.Name, known.Name), PeerAddr: cmp.Or(meta.PeerAddr, known.PeerAddr), Entries: p.entries[s.ID],
		}
		if known.CosignKey != "" {
			in.Keyed = append(in.Keyed, server.NodeID)
		}
		if last, ok := p.silent[s.ID]; ok {
			server.Contact = in.Now.Sub(last)
			if last.Before(p.since) {
				server.Contact = -1
			}
		}
		in.Servers = append(in.Servers, server)
	}
	in.Joins = slices.Collect(maps.Values(p.joins))
	in.Promotions = slices.Collect(maps.Keys(p.promotions))
	return in
}

// admit waits until a joining node is in the configuration. It runs on the leader.
func (p *planner) admit(ctx context.Context, m membership.Member) error {
	if !p.host.Current().Leads() {
		return errNotLeader
	}
	if p.store.view().Removed(m.NodeID) {
		return fmt.Errorf("%w: node %s", membership.ErrRemoved, m.NodeID)
	}
	if err := p.checkForgottenRole(ctx, m); err != nil {
		return err
	}
	p.members.Announced(m.NodeID, m.PeerAddr)
	// Take a snapshot first. The joining node has fetched the chain up to a member's head. It
	// can't go back to an older manifest, and would fetch the whole chain again.
	if _, member := p.members.Server(m.NodeID); !member {
		if err := p.host.SnapshotAll(); err != nil {
			p.log.Warn("failed to take a snapshot for a joining node", "joiner", short(m.NodeID), "error", err)
		}
	}
	defer p.ask(m.NodeID, func() { p.joins[m.NodeID] = m })()
	return p.until(ctx, m.NodeID, func() bool {
		s, ok := p.members.Server(m.NodeID)
		return ok && string(s.ID) == m.ServerID
	})
}

// errNotLeader is returned for operations that only the leader can perform.
var errNotLeader = fmt.Errorf("%w: this node is not the leader", membership.ErrUnavailable)

// until wakes the leader's loop, and waits until done returns true or the leader refuses the
// change.
func (p *planner) until(ctx context.Context, nodeID string, done func() bool) error {
	p.wake()
	for !done() {
		p.mu.Lock()
		refused := p.refused[nodeID]
		leading := !p.since.IsZero()
		p.mu.Unlock()
		switch {
		case refused != nil:
			return refused
		case !leading && !p.host.Current().Leads():
			return errNotLeader
		}
		if !wait.For(ctx, 50*time.Millisecond) {
			return fmt.Errorf("%w: %w", membership.ErrUnavailable, ctx.Err())
		}
	}
	return nil
}

// serverStats asks the other servers for their replication progress, for autopilot. It also updates entries and
// largeCommands. Every member holds the leader's commands in memory, and one that doesn't answer may return with a
// lower limit. For a standby, its last answer counts, so that its absence doesn't slow writes.
func (p *planner) serverStats(ctx context.Context, ids []raft.ServerID) map[raft.ServerID]autopilot.ServerStats {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var mu sync.Mutex // guards out, entries and large
	entries := make(map[raft.ServerID]uint64, len(ids))
	large := map[raft.ServerID]bool{p.host.ID: p.store.takesLargeCommands()}
	out := make(map[raft.ServerID]autopilot.ServerStats, len(ids))
	var wg sync.WaitGroup
	for _, id := range ids {
		nodeID := fsm.NodeID(string(id))
		if p.members.Standby(nodeID) {
			mu.Lock()
			large[id] = !p.standbys.of(nodeID).limited
			mu.Unlock()
			continue
		}
		wg.Go(func() {
			asked := time.Now()
			s, err := p.net.stats(ctx, nodeID, struct{}{})
			if err != nil {
				return // autopilot treats a missing server as unhealthy
			}
			p.clocks.Heard(nodeID, time.Unix(0, s.Clock), asked)
			mu.Lock()
			out[id] = autopilot.ServerStats{LastContact: s.Contact, LastTerm: s.Term, LastIndex: s.Index}
			entries[id] = s.Entries
			large[id] = s.LargeCommands
			mu.Unlock()
		})
	}
	wg.Wait()
	anyLimited := slices.ContainsFunc(p.members.Configuration().Servers, func(s raft.Server) bool { return !large[s.ID] })
	p.largeCommands.Store(!anyLimited)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.entries = entries
	return out
}
