package acts

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// eraseBatch is the number of redactions that the leader submits at a time.
	eraseBatch = 1000
	// eraseEvery is the interval at which it looks for new erasures, and eraseAgain the delay after a failure.
	eraseEvery = 50 * time.Millisecond
	eraseAgain = 2 * time.Second
)

// RunErasures carries out the erasures in the chain until ctx ends. It runs on the leader. It saves no progress: a new
// leader starts at the beginning of each list, and skips the entries whose redaction is in the index.
//
// Each erasure has its own goroutine, so that one which waits for the archive delays no other.
func (a *Acts) RunErasures(ctx context.Context, log *slog.Logger) {
	running := make(map[uint64]bool)
	ended := make(chan uint64)
	defer func() {
		for range len(running) {
			<-ended
		}
	}()
	for {
		view := a.chain.View()
		for _, e := range view.Gates().Erasures() {
			if !running[e.Sequence] {
				running[e.Sequence] = true
				go func() {
					if err := a.carryOut(ctx, &e); err != nil && ctx.Err() == nil {
						log.Warn("failed to finish an erasure; will retry", "erasure", e.Sequence, "error", err)
						wait.For(ctx, eraseAgain)
					}
					ended <- e.Sequence
				}()
			}
		}
		select {
		case <-ctx.Done():
			return
		case seq := <-ended:
			delete(running, seq)
		case <-a.chain.Grown(view.Head().Size):
			wait.For(ctx, eraseEvery) // a busy chain grows all the time
		}
	}
}

// carryOut redacts the entries of an erasure that can be redacted, and records its end.
func (a *Acts) carryOut(ctx context.Context, e *gates.Erasure) error {
	list, err := seqlist.Parse(e.Entries, e.Sequence)
	if err != nil {
		return err
	}
	kept := 0
	for batch := range slices.Chunk(slices.Collect(list.All()), eraseBatch) {
		left, err := a.redactBatch(ctx, e, batch)
		if err != nil {
			return err
		}
		kept += len(left)
	}
	end := nodeapi.Act{
		ID:      endID(e.Sequence),
		Cause:   e.Sequence,
		Payload: catalog.ChainEraseEnd{Erasure: int64(e.Sequence), Kept: int64(kept)},
	}
	return a.commitOwn(ctx, []nodeapi.Act{end})
}

// redactBatch redacts some entries of an erasure, and returns those that still have no redaction.
func (a *Acts) redactBatch(ctx context.Context, e *gates.Erasure, batch []uint64) ([]uint64, error) {
	left, err := a.unredacted(batch)
	if err != nil || len(left) == 0 {
		return nil, err
	}
	if err := a.redactFor(ctx, e, left); err != nil {
		return nil, err
	}
	return a.unredacted(left)
}

// unredacted returns those of some entries that have no redaction.
func (a *Acts) unredacted(seqs []uint64) (left []uint64, _ error) {
	for _, seq := range seqs {
		_, slot, err := a.attempt(sourceRedaction, redactionID(seq))
		if err != nil {
			return nil, err
		}
		if slot.State != chain.SlotSealed {
			left = append(left, seq)
		}
	}
	return left, nil
}

// redactFor redacts some entries of an erasure, except those that must stay for now or whose header is lost.
func (a *Acts) redactFor(ctx context.Context, e *gates.Erasure, seqs []uint64) error {
	view := a.chain.View()
	seqs = slices.DeleteFunc(slices.Clone(seqs), func(seq uint64) bool {
		_, lost := view.Losses().Of(seq, true)
		return lost
	})
	var acts []nodeapi.Act
	err := a.eachTarget(ctx, view, nil, seqs, func(t *target) error {
		if t.erasure != 0 && e.Covers(t.sequence()) {
			payload := t.payload(e.Reason)
			payload.Erasure = int64(e.Sequence)
			acts = append(acts, nodeapi.Act{ID: t.id, Cause: e.Sequence, Payload: payload})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return a.commitOwn(ctx, acts)
}

// commitOwn commits acts in the leader's own name. It ignores an act whose ID was taken, or that a hold or a review has
// overtaken: the caller finds the outcome in the index.
func (a *Acts) commitOwn(ctx context.Context, acts []nodeapi.Act) error {
	proposals := make([]fsm.Proposal, len(acts))
	state := a.chain.View().Gates()
	for i, act := range acts {
		kind := catalog.KindOf(act.Payload)
		payload, err := json.Marshal(act.Payload)
		if err != nil {
			return fmt.Errorf("encode %s: %w", kind, err)
		}
		proposals[i] = fsm.Proposal{Principal: fsm.NodePrincipal(a.cfg.NodeID), Event: chain.Event{
			Workspace:   catalog.SystemWorkspace,
			Source:      sourceRedaction,
			ID:          act.ID,
			Kind:        kind,
			Subject:     state.Subject(kind, payload),
			Payload:     payload,
			ContentType: "application/json",
			Causes:      []uint64{act.Cause},
		}}
	}
	pending, err := a.cfg.Pipeline.SubmitActs(ctx, proposals)
	if err != nil {
		return err
	}
	acks, err := pending.Wait(ctx)
	ignored := []api.Code{api.Conflict, api.Escalated, api.Held, api.Precondition}
	for _, ack := range acks {
		if ack.Err != nil && !slices.Contains(ignored, api.CodeOf(ack.Err)) {
			return ack.Err
		}
	}
	return err
}
