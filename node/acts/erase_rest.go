package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// An erasure leaves the entries that must stay, as under a legal hold. These are its rest. The cluster never erases them
// by itself later: that takes a new erasure, with its own approval.

// erasureEntries selects the erasures of a chain.
var erasureEntries = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainErase}

// endID returns the ID of the entry that ends an erasure.
func endID(erasure uint64) string { return fmt.Sprintf("erased/%d", erasure) }

// endOf returns the entry that has ended an erasure, or 0.
func (a *Acts) endOf(erasure uint64) (uint64, error) {
	slot, _, err := a.chain.Slot(chain.Key{Workspace: catalog.SystemWorkspace, Source: sourceRedaction, ID: endID(erasure)})
	if err != nil || slot.State != chain.SlotSealed {
		return 0, err
	}
	return slot.Sequence, nil
}

// targets returns all entries that the erasure selected.
func (r *recordedErasure) targets() nodeapi.Targets {
	listed := slices.Collect(r.entries.All())
	listed = slices.AppendSeq(listed, r.kept.All())
	slices.Sort(listed)
	// Only a search in payloads leaves entries of the cluster's own in kept.
	return nodeapi.Targets{Sequences: listed, Searched: true, Recorded: &r.search}
}

// aftermath tells an erasure's own work from what has happened to its entries since. api.Erasure explains the fields.
type aftermath struct {
	// end is the entry that has ended the erasure, or 0.
	end          uint64
	ownRedaction uint64
	rest, later  int
}

func (m *aftermath) add(t *target) {
	ended := m.end != 0
	switch {
	case ended && t.free():
		m.rest++
	case ended && t.redaction > m.end:
		m.later++
	default:
		m.ownRedaction = max(m.ownRedaction, t.redaction)
	}
}

// RestOf implements nodeapi.ErasureHistory. It returns the erased entries too, since a copy of one may have arrived later.
func (a *Acts) RestOf(ctx context.Context, seq uint64) (nodeapi.Targets, error) {
	if _, err := a.current(ctx); err != nil {
		return nodeapi.Targets{}, err
	}
	r, err := a.recordedErasure(ctx, seq)
	if err != nil {
		return nodeapi.Targets{}, err
	}
	slot, _, err := a.chain.Slot(r.key)
	if err != nil {
		return nodeapi.Targets{}, err
	}
	if slot.State != chain.SlotSealed {
		return nodeapi.Targets{}, errorAt(seq, api.Precondition, fmt.Sprintf("request %d has erased nothing, so it has no rest", seq),
			fmt.Sprintf("`exonode request show %d` says what became of it", seq))
	}
	r.search.Others = 0 // these counted the entries that it erased
	r.search.OtherSubjects = 0
	r.search.InReason = 0 // the new erasure has its own
	return r.targets(), nil
}

// remaining returns the entries that an erasure has left, and that still have no redaction. It reads none of them.
func (a *Acts) remaining(ctx context.Context, seq uint64, r *recordedErasure) ([]uint64, error) {
	end, err := a.endOf(seq)
	if err != nil || end == 0 {
		return nil, err
	}
	if err := a.chain.AwaitSize(ctx, end+1); err != nil {
		return nil, err
	}
	e, err := a.entry(ctx, end)
	if err != nil {
		return nil, err
	}
	var outcome catalog.ChainEraseEnd
	known := e.Envelope != nil && json.Unmarshal(e.Envelope.Payload, &outcome) == nil
	if known && outcome.Kept == 0 { // it redacted all that it set out to
		return a.unredacted(slices.Collect(r.kept.All()))
	}
	return a.unredacted(r.targets().Sequences)
}

// BlockedErasures implements nodeapi.ErasureHistory.
func (a *Acts) BlockedErasures(ctx context.Context, held func(*chain.Entry) bool) (blocked []nodeapi.BlockedErasure, _ error) {
	view := a.chain.View()
	for record, err := range a.chain.Scan(ctx, erasureEntries, 0, view.Head().Size, false) {
		if err != nil {
			return nil, err
		}
		r, err := a.recordedErasure(ctx, record.Sequence)
		if err != nil {
			return nil, err
		}
		left, err := a.remaining(ctx, record.Sequence, &r)
		if err != nil {
			return nil, err
		}
		b := nodeapi.BlockedErasure{Sequence: cmp.Or(r.request, record.Sequence)}
		err = a.eachTarget(ctx, view, nil, left, func(t *target) error {
			if t.redaction == 0 && held(t.entry) {
				b.Entries++
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if b.Entries > 0 {
			blocked = append(blocked, b)
		}
	}
	return blocked, nil
}
