package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// This file makes sure that a standby gets a vote only on purpose.

// methodPromote is the call by which a node asks the leader to promote a standby.
const methodPromote = "promote"

// promoteFor is how long a promotion waits until it is safe.
const promoteFor = 15 * time.Second

// Promote implements nodeapi.Promoter.
func (o *operator) Promote(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
	_, err := o.promote(ctx, caller, nodeID)
	return err
}

// promote makes a standby a voter on behalf of a caller. It runs on the leader.
func (p *planner) promote(ctx context.Context, caller nodeapi.Caller, nodeID string) (none struct{}, err error) {
	if !p.leads() {
		return none, apiError(errNotLeader)
	}
	// Only leaders write cluster.promote, so the caller needs the rights for the other change of voters.
	if err := p.store.view().Gates().Writes(caller.Principal, catalog.KindClusterPeerRemove); err != nil {
		err = pipeline.Refusal(err)
		p.access.RecordRefusedAct(caller, catalog.KindClusterPromote, nodeID, err)
		return none, err
	}
	server, member := p.members.Server(nodeID)
	switch {
	case !member:
		return none, &api.Error{Code: api.NotFound, Field: "node_id", Message: "no member has the node id " + nodeID}
	case !standby.Marked(server.ID):
		return none, &api.Error{Code: api.Precondition, Message: "the node is no standby", Hint: "other members become voters by themselves"}
	case p.members.Voter(nodeID): // an earlier attempt has succeeded
		return none, nil
	}
	if operations.DeniesPromotion(p.store.view().Gates(), p.id, nodeID, p.journal.Clock().UnixNano()) {
		err := &api.Error{
			Code: api.GateDenied, Message: "the policy denies " + operations.Promotion,
			Hint: "run `exonode policy explain " + operations.Promotion + "` to see why; only an amendment changes that",
		}
		p.access.RecordRefusedAct(caller, catalog.KindClusterPromote, nodeID, err)
		return none, err
	}
	report := p.askStandby(ctx, nodeID)
	p.measure(ctx, &report)
	if !report.answers || !report.heard || report.lag.Behind() {
		return none, &api.Error{
			Code: api.Precondition, Message: "the standby is behind, or does not answer, so its vote could hold up writes",
			Hint: "wait until `exonode status` shows that it has caught up",
		}
	}
	known, _ := p.store.view().Node(nodeID)
	name := p.net.nameOf(nodeID)
	clearance, err := p.acts.Clear(ctx, caller, acts.Intent{
		Name: operations.Promotion, Subject: name,
		Arguments: map[string]any{
			"action": "make the standby " + name + " a voter",
			"name":   name, "node_id": nodeID, "server_id": string(server.ID), "peer_addr": known.PeerAddr,
		},
	})
	if err != nil {
		return none, err
	}
	return none, p.acts.Report(ctx, clearance, p.giveVote(ctx, caller, nodeID))
}

// giveVote has the plan promote a standby, and waits until that is done.
func (p *planner) giveVote(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
	defer p.ask(nodeID, func() { p.promotions[nodeID] = caller })()
	waiting, cancel := context.WithTimeout(ctx, min(patience(ctx), promoteFor))
	defer cancel()
	err := p.until(waiting, nodeID, func() bool { return p.members.Voter(nodeID) })
	if errors.Is(err, context.DeadlineExceeded) {
		return &api.Error{
			Code: api.Precondition, Message: "the standby can't become a voter yet",
			Hint: "it must have checked the chain's verdicts, checkpoints must become final, and no voter may have just failed; run `exonode status`, and retry",
		}
	}
	return apiError(err)
}

// recordPromoter records who has asked for a standby's promotion, since cluster.promote names only the leader.
func (p *planner) recordPromoter(a membership.Action) error {
	if !standby.Marked(a.ServerID) {
		return nil
	}
	p.mu.Lock()
	caller, waits := p.promotions[a.NodeID]
	p.mu.Unlock()
	if !waits {
		return errors.New("the operator no longer asks for the promotion")
	}
	p.access.RecordOperationAlways(caller, catalog.KindClusterPromote, a.NodeID)
	return nil
}

// checkForgottenRole refuses a future voter that has the name or address of a silent standby. The standby has probably
// lost its disk, and with it the stored role.
func (p *planner) checkForgottenRole(ctx context.Context, joiner membership.Member) error {
	standbys := p.members.Standbys()
	if len(standbys) == 0 || standby.Marked(joiner.ServerID) {
		return nil
	}
	name := p.net.joinerName(ctx, joiner)
	for _, id := range standbys {
		known, _ := p.store.view().Node(id)
		sameMachine := id == joiner.NodeID || p.net.nameOf(id) == name || known.PeerAddr == joiner.PeerAddr
		if sameMachine && !p.askStandby(ctx, id).answers {
			return fmt.Errorf("%w: this node has the name or address of the standby %s, but would become a voter; "+
				"start it with --standby, or first run `exonode cluster remove %s`", membership.ErrRefused, p.net.nameOf(id), id)
		}
	}
	return nil
}
