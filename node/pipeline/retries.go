package pipeline

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
)

const (
	// laneEntries is the number of adjacent entries whose retries share a lane. Such entries are usually in one file
	// or object, so they are slow together.
	laneEntries = 1024
	// maxLanes limits the reads in progress.
	maxLanes = 1024
	// slowRead is how long retries wait for one read. A client's stream is answered in order, and a follower has only
	// a few groups in flight, so other events wait behind them.
	slowRead = 500 * time.Millisecond
)

// retries compares events with the entries that have taken their IDs. Such an entry may be in a slow archive, so the
// reads run beside the dispatcher. A retry adds nothing to the chain, and may therefore be answered out of order.
type retries struct {
	mu    sync.Mutex       // guards the fields below, and those of the lanes
	lanes map[uint64]*lane // by sequence / laneEntries; nil once the pipeline has stopped
	// items and bytes count what waits in all lanes.
	items, bytes int
}

// lane has the retries that one goroutine answers, in order.
type lane struct {
	waiting []retry
	// slow is set once the current read has taken longer than slowRead.
	slow bool
}

type retry struct {
	*item
	slot chain.Slot
}

// answerIfKnown takes over an event if the applied chain already uses its ID, and reports whether it did. This keeps
// a duplicate's payload out of raft's log, where an earlier redaction would not remove it. A duplicate reaches the
// state machine only if it is in flight together with the original, and so before any redaction.
func (p *Pipeline) answerIfKnown(it *item) bool {
	slot, taken, err := p.cfg.Find(it.proposal.Key())
	switch {
	case err != nil:
		it.fail(&api.Error{Code: api.Internal, Message: fmt.Sprintf("look up the event by its id: %v", err)})
	case taken:
		p.compare(retry{it, slot})
	}
	return err != nil || taken
}

// compare answers a retry in the background. It doesn't block.
func (p *Pipeline) compare(r retry) {
	all := &p.retries
	number := r.slot.Sequence / laneEntries
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.lanes[number]
	limits := &p.cfg.Limits
	switch {
	case all.lanes == nil:
		r.fail(errStoppingUnknown)
	case l != nil && l.slow:
		r.fail(r.uncompared(tooSlow))
	case l == nil && len(all.lanes) >= maxLanes, all.items >= limits.QueueEvents, all.bytes >= limits.QueueBytes:
		r.fail(r.uncompared("too many retries are waiting"))
	default:
		if l == nil {
			l = new(lane)
			all.lanes[number] = l
			go p.runLane(number, l) // it ends with p.ctx
		}
		l.waiting = append(l.waiting, r)
		all.items++
		all.bytes += r.size
	}
}

const tooSlow = "the entry is slow to read"

// uncompared returns the error for a retry whose entry isn't at hand. Clients repeat the event.
func (r retry) uncompared(why string) *api.Error {
	return &api.Error{
		Code:    api.UnknownOutcome,
		Message: fmt.Sprintf("id %q is already used by entry %d, and the event can't be compared with it now: %s", r.proposal.ID, r.slot.Sequence, why),
		Hint:    "retry with the same id; if it persists, run `exonode status`",
		// With this delay, a follower returns the error instead of retrying, which would delay other events.
		RetryAfterMillis: longRetry.Milliseconds(),
	}
}

// runLane answers the retries of a lane until it is empty.
func (p *Pipeline) runLane(number uint64, l *lane) {
	all := &p.retries
	for {
		seq, ok := all.next(number, l)
		if !ok {
			return
		}
		ctx, cancel := context.WithTimeout(p.ctx, slowRead)
		record, err := p.cfg.RecordContext(ctx, seq)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			all.setSlow(l, true)
			_, _ = p.cfg.RecordContext(p.ctx, seq) // until the entry is in the ledger's cache, or the read fails
			all.setSlow(l, false)
			continue
		}
		if r, ok := all.take(l); ok {
			p.answerRetry(r, &record, err)
		}
	}
}

// answerRetry answers a retry, given the result of reading its entry.
func (p *Pipeline) answerRetry(r retry, record *chain.Record, err error) {
	var result fsm.Result
	if err == nil {
		result, err = p.cfg.View().Known(&r.proposal, r.slot, record)
	}
	if lost, ok := errors.AsType[*chain.LostError](err); ok { // repeating the event would never help
		e := &api.Error{
			Code:        api.NotComparable,
			Reason:      api.EventRefused,
			Sequence:    r.slot.Sequence,
			HasSequence: true,
			Hint:        "use a new id",
			Message:     fmt.Sprintf("id %q is already used by entry %d, which can't be read: %v", r.proposal.ID, r.slot.Sequence, lost),
		}
		if r.slot.State == chain.SlotSealed {
			e.Reason = api.EventErased
		}
		r.fail(e)
		return
	}
	if err != nil {
		r.fail(r.uncompared(err.Error()))
		return
	}
	if result.Status == fsm.Conflict && isStripped(record) { // a conflict would advise a new ID
		r.finish(strippedAck(&r.proposal, result.Sequence))
		return
	}
	if result.Status == fsm.Conflict && r.stripped && r.slot.State == chain.SlotSealed {
		// Only a lost history has erased the event. Its sender keeps the copy, in case this entry is lost too.
		r.stripped = false
		result.Status = fsm.Duplicate
	}
	r.finish(ackOf(p.cfg.View(), &r.proposal, &result))
}

// setSlow fails the retries of a lane, and says whether later ones fail at once too.
func (all *retries) setSlow(l *lane, slow bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l.slow = slow
	all.fail(l, tooSlow)
}

// take removes a lane's first retry, unless stop has failed it.
func (all *retries) take(l *lane) (r retry, ok bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(l.waiting) == 0 {
		return retry{}, false
	}
	return all.pop(l), true
}

// next returns the entry that the lane's first waiting caller needs. If there is none, it closes the lane.
func (all *retries) next(number uint64, l *lane) (seq uint64, ok bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for len(l.waiting) > 0 && l.waiting[0].abandoned.Load() {
		all.pop(l)
	}
	if len(l.waiting) == 0 {
		delete(all.lanes, number)
		return 0, false
	}
	return l.waiting[0].slot.Sequence, true
}

// pop removes a lane's first retry. The caller holds all.mu.
func (all *retries) pop(l *lane) retry {
	r := l.waiting[0]
	l.waiting[0] = retry{}
	l.waiting = l.waiting[1:]
	all.items--
	all.bytes -= r.size
	return r
}

// fail removes and fails the retries of a lane. The caller holds all.mu.
func (all *retries) fail(l *lane, why string) {
	for len(l.waiting) > 0 {
		r := all.pop(l)
		r.fail(r.uncompared(why))
	}
}

// stop fails all retries, and later ones too.
func (all *retries) stop() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, l := range all.lanes {
		all.fail(l, "the node is stopping")
	}
	all.lanes = nil
}
