package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/cluster/rotation"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

const retrySecret = "start enough nodes for a quorum, and repeat the request with the same secrets"

// RotateSecret implements server.Maintenance. It requires the current secret, since the new one admits nodes:
// the operator's role alone must not give access to the whole chain.
func (m *maintenance) RotateSecret(ctx context.Context, caller nodeapi.Caller, current, next nodeapi.Secret) (missing []string, err error) {
	from, errCurrent := transport.ParseSecret(string(current))
	to, errNext := transport.ParseSecret(string(next))
	if errCurrent != nil || errNext != nil {
		return nil, &api.Error{Code: api.BadField, Message: "current and next must be secrets, as in a cluster file"}
	}
	k := m.net.secret
	if _, quorum := k.sync(ctx, true); !quorum {
		return nil, &api.Error{Code: api.Precondition, Message: "the secret was not rotated: this node can't reach a quorum of the voters", Hint: retrySecret}
	}
	// This node, too, may have missed a removal.
	if _, err := m.reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return nil, &api.Error{Code: api.Precondition, Message: "the secret was not rotated: this node has no leader, or is catching up", Hint: "retry"}
	}
	state := k.known()
	begun, err := state.Check(m.cfg.Cluster.Secret, from, to)
	if err != nil {
		return nil, secretError(err)
	}
	if begun { // the members would finish it by themselves, so that needs no approval
		return m.spreadSecret(ctx, caller, state, to)
	}
	clearance, err := m.acts.Clear(ctx, caller, m.secretIntent(from))
	if err != nil {
		return nil, err
	}
	state, err = k.rotate(from, to)
	if err == nil {
		missing, err = m.spreadSecret(ctx, caller, state, to)
	}
	return missing, m.acts.Report(ctx, clearance, secretError(err))
}

// secretIntent leaves out the new secret, which the operator draws anew after the approval.
func (m *maintenance) secretIntent(current transport.Secret) acts.Intent {
	var members []string
	for _, id := range append(m.members.Others(), m.id) {
		members = append(members, fmt.Sprintf("%s (%s)", m.net.nameOf(id), id))
	}
	slices.Sort(members)
	return acts.Intent{Name: operations.Secret, Arguments: map[string]any{
		"action":  "replace the cluster's secret with one that the requester draws, and give it to these members",
		"retires": current.Fingerprint(), "members": members,
	}}
}

// spreadSecret records a rotation that this node has stored, and passes it on. It returns the members that lack it.
func (m *maintenance) spreadSecret(ctx context.Context, caller nodeapi.Caller, state rotation.State, next transport.Secret) (missing []string, err error) {
	k := m.net.secret
	m.access.RecordOperationAlways(caller, rotation.MethodRotate, fmt.Sprint("generation ", state.Generation))
	if err := k.record(state); err != nil {
		return nil, err
	}
	missing, quorum := k.sync(ctx, false)
	if !quorum {
		wait.Wake(k.doubt, struct{}{})
		return nil, &api.Error{Code: api.Precondition, Message: "the rotation has begun, but no quorum of the voters has stored it yet", Hint: retrySecret}
	}
	k.awaitRecord(ctx)
	if !k.current().Equal(next) {
		return nil, &api.Error{Code: api.Precondition, Message: "another rotation took place at the same time, and replaced this one", Hint: "use the cluster file of that rotation"}
	}
	return missing, nil
}

// secretError converts an error of package rotation for the API.
func secretError(err error) error {
	if errors.Is(err, rotation.ErrNotCurrent) || errors.Is(err, rotation.ErrUsed) {
		return &api.Error{Code: api.BadField, Message: err.Error(), Hint: "pass the newest cluster file with --cluster, and a new name with --out"}
	}
	return err
}

// HookSecret implements nodeapi.HookSecrets. It changes with the cluster's secret.
func (o *operator) HookSecret() []byte { return o.net.secret.current().HookSecret() }
