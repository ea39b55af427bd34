package pipeline

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
)

// Release proposes the event of an approved request. The leader calls it after the waiting
// period, or if an earlier leader did not get to it. The state machine commits the event once,
// even if several leaders propose it.
func (p *Pipeline) Release(request uint64) (nodeapi.Pending, error) {
	return p.ReleaseContext(context.Background(), request)
}

// ReleaseContext is like Release. ctx limits the wait for the request's entry.
func (p *Pipeline) ReleaseContext(ctx context.Context, request uint64) (nodeapi.Pending, error) {
	it, err := p.requestItem(ctx, request)
	if err != nil {
		return nil, err
	}
	if err := p.queue.push([]*item{it}); err != nil {
		return nil, err
	}
	return it.pending, nil
}

// requestItem returns the event of a request as an item without a waiting caller.
func (p *Pipeline) requestItem(ctx context.Context, request uint64) (*item, error) {
	record, err := p.cfg.RecordContext(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("read request %d: %w", request, err)
	}
	proposal, err := fsm.Requested(&record)
	if err != nil {
		return nil, err
	}
	read := item{proposal: proposal}
	if err := p.readAhead(ctx, &read); err != nil {
		return nil, err
	}
	return p.itemFor(request, proposal, read.target), nil
}

// itemFor returns a new item for the event of a request.
func (p *Pipeline) itemFor(request uint64, proposal fsm.Proposal, target redacted) *item {
	pending := &Pending{
		items:       make([]item, 1),
		acks:        make([]nodeapi.Ack, 1),
		done:        make(chan struct{}),
		forget:      p.queue.forget,
		unsentError: p.noLeader,
	}
	pending.left.Store(1)
	it := &pending.items[0]
	it.proposal = proposal
	it.target = target
	it.pending = pending
	it.request = request
	it.internal = true
	it.bound = true
	it.size = fsm.ProposalSize(&it.proposal) + target.size()
	return it
}

// releasedBy returns the event that an approval releases, or nil if approvals are still missing.
// The event is evaluated against the state after the approval, and travels in the same command.
func (p *Pipeline) releasedBy(view *fsm.View, approval *item, now int64) *item {
	it := approval.approves
	if it == nil {
		return nil
	}
	next, err := view.After(&approval.proposal, now)
	if err != nil {
		return nil // the state machine refuses it too, and says why
	}
	if view.Gates().Granted(it.request) == nil || !slices.Contains(next.Gates().Due().Release, it.request) {
		return nil
	}
	// The approval may be evaluated again, while an earlier copy of the event is back in the queue.
	it = p.itemFor(it.request, it.proposal, it.target)
	it.state.Store(sent)
	if len(p.evaluate(next.Forecast(nil), []*item{it}, now)) == 0 {
		p.cfg.Logger.Warn("an approved event was rejected", "request", it.request, "error", it.pending.acks[0].Err)
		return nil
	}
	return it
}
