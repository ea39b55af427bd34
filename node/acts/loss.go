package acts

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/losses"
	"github.com/exonode/exonode/node/nodeapi"
)

// RecordLoss implements nodeapi.Losses.
func (a *Acts) RecordLoss(ctx context.Context, caller nodeapi.Caller, ranges chain.Losses, reason string) (uint64, error) {
	view, err := a.current(ctx)
	if err != nil {
		return 0, err
	}
	encoded := ranges.Encode()
	if _, err := chain.ParseLosses(fmt.Appendf(nil, `{"ranges":%s}`, encoded), view.Head().Size); err != nil {
		return 0, &api.Error{Code: api.BadField, Field: "ranges", Message: err.Error()}
	}
	loss := catalog.ChainLoss{Reason: reason}
	if err := json.Unmarshal(encoded, &loss.Ranges); err != nil {
		return 0, err
	}
	id, slot, err := a.attempt(sourceRedaction, fmt.Sprintf("loss/%.12x", sha256.Sum256(encoded)))
	switch {
	case err != nil:
		return 0, err
	case slot.State == chain.SlotPending:
		return 0, WaitsFor("recording the loss", slot.Sequence)
	case slot.State == chain.SlotSealed:
		return slot.Sequence, a.chain.AwaitSize(ctx, slot.Sequence+1)
	}
	if err := losses.Check(losses.Of(a.cfg.Storage(ctx)), ranges); err != nil {
		return 0, a.refuse(caller, loss, "", &api.Error{
			Code: api.Precondition, Field: "ranges", Message: err.Error(),
			Hint: "run `exonode status` to see the archive's faults; `exonode cluster refill-archive` uploads what the nodes still have",
		})
	}
	ack, err := a.seal(ctx, caller, sourceRedaction, nodeapi.Act{ID: id, Payload: loss})
	if api.CodeOf(err) == api.Escalated {
		err = WaitsFor("recording the loss", api.AsError(err).Sequence)
	}
	return ack.Sequence, err
}

// stillLost refuses the approval of a request to record a loss if the data has turned up since it was opened.
func (a *Acts) stillLost(ctx context.Context, r *gates.Request) error {
	if r.Workspace != catalog.SystemWorkspace || r.Kind != catalog.KindChainLoss {
		return nil
	}
	record, err := a.chain.Record(ctx, r.Sequence)
	if err != nil {
		return err
	}
	event, err := chain.DecodeEnvelope(record.Beside)
	if err != nil {
		return fmt.Errorf("request %d: %w", r.Sequence, err)
	}
	ranges, err := chain.ParseLosses(event.Payload, r.Sequence)
	if err == nil {
		err = losses.Check(losses.Of(a.cfg.Storage(ctx)), ranges)
	}
	if err != nil {
		return &api.Error{
			Code:    api.Precondition,
			Message: err.Error(),
			Hint:    "reject the request if the archive has been refilled; `exonode status` shows its faults",
		}
	}
	return nil
}

// LostBy implements nodeapi.Losses.
func (a *Acts) LostBy(r *chain.Record) uint64 {
	all := a.chain.View().Losses()
	if _, covered := all.Of(r.Sequence, false); !covered {
		return 0
	}
	e, ok, _ := chain.ErasableOf(r)
	loss, lost := all.Explains(e)
	if !ok || !lost {
		return 0
	}
	hasPayload := r.Beside != nil || (!e.Beside && r.Envelope != nil)
	if hasPayload {
		return 0
	}
	_, redaction, _ := a.attempt(sourceRedaction, redactionID(r.Sequence)) // after an error, nothing shows that it was redacted
	if redaction.State == chain.SlotSealed && redaction.Sequence < loss.Entry {
		return 0
	}
	return loss.Entry
}
