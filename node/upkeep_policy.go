package node

import (
	"context"
	"slices"

	"github.com/exonode/exonode/gates/operations"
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

// doubtfulMembers returns the members that didn't answer the latest askNodes. They may return with any build.
func (u *upkeep) doubtfulMembers() (m operations.Members) {
	u.mu.Lock()
	answered := u.answered
	u.mu.Unlock()
	for _, id := range u.members.Others() {
		if !answered[id] {
			m.Silent = append(m.Silent, u.net.nameOf(id))
		}
	}
	slices.Sort(m.Silent)
	return m
}
