package pipeline

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
)

// An item's progress.
const (
	queued    int32 = iota // not sent yet, so it can be cancelled safely
	sent                   // it may be in the log
	cancelled              // abandoned before it was sent; it never will be
	deciding               // its ack is being written
	decided
)

// item is one event in the pipeline.
type item struct {
	proposal fsm.Proposal
	size     int
	ticket   uint64 // order of arrival
	state    atomic.Int32
	// sender selects the item's line. A node's own events share the zero one with callers that name none.
	// inReserve is set if the queue was full when the item arrived.
	sender    nodeapi.Line
	inReserve bool
	// forwarded: a peer has accepted the item into its own queue.
	forwarded bool
	// bound: only this node may propose the item, so it fails if this node is not the leader. A
	// peer forwarded it, or it is a system event that only the leader writes.
	bound bool
	// internal: a node wrote it; it may be in workspace system.
	internal bool
	// urgent: the event declares an emergency, or is the one that an emergency was declared for.
	urgent bool
	// token is the caller's token, for the leader to check. It is never recorded.
	token nodeapi.Secret
	// request is the approved request that lets the event in, or 0.
	request uint64
	// target is the entry that a redaction names. approves is the event of the request that an approval
	// names, or nil if it could not be read. See readAhead.
	target   redacted
	approves *item
	// admitted: the event was checked against the folded state of revision.
	admitted bool
	revision uint64
	// resent: a sender restores the event. screened is the round in which this node examined it, or 0. stripped: it has
	// lost its payload there.
	resent, stripped bool
	screened         uint64
	// markedEpoch is the epoch that first acknowledged a resent event, as its sender says.
	markedEpoch uint64
	// searched is the chain's size at the search of an erasure with a selector, or 0.
	searched uint64
	// uncertain: an attempt was sent, and its outcome is unknown.
	uncertain bool
	// counted: the event's denial was counted, and gets its own entry. It is not counted again if
	// the event is evaluated again.
	counted bool
	// abandoned: the item was sent, and its caller no longer waits.
	abandoned atomic.Bool
	pending   *Pending
	index     int
}

// rank returns the item's rank in the queue. Higher ranks go first.
func (it *item) rank() int {
	if it.urgent {
		return urgentRank
	}
	return int(it.proposal.Priority)
}

func (it *item) amount() amount { return amount{1, it.size} }

// finish records the item's outcome. Later calls have no effect. If the item is uncertain, an error
// that names no entry becomes UnknownOutcome: an earlier attempt may have committed the event,
// or may still do so.
func (it *item) finish(ack nodeapi.Ack) {
	if it.stripped && ack.Err == nil {
		ack = strippedAck(&it.proposal, ack.Sequence)
	}
	ack.Err = Undecided(ack.Err)
	if e, ok := ack.Err.(*api.Error); ok && it.uncertain && !e.HasSequence && e.Code != api.UnknownOutcome {
		ack = nodeapi.Ack{Err: &api.Error{
			Code:             api.UnknownOutcome,
			Message:          "the event was rejected now, but an earlier attempt may have committed it: " + e.Message,
			Hint:             "check the event with `exonode lookup`",
			RetryAfterMillis: e.RetryAfterMillis,
		}}
	}
	if s := it.state.Swap(deciding); s == deciding || s == decided {
		it.state.Store(decided)
		return
	}
	it.pending.acks[it.index] = ack
	it.state.Store(decided)
	if it.pending.left.Add(-1) == 0 {
		close(it.pending.done)
	}
}

func (it *item) fail(err *api.Error) { it.finish(nodeapi.Ack{Err: err}) }

// Pending is a submission in progress. It implements nodeapi.Pending.
type Pending struct {
	items []item
	acks  []nodeapi.Ack
	left  atomic.Int32
	done  chan struct{}
	once  sync.Once
	// forget tells the queue how many items the caller has abandoned.
	forget func(int)
	// unsentError returns why an event was never sent.
	unsentError func() *api.Error
}

// Wait implements nodeapi.Pending. If ctx is cancelled, Wait returns ctx's error alone. If ctx
// times out, the error is nil, and each undecided event gets its own:
//
// - api.NoLeader, if the event was never sent, which it then never will be;
// - api.NotReady instead, if this node has not joined its cluster yet;
// - api.UnknownOutcome, if the event was sent.
func (p *Pending) Wait(ctx context.Context) ([]nodeapi.Ack, error) {
	select {
	case <-p.done:
		return p.acks, nil
	case <-ctx.Done():
	}
	acks := make([]nodeapi.Ack, len(p.items))
	abandoned := 0
	for i := range p.items {
		it := &p.items[i]
		switch {
		case it.state.CompareAndSwap(queued, cancelled):
			acks[i] = nodeapi.Ack{Err: p.unsentError()}
			abandoned++
		case it.state.Load() == decided:
			acks[i] = p.acks[i]
		default:
			it.abandoned.Store(true)
			acks[i] = nodeapi.Ack{Err: errUnknown}
			abandoned++
		}
	}
	p.once.Do(func() { p.forget(abandoned) })
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	return acks, nil
}

var _ nodeapi.Pending = (*Pending)(nil)

var (
	errNoLeader = &api.Error{
		Code:             api.NoLeader,
		Message:          "no leader; the event was not written",
		Hint:             "retry; if it persists, run `exonode status` to check for a quorum",
		RetryAfterMillis: 200,
	}
	errNotReady = &api.Error{
		Code:             api.NotReady,
		Message:          "the node is not in contact with its cluster; the event was not written",
		Hint:             "retry, or use another node; `exonode status` shows what this node is waiting for",
		RetryAfterMillis: 500,
	}
	errUnknown = &api.Error{
		Code:             api.UnknownOutcome,
		Message:          "the request timed out; the event may or may not have been committed",
		Hint:             "retry with the same id, or check the event with `exonode lookup`",
		RetryAfterMillis: 200,
	}
	errNotLeading = &api.Error{
		Code:             api.NoLeader,
		Message:          "this node is not the leader; the event was not written",
		Hint:             "retry",
		RetryAfterMillis: 200,
	}
	errStopping = &api.Error{
		Code:             api.NotReady,
		Message:          "the node is stopping; the event was not written",
		Hint:             "retry on another node",
		RetryAfterMillis: 200,
	}
	errStoppingUnknown = &api.Error{
		Code:    api.UnknownOutcome,
		Message: "the node stopped before the outcome was known; the event may or may not have been committed",
		Hint:    "retry with the same id on another node",
	}
)

// errUnfit returns the error for events on a node that was elected but can't lead.
func errUnfit(why string) *api.Error {
	return &api.Error{
		Code:             api.NoLeader,
		Message:          why + ", so it is transferring leadership to another node; the event was not written",
		Hint:             "retry, or use another node",
		RetryAfterMillis: 200,
	}
}
