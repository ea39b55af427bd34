package acts

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/selectors"
	"github.com/exonode/exonode/node/nodeapi"
)

// HoldEntries implements nodeapi.ListedHolds.
func (a *Acts) HoldEntries(ctx context.Context, caller nodeapi.Caller, h nodeapi.ListedHold) (held nodeapi.HeldEntries, _ error) {
	id, slot, active, err := a.hold(ctx, holdPrefix, h.ID)
	view := a.chain.View()
	extends := slot.State == chain.SlotSealed
	switch {
	case err != nil:
		return held, err
	case extends && active.Listed == 0:
		return held, holdIDUsed(h.ID, slot.Sequence)
	case extends:
		if err := view.Gates().CheckExtension(h.ID); err != nil {
			return held, &api.Error{Code: api.Precondition, Field: "id", Message: err.Error(), Hint: "place a new hold, with another id"}
		}
	}
	added, gone, err := a.toList(ctx, view, caller, h)
	if err != nil {
		return held, err
	}
	held = nodeapi.HeldEntries{Sequence: slot.Sequence, Listed: active.Listed + len(added), Added: len(added), Gone: gone}
	if h.Preview || held.Listed == 0 {
		return held, nil
	}
	selector, err := a.sealSelector(ctx, h, func(seq uint64) bool {
		_, isNew := added[seq]
		_, isListed := slices.BinarySearch(view.Gates().ListedBy(h.ID), seq)
		return isNew || isListed
	})
	if err != nil || len(added) == 0 && selector == nil {
		return held, err
	}
	entries := slices.Sorted(maps.Keys(added))
	if len(entries) == 0 { // the act must list an entry, even if it only adds the selector
		entries = selector.Anchors[:1]
	}
	payload := selectors.Payload{Selector: selector, Ends: h.Selection == nil}
	payload.ChainHold = catalog.ChainHold{
		HoldID:  h.ID,
		Reason:  h.Reason,
		Scope:   "a list of " + plural.Of(len(entries), "entry"),
		To:      gates.ListedHoldTo,
		Entries: seqlist.Format(entries),
		Extends: extends,
	}
	if selector != nil {
		payload.Scope += ", and later entries that match its filters"
		held.Replaces = len(selector.Replaces) > 0
	}
	if extends {
		if id, err = a.extensionID(slot.Sequence, &payload); err != nil {
			return held, err
		}
	}
	ack, err := a.seal(ctx, caller, sourceRedaction, nodeapi.Act{ID: id, Kind: catalog.KindChainHold, Payload: payload})
	if api.CodeOf(err) == api.Conflict && ctx.Err() == nil { // another call has just used the ID
		return a.HoldEntries(ctx, caller, h)
	}
	if err != nil {
		return held, err
	}
	held.Sequence = ack.Sequence
	held.Overtaken, err = a.countGone(added)
	return held, err
}

// toList returns the entries that a hold must add to its list, with all copies of their payloads. It leaves out the permanent
// ones, and counts those that are gone.
func (a *Acts) toList(ctx context.Context, view *fsm.View, caller nodeapi.Caller, h nodeapi.ListedHold) (_ map[uint64]chain.Erasable, gone int, _ error) {
	listed := view.Gates().ListedBy(h.ID)
	room := view.Gates().RoomToList(caller.Principal)
	added := make(map[uint64]chain.Erasable)
	err := a.eachTarget(ctx, view, nil, h.Sequences, func(t *target) error {
		e, erasable, err := chain.ErasableOf(&t.entry.Record)
		if err != nil { // a request whose own payload can't be read: when in doubt, keep it
			e = chain.Erasable{Sequence: t.sequence(), Workspace: catalog.SystemWorkspace}
			erasable = true
		}
		_, known := slices.BinarySearch(listed, t.sequence())
		switch {
		case !erasable || known:
		case t.redaction != 0 || view.Expiry().Covers(e):
			gone++
		case len(added) == room:
			return nodeapi.NoRoomToList(room)
		default:
			added[t.sequence()] = e
		}
		return nil
	})
	return added, gone, err
}

// extensionID returns the ID for adding entries to the hold that an entry placed. Equal calls get the same ID, so that they
// open one request.
func (a *Acts) extensionID(placed uint64, p *selectors.Payload) (string, error) {
	asked := []byte(p.Entries)
	if p.Selector != nil {
		asked = append(asked, p.Selector.Box...)
	}
	sum := blake3.Sum256(asked)
	id, slot, err := a.attempt(sourceRedaction, fmt.Sprintf("extend-hold/%d/%x", placed, sum[:16]))
	if slot.State == chain.SlotPending {
		return "", WaitsFor("the operation", slot.Sequence)
	}
	return id, err
}

// countGone returns how many of some payloads are redacted or have expired.
func (a *Acts) countGone(payloads map[uint64]chain.Erasable) (int, error) {
	expiry := a.chain.View().Expiry()
	left, err := a.unredacted(slices.Sorted(maps.Keys(payloads)))
	if err != nil {
		return 0, err
	}
	left = slices.DeleteFunc(left, func(seq uint64) bool { return expiry.Covers(payloads[seq]) })
	return len(payloads) - len(left), nil
}
