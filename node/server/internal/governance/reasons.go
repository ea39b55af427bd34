package governance

import (
	"context"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
)

// This file keeps the name of an erased person out of the reasons that people give about the erasure.

// leftOut is recorded in place of a reason with such a name.
const leftOut = "(left out, since it repeats a name from the entries to erase)"

// leftOutWarning tells the caller so.
const leftOutWarning = "the text of your reason is left out: it repeats a name from the entries to erase, and the chain would keep it for ever"

// reasonToRecord returns the reason to record for a decision about a request. It refuses nothing: the comparison can be wrong,
// and a refusal would block an erasure, or let one run.
func (s *Service) reasonToRecord(ctx context.Context, request uint64, reason string) string {
	if !s.Reader.RepeatsRequestedName(ctx, reason, request) {
		return reason
	}
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
		call.ResponseHeader().Add(api.WarningHeader, leftOutWarning)
	}
	return leftOut
}
