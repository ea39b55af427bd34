package acts

import (
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
)

// ownRejection returns the entry with which the caller rejected the request of a call, or 0 if there is none.
func (a *Acts) ownRejection(ctx context.Context, caller nodeapi.Caller, request uint64) (uint64, error) {
	if _, pending := a.chain.View().Gates().Request(request); pending {
		return 0, nil
	}
	r, _, err := a.Ended(ctx, request)
	if api.CodeOf(err) == api.NotFound {
		return 0, nil
	}
	if err != nil || !gates.IsPermit(r.Workspace, r.Kind) {
		return 0, err
	}
	e, err := a.load(ctx, calls.ActKey(r.ID))
	if err != nil {
		return 0, err
	}
	h := &e.last.Header
	if e.attempt() == "" || h.Kind != catalog.KindGovernanceReject || h.Principal != caller.Principal {
		return 0, nil
	}
	return h.Sequence, nil
}

// retract takes back the caller's rejection of a call. If the caller has done so before, it returns that entry.
func (a *Acts) retract(ctx context.Context, caller nodeapi.Caller, request, rejection uint64, reason string) (uint64, error) {
	key := calls.RetractKey(request)
	if slot, used, err := a.chain.Slot(key); err != nil || used {
		return slot.Sequence, err
	}
	payload := catalog.GovernanceRetract{RequestSeq: int64(request), Reason: reason}
	ack, err := a.Seal(ctx, caller, nodeapi.Act{ID: key.ID, Payload: payload, Cause: rejection})
	return ack.Sequence, err
}
