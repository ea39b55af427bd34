package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/server"
)

// methodRemove is the call by which a node asks the leader to remove a node.
const methodRemove = "remove"

// Remove implements server.Operator.
func (n *Node) Remove(ctx context.Context, caller server.Caller, nodeID string) error {
	for {
		_, err := n.removeAtLeader(ctx, caller, nodeID)
		if api.CodeOf(err) != api.NoLeader {
			return err
		}
		if nodeID == n.identity.NodeID() && errors.Is(n.expelled(ctx, 1), membership.ErrRemoved) {
			return nil // the removal closed our connections before the answer arrived
		}
		// If the leader is being removed, it transfers leadership first. The next leader
		// continues.
		if lastMoment(ctx) || !sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// lastMoment reports whether ctx is about to expire. The caller can still get an error in time.
func lastMoment(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < 500*time.Millisecond
}

// Leave implements server.Operator.
func (n *Node) Leave(ctx context.Context, caller server.Caller) error {
	n.leaving.Add(1)
	if err := n.Remove(ctx, caller, n.identity.NodeID()); err != nil {
		if api.CodeOf(err) == api.Escalated {
			n.leaves.Store(true)
		}
		n.leaving.Add(-1)
		return err
	}
	n.end()
	return nil
}

// end stops a node that has left.
func (n *Node) end() { n.leaveOnce.Do(func() { close(n.leave) }) }

// remove removes a node on behalf of a caller, and waits until the node is out of the
// configuration. It runs on the leader. The entry comes first: once it is committed, by this
// call or by the last approval, any leader carries out the removal (see membership.Plan).
func (n *Node) remove(ctx context.Context, caller server.Caller, nodeID string) (none struct{}, err error) {
	if !n.leads() {
		return none, apiError(errNotLeader)
	}
	// Committing the removal checks this as well. But it may already be committed, or wait for
	// approval.
	if err := n.fsm.View().Gates().Writes(caller.Principal, catalog.KindClusterPeerRemove); err != nil {
		err = pipeline.Refusal(err)
		n.access.refusedAct(caller, catalog.KindClusterPeerRemove, nodeID, err)
		return none, err
	}
	if !n.members.removed(nodeID) { // an earlier attempt may have recorded it
		if err := n.sealRemoval(ctx, caller, nodeID); err != nil {
			return none, err
		}
	}
	defer n.leadership.ask(nodeID, func() {})()
	patience, cancel := context.WithTimeout(ctx, n.patience(ctx))
	defer cancel()
	err = n.until(patience, nodeID, func() bool {
		_, member := n.members.server(nodeID)
		return !member
	})
	switch {
	case errors.Is(err, membership.ErrRefused):
		err = fmt.Errorf("the removal is recorded, and takes effect once it is safe: %w", err)
	case errors.Is(err, context.DeadlineExceeded) && slices.Contains(n.planInput().Confirming, nodeID):
		return none, &api.Error{
			Code: api.Precondition, Message: "the removal is recorded, but the node keeps voting until a final checkpoint confirms the remaining voters; that checkpoint may need its signature",
			Hint: "run `exonode status` to see why checkpoints have stalled; if a clock was ahead, wait until the other clocks have caught up; if too few of the confirming voters are left, use `exonode cluster recover`",
		}
	}
	return none, apiError(err)
}

// sealRemoval records the removal of a node. If the removal requires approval, the error names
// the request. Further callers get the same request.
func (n *Node) sealRemoval(ctx context.Context, caller server.Caller, nodeID string) error {
	if err := membership.MayRemove(n.planInput(), nodeID); err != nil {
		return apiError(err)
	}
	for _, r := range n.fsm.View().Gates().Requests() {
		if r.Workspace == pipeline.SystemWorkspace && r.Kind == catalog.KindClusterPeerRemove && r.Subject == nodeID {
			return acts.WaitsFor("the removal", r.Sequence)
		}
	}
	_, err := n.SealHere(ctx, caller, server.Act{
		ID: "remove/" + nodeID + "/" + acts.CallID(), Subject: nodeID, Payload: catalog.ClusterPeerRemove{NodeID: nodeID, Name: n.nameOf(nodeID)},
	})
	if api.CodeOf(err) == api.Escalated {
		return acts.WaitsFor("the removal", api.AsError(err).Sequence)
	}
	return err
}
