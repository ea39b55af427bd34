package acts

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/holds"
	"github.com/exonode/exonode/node/erasure/resent"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// This file lets erasures reach the events that durable senders keep, and may send again after a recovery.

// NewScreen implements pipeline.Config.NewScreen.
func (a *Acts) NewScreen() pipeline.Screen { return a.resent.NewScreen().Strips }

// erasuresWithSelectors implements resent.Config.Erasures.
func (a *Acts) erasuresWithSelectors(ctx context.Context, view *fsm.View, from uint64) (all []resent.Erasure, _ error) {
	seqs := waitingErasures(view)
	pending := len(seqs)
	for record, err := range a.chain.Scan(nodeapi.WithBrief(ctx), erasureEntries, from, view.Head().Size, false) {
		if err != nil {
			return nil, err
		}
		seqs = append(seqs, record.Sequence)
	}
	for i, seq := range seqs {
		r, err := a.recordedErasure(ctx, seq)
		if err != nil {
			return nil, err
		}
		if r.selector != nil {
			all = append(all, resent.Erasure{Sequence: seq, Selector: r.selector, Pending: i < pending})
		}
	}
	return all, ctx.Err()
}

// oldestHold implements resent.Config.OldestHold.
func (a *Acts) oldestHold(ctx context.Context, view *fsm.View, e *chain.Entry) (oldest uint64, _ error) {
	ids, err := a.selectors.Holding(ctx, e)
	if err != nil {
		return 0, err
	}
	for _, h := range holds.Covering(view.Gates(), &e.Header, nil) {
		ids = append(ids, h.ID)
	}
	for _, id := range ids {
		_, slot, err := a.attempt(sourceRedaction, holdPrefix+id)
		if err != nil {
			return 0, err
		}
		placed := max(slot.Sequence, 1) // a hold whose entry isn't found counts as the oldest
		oldest = min(cmp.Or(oldest, placed), placed)
	}
	return oldest, nil
}

// planSelector finds out what an erasure must remember. If that has a selection, it adds the matches that have arrived since
// the caller's preview to those that the erasure leaves: a sender may have restored them.
func (a *Acts) planSelector(ctx context.Context, of *nodeapi.Targets) (*resent.Plan, error) {
	plan, err := a.resent.Plan(ctx, of.Selected)
	if err != nil || plan == nil || plan.Selection == nil || of.Selected.Later == nil {
		return plan, err
	}
	of.Related, err = of.Selected.Later(ctx)
	return plan, err
}

// noteSelector says whether the surveyed erasure would remember a selector.
func (s *survey) noteSelector(plan *resent.Plan) {
	s.remember = plan
	allStay := len(s.free) == 0 && s.Erased == 0 && s.obstacle != nil // the erasure is refused
	if plan != nil && (len(s.free) > 0 || plan.Repeats == nil && !allStay) {
		s.SelectorUntil = plan.Selector.Until
	}
}

// addSelector adds what an erasure must remember to its payload. searched is the chain's size at its search.
func (a *Acts) addSelector(ctx context.Context, payload *erasePayload, plan *resent.Plan, searched uint64) error {
	if plan == nil {
		return nil
	}
	payload.Selector = &plan.Selector
	if plan.Selection == nil {
		return nil
	}
	payload.Searched = searched
	if err := a.cfg.SelectorKeys.Seal(ctx, payload.Selector, plan.Selection); err != nil {
		return &api.Error{Code: api.NoLeader, Message: fmt.Sprintf("nothing was erased: %v", err), Hint: "retry; if it persists, run `exonode status`"}
	}
	return nil
}

// redactionsPerAnswer limits the redactions that one call of ErasedOf reads, and erasedWithin its time.
const (
	redactionsPerAnswer = 5000
	erasedWithin        = 2 * time.Second
)

// ErasedOf implements nodeapi.Erasures.
func (a *Acts) ErasedOf(ctx context.Context, principal string, from, since uint64) (erased []uint64, until uint64, _ error) {
	size := a.chain.View().Head().Size
	redactions := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind}
	act := gates.ActOf(redactions.Workspace, redactions.Kind)
	began := time.Now()
	read := 0
	for record, err := range a.chain.Scan(ctx, redactions, min(max(from, since), size), size, false) {
		if err != nil {
			return nil, 0, err
		}
		if read == redactionsPerAnswer || read > 0 && time.Since(began) > erasedWithin {
			return erased, record.Sequence, nil
		}
		read++
		e, err := record.Decode()
		if err != nil {
			return nil, 0, err
		}
		if e.Envelope == nil {
			continue
		}
		seq, err := act.Target(e.Envelope.Payload)
		if err != nil || seq < from {
			continue
		}
		target, err := a.entry(nodeapi.WithBrief(ctx), seq)
		if err != nil {
			return nil, 0, err
		}
		if target.Header.Principal == principal {
			erased = append(erased, seq)
		}
	}
	return erased, size, ctx.Err()
}
