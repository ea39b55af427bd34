package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/access"
	"github.com/exonode/exonode/node/access/tokenuse"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/cluster/clocks"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/erasure/backupreports"
	"github.com/exonode/exonode/node/erasure/confirmations"
	"github.com/exonode/exonode/node/erasure/purge"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// operator implements nodeapi.Operator, except for the log's key. It reports the state of the other parts, and
// owns this node's departure from the cluster.
type operator struct {
	*process
	store       *storage
	host        *rafthost.Host
	members     *members.Set
	net         *network
	planner     *planner
	reader      *reader
	pipeline    *pipeline.Pipeline
	acts        *acts.Acts
	access      *access.Access
	tokens      *tokenuse.Tracker
	upkeep      *upkeep
	condition   *condition
	webhook     *webhook.Sender
	forwarder   *forward.Forwarder
	clocks      *clocks.Clocks
	now         func() time.Time
	checkpoints *checkpoints.Service
	remove      acts.Operation[string, struct{}]
	transfer    acts.Operation[string, struct{}]
	promote     acts.Operation[string, struct{}]
	purged      memberCall[uint64, purge.State]
	busiest     memberCall[struct{}, []nodeapi.WorkspaceLoad]
	keptCopies  memberCall[uint64, keptCopies]
	refill      memberCall[refillRequest, api.Refilled]

	backups       *backupreports.Tracker
	confirmations *confirmations.Service

	// membership is cancelled by endMembership once the node has left the cluster. The node then stops.
	membership    context.Context
	endMembership context.CancelFunc
	// leaveCalls counts the calls of Leave that are running or have succeeded. Such a call stops the node itself.
	leaveCalls atomic.Int32
	// leaveAwaitsApproval is set if a request to leave waits for approval.
	leaveAwaitsApproval atomic.Bool
	// retired is set if the node stops because the cluster has retired its keys.
	retired atomic.Bool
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
	r := o.host.Current()
	if !r.Leads() {
		return none, &api.Error{Code: api.Precondition, Message: "the leader has just changed", Hint: "retry"}
	}
	to, member := o.members.Server(nodeID)
	if nodeID != "" && !member {
		return none, &api.Error{Code: api.NotFound, Field: "node_id", Message: "no member has the node id " + nodeID}
	}
	if nodeID == o.id {
		return none, &api.Error{Code: api.Precondition, Message: "node " + nodeID + " is already the leader"}
	}
	if o.members.Standby(nodeID) {
		return none, &api.Error{Code: api.Precondition, Message: "a standby can't lead", Hint: "first make it a voter with `exonode cluster promote`"}
	}
	if err := r.Transfer(to); err != nil {
		return none, &api.Error{Code: api.Precondition, Message: fmt.Sprintf("leadership was not transferred: %v", err), Hint: "retry"}
	}
	o.access.RecordOperation(caller, catalog.KindClusterTransfer, nodeID)
	return none, nil
}

// askFor limits how long a query waits for the other members.
const askFor = time.Second

// Ready implements nodeapi.Operator.
func (o *operator) Ready() error {
	if how := o.board.State().Forked; how != "" {
		return &api.Error{Code: api.NotReady, Message: "the node's chain has forked: " + how, Hint: "use another node, and run `exonode status`"}
	}
	if o.board.State().Barred {
		return copies.ErrBarred
	}
	if p := o.phase.Load(); p == Ready {
		since := o.pipeline.Leaderless()
		if since == 0 {
			return o.pipeline.CheckFloor()
		}
		return &api.Error{
			Code:             api.NoLeader,
			Message:          fmt.Sprintf("no leader has been known for %v", since.Round(time.Second)),
			Hint:             "start enough nodes for a quorum of the voters; `exonode status` shows which nodes are up",
			RetryAfterMillis: 500,
		}
	}
	what, hint := o.waitsFor()
	return &api.Error{
		Code:             api.NotReady,
		Message:          fmt.Sprintf("waiting %s (phase %s)", what, o.phase.Load()),
		Hint:             hint,
		RetryAfterMillis: 500,
	}
}
