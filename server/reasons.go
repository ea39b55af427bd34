package server

import (
	"context"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
)

// This file keeps the name of an erased person out of the reasons that people give about the erasure.

// leftOut is recorded in place of a reason with such a name.
const leftOut = "(left out, since it repeats a name from the entries to erase)"

// checkApproval refuses an approval whose reason has such a name.
func (s *service) checkApproval(ctx context.Context, request uint64, reason string) error {
	if !s.node.Reader.RepeatsRequestedName(ctx, reason, request) {
		return nil
	}
	return &api.Error{
		Code: api.BadField, Field: "reason", Message: "the reason repeats a name from the entries to erase, and the chain would keep it for ever",
		Hint: "leave the name out; give a ticket's number instead",
	}
}

// reasonToStop returns the reason to record for ending a request. It refuses nothing, since the erasure might then run.
func (s *service) reasonToStop(ctx context.Context, request uint64, reason string) string {
	if !s.node.Reader.RepeatsRequestedName(ctx, reason, request) {
		return reason
	}
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
		call.ResponseHeader().Add(api.WarningHeader, "your reason is left out: it repeats a name from the entries to erase, and the chain would keep it for ever")
	}
	return leftOut
}
