package acts

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// holdPrefix begins the ID of the entry that places a hold.
const holdPrefix = "hold/"

// AddHold implements nodeapi.Acts. An ID belongs to one hold forever, so that a call that is resent
// after the release does not restore the hold.
func (a *Acts) AddHold(ctx context.Context, caller nodeapi.Caller, h catalog.ChainHold) (uint64, error) {
	id, slot, active, err := a.hold(ctx, holdPrefix, h.HoldID)
	switch {
	case err != nil:
		return 0, err
	case slot.State != chain.SlotSealed:
		h.Scope = scope(&h)
		ack, err := a.seal(ctx, caller, sourceRedaction, nodeapi.Act{ID: id, Payload: h})
		if api.CodeOf(err) == api.Conflict && ctx.Err() == nil { // another call has just used the ID
			return a.AddHold(ctx, caller, h)
		}
		return ack.Sequence, err
	case active != gates.Hold{ID: h.HoldID, Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, From: h.From, To: h.To, Reason: h.Reason}:
		return 0, holdIDUsed(h.HoldID, slot.Sequence)
	}
	return slot.Sequence, nil
}

// holdIDUsed returns the error for an ID that the hold of an earlier entry has.
func holdIDUsed(id string, placed uint64) error {
	e := errorAt(placed, api.Conflict, fmt.Sprintf("id %q is already used by another hold", id), "use another id")
	e.Field = "hold.id"
	return e
}

// ReleaseHold implements nodeapi.Acts.
func (a *Acts) ReleaseHold(ctx context.Context, caller nodeapi.Caller, holdID, reason string) (uint64, error) {
	id, slot, active, err := a.hold(ctx, "release/", holdID)
	if err != nil || slot.State == chain.SlotSealed {
		return slot.Sequence, err
	}
	release := catalog.ChainRelease{HoldID: holdID, Reason: reason}
	if active.ID == "" {
		return 0, a.refuse(caller, release, holdID, &api.Error{
			Code: api.NotFound, Field: "id", Message: fmt.Sprintf("there is no active hold %q", holdID), Hint: "run `exonode hold list` to see the active holds",
		})
	}
	ack, err := a.seal(ctx, caller, sourceRedaction, nodeapi.Act{ID: id, Payload: release})
	if api.CodeOf(err) == api.Conflict { // another call has just released the hold
		return api.AsError(err).Sequence, nil
	}
	return ack.Sequence, err
}

// hold returns the attempt to add or release a hold, and the hold if it is active. It returns an error if the
// attempt waits for approval.
func (a *Acts) hold(ctx context.Context, prefix, holdID string) (id string, slot chain.Slot, active gates.Hold, err error) {
	if _, err = a.current(ctx); err != nil {
		return id, slot, active, err
	}
	id, slot, err = a.attempt(sourceRedaction, prefix+holdID)
	switch slot.State {
	case chain.SlotPending:
		err = WaitsFor("the operation", slot.Sequence)
	case chain.SlotSealed:
		err = a.chain.AwaitSize(ctx, slot.Sequence+1)
	}
	active, _ = a.chain.View().Gates().LegalHold(holdID)
	return id, slot, active, err
}

// scope describes in words what a hold covers.
func scope(h *catalog.ChainHold) string {
	var words []string
	for _, part := range [][2]string{{"workspace", h.Workspace}, {"source", h.Source}, {"kind", h.Kind}} {
		if part[1] != "" {
			words = append(words, part[0]+" "+part[1])
		}
	}
	if h.From != 0 {
		words = append(words, "from "+time.Unix(0, h.From).UTC().Format(time.RFC3339Nano))
	}
	if h.To != 0 {
		words = append(words, "before "+time.Unix(0, h.To).UTC().Format(time.RFC3339Nano))
	}
	if len(words) == 0 {
		return "everything"
	}
	return strings.Join(words, ", ")
}
