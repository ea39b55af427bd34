package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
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
	// surveyTime is how long one of several members may take to report its progress.
	surveyTime = reconnectTime + time.Second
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

// RotateNodeKeys implements server.Maintenance. An earlier rotation finishes first, and doesn't count: its
// keys may be the ones that leaked. The exception is that of underPermits.
func (m *maintenance) RotateNodeKeys(ctx context.Context, caller nodeapi.Caller, nodeIDs []string) ([]api.NodeKeyResult, error) {
	var members []*keyMember
	for _, id := range nodeIDs {
		id = cmp.Or(id, m.id)
		if err := m.checkMember(id); err != nil {
			return nil, err
		}
		members = append(members, &keyMember{change: keyChange{NodeID: id}})
	}
	// The same members make the same request in any order, and each is rotated once.
	slices.SortFunc(members, func(a, b *keyMember) int { return strings.Compare(a.change.NodeID, b.change.NodeID) })
	members = slices.CompactFunc(members, func(a, b *keyMember) bool { return a.change.NodeID == b.change.NodeID })

	ctx, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	// Without a quorum, the new keys could not be recorded.
	if _, err := m.reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return nil, notRotated("no leader responded")
	}
	m.surveyKeys(ctx, members)
	permits, err := m.acts.OpenOperations(ctx, caller, operations.NodeKeys)
	if err != nil {
		return nil, err
	}
	rotations, rest := underPermits(members, permits)
	var wg sync.WaitGroup
	for _, r := range append(rotations, m.newRotations(caller, rest)...) {
		wg.Go(func() { m.rotateKeys(ctx, caller, r) })
	}
	wg.Wait()

	results := make([]api.NodeKeyResult, len(members))
	for i, member := range members {
		results[i].NodeID = member.change.NodeID
		if member.err != nil {
			results[i].Error = new(api.AsError(member.err).JSON())
		} else {
			results[i].Earlier = member.earlier
		}
	}
	return results, nil
}

// surveyKeys sets each member's progress and next change, or its error.
func (m *maintenance) surveyKeys(ctx context.Context, members []*keyMember) {
	if len(members) > 1 { // a member that hangs must leave the others their time
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, surveyTime)
		defer cancel()
	}
	var wg sync.WaitGroup
	for _, member := range members {
		wg.Go(func() {
			id := member.change.NodeID
			p, err := m.keysOf(ctx, id)
			if err != nil {
				member.err = notRotated(err.Error())
			}
			known, _ := m.store.view().Node(id)
			member.progress = p
			member.change = keyChange{CosignKey: known.CosignKey, Name: m.net.nameOf(id), NodeID: id, Rotation: p.Rotations + 1}
		})
	}
	wg.Wait()
}

// newRotations returns one rotation for all the members if one request can serve them, and otherwise one for each.
func (m *maintenance) newRotations(caller nodeapi.Caller, members []*keyMember) (rotations []keyRotation) {
	var parts []acts.Intent
	for _, member := range members {
		rotations = append(rotations, newRotation(member))
		parts = append(parts, keyIntent(member.change))
	}
	if whole := newRotation(members...); len(members) > 1 && m.acts.OneRequestServes(caller, keyIntent(whole.changes...), parts) {
		return []keyRotation{whole}
	}
	return rotations
}

// rotateKeys passes the gate, makes a rotation, and sets its members' errors. The permit stays open while one of its
// changes is left, so that the caller can finish without another approval.
func (m *maintenance) rotateKeys(ctx context.Context, caller nodeapi.Caller, r keyRotation) {
	clearance, err := m.acts.Clear(ctx, caller, keyIntent(r.changes...))
	if err != nil {
		for _, member := range r.members {
			member.err = err
		}
		return
	}
	m.replaceKeys(ctx, caller, r.members)
	isLeft := func(c keyChange) bool {
		if i := slices.IndexFunc(r.members, func(member *keyMember) bool { return member.change.NodeID == c.NodeID }); i >= 0 {
			return r.members[i].err != nil
		}
		known, _ := m.store.view().Node(c.NodeID)
		return known.CosignKey == c.CosignKey && m.checkMember(c.NodeID) == nil
	}
	if !slices.ContainsFunc(r.changes, isLeft) {
		_ = m.acts.Report(ctx, clearance, nil) // it returns only the operation's own failure
	}
}

// replaceKeys has members make their changes at the same time, and sets their errors.
func (m *maintenance) replaceKeys(ctx context.Context, caller nodeapi.Caller, members []*keyMember) {
	var wg sync.WaitGroup
	for _, member := range members {
		wg.Go(func() { member.err = m.driveRotation(ctx, caller, member.change, member.progress) })
	}
	wg.Wait()
}

// driveRotation has a member, whose progress is p, make a change. It waits until that is done.
func (m *maintenance) driveRotation(ctx context.Context, caller nodeapi.Caller, c keyChange, p keyProgress) error {
	n := c.Rotation
	for p.Rotations < n || p.Rotations == n && !p.Settled {
		if !wait.For(ctx, askKeysEvery) {
			return &api.Error{
				Code: api.Precondition, Message: "the node's keys were not confirmed in time; a rotation that has begun finishes by itself",
				Hint: "run `exonode status` to see which nodes do not cosign, then repeat the request",
			}
		}
		next, err := m.nodeKey(ctx, c.NodeID, n)
		if refusal, ok := errors.AsType[*transport.RemoteError](err); ok && refusal.Code == transport.CodeRefused {
			return notRotated(refusal.Message)
		}
		if err != nil {
			continue
		}
		if p.Rotations < n && next.Rotations >= n {
			m.access.RecordOperation(caller, operations.Named(operations.NodeKeys).Record, c.NodeID)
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
