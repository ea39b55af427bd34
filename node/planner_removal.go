package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// methodRemove is the call by which a node asks the leader to remove a node.
const methodRemove = "remove"

// Remove implements nodeapi.Operator.
func (o *operator) Remove(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
	for {
		_, err := o.remove(ctx, caller, nodeID)
		if api.CodeOf(err) != api.NoLeader {
			return err
		}
		if nodeID == o.id && errors.Is(o.net.expelled(ctx, 1), membership.ErrRemoved) {
			return nil // the removal closed our connections before the answer arrived
		}
		// If the leader is being removed, it transfers leadership first. The next leader
		// continues.
		if lastMoment(ctx) || !wait.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// lastMoment reports whether ctx is about to expire. The caller can still get an error in time.
func lastMoment(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < 500*time.Millisecond
}

// Leave implements nodeapi.Operator.
func (o *operator) Leave(ctx context.Context, caller nodeapi.Caller) error {
	o.leaveCalls.Add(1)
	if err := o.Remove(ctx, caller, o.id); err != nil {
		if api.CodeOf(err) == api.Escalated {
			o.leaveAwaitsApproval.Store(true)
		}
		o.leaveCalls.Add(-1)
		return err
	}
	o.retired.Store(true)
	o.endMembership()
	return nil
}

// runExpulsion stops the node once the cluster has removed it, or was recovered without it.
// Otherwise it would serve an outdated chain and wait for a leader forever. Its error wraps
// membership.ErrRemoved, ErrRetiredKey or ErrOlderEpoch. It returns nil if the node was asked to leave.
func (o *operator) runExpulsion(ctx context.Context) error {
	tick := time.NewTicker(expulsionEvery)
	defer tick.Stop()
	leaderless := 0 // consecutive checks
	for {
		leaderless++
		if o.members.Leader() != "" {
			leaderless = 0
		}
		if err := o.net.expelled(ctx, leaderless); err != nil && !o.cfg.Platform.Without.Expulsion && o.leaveCalls.Load() == 0 {
			o.retired.Store(!errors.Is(err, ErrOlderEpoch) && o.net.keysRetired(ctx))
			if o.leaveAwaitsApproval.Load() {
				o.endMembership()
				return nil
			}
			if !o.retired.Load() && !errors.Is(err, ErrOlderEpoch) {
				o.log.Warn("too few members have confirmed that this node's keys are retired, so it keeps them; if they are, delete its directory keys")
			}
			return err
		}
		if !wait.On(ctx, tick.C) {
			return nil
		}
	}
}

// remove removes a node on behalf of a caller, and waits until the node is out of the
// configuration. It runs on the leader. The entry comes first: once it is committed, by this
// call or by the last approval, any leader carries out the removal (see membership.Plan).
func (p *planner) remove(ctx context.Context, caller nodeapi.Caller, nodeID string) (none struct{}, err error) {
	if !p.leads() {
		return none, apiError(errNotLeader)
	}
	// Committing the removal checks this as well. But it may already be committed, or wait for
	// approval.
	if err := p.store.view().Gates().Writes(caller.Principal, catalog.KindClusterPeerRemove); err != nil {
		err = pipeline.Refusal(err)
		p.access.RecordRefusedAct(caller, catalog.KindClusterPeerRemove, nodeID, err)
		return none, err
	}
	if !p.members.RemovalRecorded(nodeID) { // an earlier attempt may have recorded it
		if err := p.sealRemoval(ctx, caller, nodeID); err != nil {
			return none, err
		}
	}
	defer p.ask(nodeID, func() {})()
	waiting, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	err = p.until(waiting, nodeID, func() bool {
		_, member := p.members.Server(nodeID)
		return !member
	})
	in := p.planInput()
	timedOut := errors.Is(err, context.DeadlineExceeded)
	switch obstacle := membership.MayRemove(in, nodeID); {
	case errors.Is(err, membership.ErrRefused):
		err = fmt.Errorf("the removal is recorded, and takes effect once it is safe: %w", err)
	case timedOut && slices.Contains(in.Confirming, nodeID):
		return none, &api.Error{
			Code: api.Precondition, Message: "the removal is recorded, but the node keeps voting until a final checkpoint confirms the remaining voters; that checkpoint may need its signature",
			Hint: "keep the node running, and run `exonode status` to see why checkpoints have stalled, and what to do",
		}
	case timedOut && errors.Is(obstacle, membership.ErrLagging):
		return none, &api.Error{
			Code: api.Precondition, Message: "the removal is recorded, and takes effect once it is safe: " + obstacle.Error(),
			Hint: "keep the node running until it has left `exonode cluster members`",
		}
	}
	return none, apiError(err)
}

// sealRemoval records the removal of a node. If the removal requires approval, the error names
// the request. Further callers get the same request.
func (p *planner) sealRemoval(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
	if err := p.awaitSafeRemoval(ctx, nodeID); err != nil {
		return err
	}
	// A node that is dead or cut off can always be removed.
	if atRisk, answers := p.net.mayHaveLastCopy(ctx, nodeID); atRisk && answers {
		return &api.Error{
			Code: api.Precondition, Message: "the node may have the last copy of some entries: " + lastcopy.Reason,
			Hint: "follow `exonode status` first; if the node must go now, stop it or cut it off, keep its data directory, and run `exonode cluster remove`",
		}
	}
	for _, r := range p.store.view().Gates().Requests() {
		if r.Workspace == pipeline.SystemWorkspace && r.Kind == catalog.KindClusterPeerRemove && r.Subject == nodeID {
			return acts.WaitsFor("the removal", r.Sequence)
		}
	}
	const kind = catalog.KindClusterPeerRemove
	payload, _ := json.Marshal(catalog.ClusterPeerRemove{NodeID: nodeID, Name: p.net.nameOf(nodeID)}) // strings always encode
	_, err := p.acts.SealHere(ctx, caller, nodeapi.Act{
		ID: "remove/" + nodeID + "/" + acts.CallID(), Kind: kind, Payload: json.RawMessage(p.net.withNames(kind, payload)),
	})
	if api.CodeOf(err) == api.Escalated {
		return acts.WaitsFor("the removal", api.AsError(err).Sequence)
	}
	return err
}
