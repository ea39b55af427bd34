package pipeline

import (
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/nodeapi"
)

// Release proposes the event of an approved request. The leader calls it after the waiting
// period, or if an earlier leader did not get to it. The state machine commits the event once,
// even if several leaders propose it.
func (p *Pipeline) Release(request uint64) (nodeapi.Pending, error) {
	it, err := p.requestItem(request)
	if err != nil {
		return nil, err
	}
	if err := p.queue.push([]*item{it}); err != nil {
		return nil, err
	}
	return it.pending, nil
}

// requestItem returns the event of a request as an item without a waiting caller.
func (p *Pipeline) requestItem(request uint64) (*item, error) {
	record, err := p.cfg.Record(request)
	if err != nil {
		return nil, fmt.Errorf("read request %d: %w", request, err)
	}
	proposal, err := fsm.Requested(&record)
	if err != nil {
		return nil, err
	}
	pending := &Pending{items: make([]item, 1), acks: make([]nodeapi.Ack, 1), done: make(chan struct{}), forget: p.queue.forget, unsentError: p.noLeader}
	pending.left.Store(1)
	it := &pending.items[0]
	it.proposal, it.pending, it.request = proposal, pending, request
	it.internal, it.bound = true, true
	it.size = fsm.ProposalSize(&it.proposal)
	return it, nil
}

// releasedBy returns the event that an approval releases, or nil if approvals are still missing.
// The event is evaluated against the state after the approval, and travels in the same command.
func (p *Pipeline) releasedBy(view *fsm.View, approval *item, now int64) *item {
	if approval.proposal.Kind != catalog.KindGovernanceApprove || approval.proposal.Workspace != SystemWorkspace {
		return nil
	}
	next, err := view.After(&approval.proposal, now)
	if err != nil {
		return nil // the state machine refuses it too, and says why
	}
	before, after := view.Gates(), next.Gates()
	for _, request := range after.Due().Release {
		if before.Granted(request) == nil {
			continue
		}
		it, err := p.requestItem(request)
		if err != nil {
			p.cfg.Logger.Error("failed to read an approved event", "request", request, "error", err)
			return nil
		}
		it.state.Store(sent)
		if len(p.evaluate(next.Forecast(nil), []*item{it}, now)) == 0 {
			p.cfg.Logger.Warn("an approved event was rejected", "request", request, "error", it.pending.acks[0].Err)
			return nil
		}
		return it
	}
	return nil
}
