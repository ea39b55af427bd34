package node

import (
	"context"
	"errors"
	"slices"

	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/transport"
)

// This file finds out how far the members enforce the policy.

// Enforcement implements nodeapi.Enforcer.
func (u *upkeep) Enforcement(ctx context.Context) operations.Enforcement {
	state := u.store.view().Gates()
	if state.Policy() != nil && operations.Selected(state.Policy()) != nil {
		u.askNodes(ctx, 0)
	}
	return operations.Assess(state, u.doubtfulMembers())
}

// answered reports whether an error of askNode still tells what a member enforces. Release 0.4.0 lacks that method.
func answered(err error) bool {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	return err == nil || ok && remote.Code == transport.CodeUnknownMethod
}

// doubtfulMembers goes by the members' latest answers alone, since a node may return with any build.
func (u *upkeep) doubtfulMembers() (m operations.Members) {
	u.mu.Lock()
	guards := u.guards
	u.mu.Unlock()
	for _, id := range u.members.Others() {
		enforces, known := guards[id]
		if !known {
			m.Silent = append(m.Silent, u.net.nameOf(id))
		} else if !enforces {
			m.Old = append(m.Old, u.net.nameOf(id))
		}
	}
	slices.Sort(m.Silent)
	slices.Sort(m.Old)
	return m
}
