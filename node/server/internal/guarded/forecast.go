package guarded

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/erasure/forecast"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Forecast counts what expires, and what a change would delete. It passes over all entries, but returns none.
// Only Retention and Entry apply the caller's rights. Ask Visibility.MayPreview before showing the other counts.
type Forecast struct {
	reader *Reader
	chain  forecast.Chain
}

// Forecast returns the forecast at a consistency, which is linearizable if nil. Each pass over the index takes a turn.
func (g *Reader) Forecast(ctx context.Context, c *exonodev1.Consistency, turn limit.Turn) (*Forecast, error) {
	if _, err := g.AwaitConsistency(ctx, c); err != nil {
		return nil, err
	}
	view := g.View()
	if view.Gates().Policy() == nil {
		return nil, &api.Error{Code: api.NotReady, Message: "the chain has no policy yet"}
	}
	all := forecast.Chain{Index: sharedIndex{g.node, turn}, State: view.Gates(), Size: view.Head().Size, Now: g.Now()}
	return &Forecast{reader: g, chain: all}, nil
}

// addLaterHeld makes the counts treat the later matches of holds as held. That may take long.
func (f *Forecast) addLaterHeld(ctx context.Context) error {
	return f.addLaterHeldIn(ctx, f.chain.State)
}

// addLaterHeldIn is addLaterHeld for the holds of a state.
func (f *Forecast) addLaterHeldIn(ctx context.Context, state gates.State) error {
	later, err := f.reader.node.LaterHeld(ctx, state, f.chain.Size)
	for _, h := range later.State.LegalHolds() {
		f.chain.State = f.chain.State.WithListed(h.ID, later.State.ListedBy(h.ID))
	}
	return err
}

// State returns the governance state at the time of the forecast.
func (f *Forecast) State() gates.State { return f.chain.State }

// Size returns the chain's size at the time of the forecast.
func (f *Forecast) Size() uint64 { return f.chain.Size }

// Amendment counts what a new policy would delete. document is its file, or nil.
func (f *Forecast) Amendment(ctx context.Context, next *gates.Policy, document []byte) (api.Deletion, error) {
	if !slices.Equal(f.chain.State.Policy().Retain, next.Retain) {
		if err := f.addLaterHeld(ctx); err != nil {
			return api.Deletion{}, err
		}
	}
	return f.chain.Amendment(ctx, next, document)
}

// Release counts what the release of a hold would delete.
func (f *Forecast) Release(ctx context.Context, hold string) (api.Deletion, error) {
	// A hold on a whole workspace saves the search for what other holds keep there, but only while it lasts.
	if h, _ := f.chain.State.LegalHold(hold); h.Listed == 0 {
		if err := f.addLaterHeldIn(ctx, f.chain.State.WithoutHold(hold)); err != nil {
			return api.Deletion{}, err
		}
	} else if err := f.addLaterHeld(ctx); err != nil {
		return api.Deletion{}, err
	}
	return f.chain.Release(ctx, hold)
}

// Resumption counts what would be deleted if expiry resumed.
func (f *Forecast) Resumption(ctx context.Context) (api.Deletion, error) {
	if err := f.addLaterHeld(ctx); err != nil {
		return api.Deletion{}, err
	}
	return f.chain.Resumption(ctx)
}

// Loss counts what the record of a loss would give up.
func (f *Forecast) Loss(ctx context.Context, ranges chain.Losses) (api.Deletion, error) {
	return f.chain.Loss(ctx, ranges)
}

// BlockedErasures returns the erasures that a hold has blocked. heldTwice reports whether another hold also covers some of the
// entries that they have left.
func (f *Forecast) BlockedErasures(ctx context.Context, hold string) (_ []nodeapi.BlockedErasure, heldTwice bool, _ error) {
	blocked, err := f.reader.node.BlockedErasures(ctx, func(e *chain.Entry) bool {
		covering := holdsOf(f.chain.State, e)
		held := !e.Lacks() && slices.ContainsFunc(covering, func(h gates.Hold) bool { return h.ID == hold })
		heldTwice = heldTwice || held && len(covering) > 1
		return held
	})
	return blocked, heldTwice, err
}

// Retention reports on the periods in force, with the events and holds that the caller may see.
func (f *Forecast) Retention(ctx context.Context) (api.Retention, error) {
	soon, cancel := context.WithTimeout(ctx, laterWithin)
	defer cancel()
	_ = f.addLaterHeld(soon) // the report then counts some held payloads as due, but they still stay
	v := f.reader.Visibility(ctx)
	return f.seenWith(v).Retention(ctx, v.EventTest())
}

// Entry tells a reader of an entry how long that keeps its payload, under the holds that the caller may see.
func (f *Forecast) Entry(ctx context.Context, seq uint64) (api.EntryRetention, error) {
	record, err := f.reader.Record(ctx, seq)
	if err != nil {
		return api.EntryRetention{}, err
	}
	entry, err := record.Decode()
	if err != nil {
		return api.EntryRetention{}, err
	}
	holding, err := f.reader.node.HoldingLater(ctx, &entry)
	if err != nil {
		return api.EntryRetention{}, err
	}
	for _, id := range holding {
		f.chain.State = f.chain.State.WithListed(id, []uint64{seq})
	}
	seen := f.seenWith(f.reader.Visibility(ctx))
	var ids []string
	for _, h := range holdsOf(seen.State, &entry) {
		ids = append(ids, h.ID)
	}
	return seen.Entry(&entry, ids)
}

// seenWith returns the chain without the holds that a caller may not see.
func (f *Forecast) seenWith(v visibility.Visibility) *forecast.Chain {
	seen := f.chain
	seen.State = v.DropHiddenHolds(seen.State)
	return &seen
}

// sharedIndex lets only a few callers at a time pass over the index.
type sharedIndex struct {
	forecast.Index
	turn limit.Turn
}

// Outlines implements forecast.Index.
func (x sharedIndex) Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error {
	end, err := x.turn.Take(ctx)
	if err != nil {
		return err
	}
	defer end()
	return x.Index.Outlines(ctx, from, to, visit)
}

// RequestedChange returns a pending request that the caller may see, and the change that it asks for.
func (g *Reader) RequestedChange(ctx context.Context, request uint64) (api.DeletionRequest, *gates.Request, error) {
	_, r, err := g.Waiting(ctx, request, nil)
	if err != nil {
		return api.DeletionRequest{}, nil, err
	}
	if !forecast.Previews(r.Workspace, r.Kind) {
		return api.DeletionRequest{}, nil, &api.Error{
			Code: api.BadField, Field: "request",
			Message: fmt.Sprintf("request %d doesn't amend the policy, release a hold, record a loss or resume expiry", r.Sequence),
			Hint:    "for an erasure, use GET " + api.ErasuresPath + "/{sequence}",
		}
	}
	record, err := g.node.Record(ctx, r.Sequence)
	if err != nil {
		return api.DeletionRequest{}, nil, err
	}
	p, err := fsm.Requested(&record)
	if err != nil {
		return api.DeletionRequest{}, nil, err
	}
	change, err := forecast.ChangeOf(p.Kind, p.Payload)
	return change, r, err
}
