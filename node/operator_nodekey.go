package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

const (
	// methodNodeKey asks a member to begin its n-th rotation of its keys, and returns keyProgress. A
	// rotation closes the member's connections, so the call doesn't wait, and may be repeated.
	methodNodeKey = "node-key"
	// askKeysEvery is the interval between those calls.
	askKeysEvery = 50 * time.Millisecond
	// reconnectTime is how long a member may be unreachable before it counts as down.
	reconnectTime = 2 * time.Second
)

// ErrRetiredKey means that the data directory is a copy from before a rotation of the node's keys.
var ErrRetiredKey = errors.New("the members refuse this node's key, since it was rotated")

// keyProgress is the result of checkpoints.Service.OwnKeys.
type keyProgress struct {
	Rotations int
	Settled   bool
}

// rotateOwnKeys serves methodNodeKey.
func (m *maintenance) rotateOwnKeys(_ context.Context, n int) (p keyProgress, err error) {
	if m.cfg.Checkpoints.Off {
		err = errors.New("it makes no checkpoints, so it can't confirm new keys")
	} else {
		//exonode:exempt the member that asks has passed the gate
		err = m.checkpoints.RotateOwnKeys(n)
	}
	if err != nil {
		return p, &transport.RemoteError{Code: transport.CodeRefused, Message: err.Error()}
	}
	p.Rotations, p.Settled = m.checkpoints.OwnKeys()
	return p, nil
}

// RotateNodeKey implements server.Maintenance. An earlier rotation finishes first, and doesn't count: its
// keys may be the ones that leaked.
func (m *maintenance) RotateNodeKey(ctx context.Context, caller nodeapi.Caller, nodeID string) error {
	nodeID = cmp.Or(nodeID, m.id)
	if err := m.checkMember(nodeID); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	// Without a quorum, the new keys could not be recorded.
	if _, err := m.reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return notRotated("no leader responded")
	}
	p, err := m.keysOf(ctx, nodeID)
	if err != nil {
		return notRotated(err.Error())
	}
	known, _ := m.store.view().Node(nodeID)
	name := m.net.nameOf(nodeID)
	clearance, err := m.acts.Clear(ctx, caller, acts.Intent{
		Name: operations.NodeKeys, Subject: name,
		Arguments: map[string]any{
			"action": "replace the identity and cosigning keys of " + name,
			"name":   name, "node_id": nodeID, "rotation": p.Rotations + 1, "cosign_key": known.CosignKey,
		},
		Result: map[string]string{"cosign_proof": ""}, // the node's own entry has the new keys
	})
	if err != nil {
		return err
	}
	return m.acts.Report(ctx, clearance, m.replaceKeys(ctx, caller, nodeID, p))
}

// replaceKeys has a member, whose progress is p, make its next rotation. It waits until that is done.
func (m *maintenance) replaceKeys(ctx context.Context, caller nodeapi.Caller, nodeID string, p keyProgress) error {
	n := p.Rotations + 1
	for p.Rotations < n || p.Rotations == n && !p.Settled {
		if !wait.For(ctx, askKeysEvery) {
			return &api.Error{
				Code: api.Precondition, Message: "the node's keys were not confirmed in time; a rotation that has begun finishes by itself",
				Hint: "run `exonode status` to see which nodes do not cosign, then repeat the request",
			}
		}
		next, err := m.nodeKey(ctx, nodeID, n)
		if refusal, ok := errors.AsType[*transport.RemoteError](err); ok && refusal.Code == transport.CodeRefused {
			return notRotated(refusal.Message)
		}
		if err != nil {
			continue
		}
		if p.Rotations < n && next.Rotations >= n {
			m.access.RecordOperation(caller, operations.Named(operations.NodeKeys).Record, nodeID)
		}
		p = next
	}
	return nil
}

// keysOf asks a member for its progress. It retries briefly, since a rotation of this node's own keys may have just
// closed the connection.
func (m *maintenance) keysOf(ctx context.Context, nodeID string) (keyProgress, error) {
	for until := time.Now().Add(reconnectTime); ; {
		p, err := m.nodeKey(ctx, nodeID, 0)
		lost := errors.Is(err, transport.ErrUnreachable) || errors.Is(err, transport.ErrInterrupted)
		if !lost || time.Now().After(until) || !wait.For(ctx, askKeysEvery) {
			return p, err
		}
	}
}

func notRotated(why string) error {
	return &api.Error{Code: api.Precondition, Message: fmt.Sprint("the node's keys were not rotated: ", why), Hint: "run `exonode status`"}
}
