package server

import (
	"context"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/unguarded"
)

// This file follows a request or a call through the chain. It reads without a guard, so callers must ask visibility
// before they show what it finds.

// callHistory is the history of a call's permit.
type callHistory struct {
	calls.History
	// first is the entry with the gate's first verdict.
	first *chain.Entry
}

// historyOfCall returns the history of a call's permit. It is empty if the call has none, or another request took its ID.
func (g *guardedNode) historyOfCall(ctx context.Context, call *chain.Header) (callHistory, error) {
	c, err := calls.HistoryOf(ctx, unguarded.Entries{Node: g.Node}, calls.PermitKeyOf(call))
	if err != nil || c.Last == nil {
		return callHistory{}, err
	}
	first := c.Last
	if c.Request != 0 && c.Request != first.Header.Sequence {
		if first, err = (unguarded.Entries{Node: g.Node}).EntryAt(ctx, c.Request); err != nil {
			return callHistory{}, err
		}
	}
	kind, subject, _ := describe.Called(call)
	h := &first.Header
	if !slices.Contains(h.Causes, call.Sequence) || h.Subject != gates.PermitSubject(call.Workspace, kind, call.Source, subject) {
		return callHistory{}, nil
	}
	return callHistory{c, first}, nil
}

// callOf returns the entry with the arguments of a permit that a principal requested. It returns nil if the permit
// names none, or one that isn't its own.
func (g *guardedNode) callOf(ctx context.Context, permit *chain.Event, principal string) (*chain.Record, error) {
	seq, ok := describe.Linked(permit)
	if !ok {
		return nil, nil
	}
	record, err := g.Node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	if h, err := chain.DecodeHeader(record.Header); err != nil || !describe.Belongs(&h, permit, principal) {
		return nil, err
	}
	return &record, nil
}
