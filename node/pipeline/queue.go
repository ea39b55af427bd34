package pipeline

import (
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// maxUrgent is the maximum number of urgent items in the queue, in addition to all others. There
// are at most gates.MaxReviews emergencies at a time, each for one event.
const maxUrgent = 64

// urgentRank is the rank of urgent items. That of other items is their priority.
const urgentRank = chain.MaxPriority + 1

// minReserve is the reserve of a small queue.
var minReserve = amount{events: 256, bytes: 4 << 20}

// queue holds items in lines. turns.go takes them out.
type queue struct {
	// limit is for all lines together. Beyond it, short lines may use reserve. Above quietLimit, a line is busy.
	limit, reserve, quietLimit amount
	// wake contains one element if there are new items.
	wake chan struct{}

	mu    sync.Mutex // guards the fields below, and the lines
	lines map[lineKey]*line
	// rounds has the lines with queued items, by rank and in the order of their next turns.
	rounds [urgentRank + 1][]*line
	// ordinary counts all items that aren't urgent. inReserve counts those of them that use the reserve.
	ordinary, inReserve amount
	ticket              uint64
	closed              bool
	// bound and urgent are the numbers of such items. abandoned is at least the number of items
	// that callers abandoned since the last call of dropAbandoned.
	bound, urgent, abandoned int

	busyLines int
	// busyAt has the times at which lines were last busy. The old ones were last removed at prunedAt.
	busyAt   map[lineKey]time.Time
	prunedAt time.Time
	// sharedAt is when a quiet line last had events beside a busy one. That has recurred since sharedSince.
	sharedAt, sharedSince time.Time
}

func newQueue(l Limits) *queue {
	return &queue{
		limit:      amount{l.QueueEvents, l.QueueBytes},
		reserve:    amount{max(l.QueueEvents/4, minReserve.events), max(l.QueueBytes/4, minReserve.bytes)},
		quietLimit: amount{busyEvents, l.CommandBytes},
		wake:       make(chan struct{}, 1),
		lines:      make(map[lineKey]*line),
		busyAt:     make(map[lineKey]time.Time),
	}
}

func (q *queue) notify() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// push appends all items or none. They have the same sender.
func (q *queue) push(items []*item) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return errStopping
	}
	fits, inReserve := q.room(items)
	if !fits && q.abandoned > 0 {
		q.dropAbandoned()
		fits, inReserve = q.room(items)
	}
	if !fits {
		return &api.Error{
			Code:             api.QueueFull,
			Message:          "the node's queue is full; nothing in this request was written",
			Hint:             "reduce the send rate, or retry after the given delay",
			RetryAfterMillis: 100,
		}
	}
	var l *line
	for _, it := range items {
		q.ticket++
		it.ticket = q.ticket
		it.inReserve = inReserve
		if l == nil || l.key.rank != it.rank() {
			l = q.lineOf(it)
		}
		q.add(l, it)
	}
	q.notify()
	return nil
}

// room reports whether new items fit, and whether they need the reserve. Urgent items have their own limit.
//
// An empty queue has room for any request. Otherwise one that exceeds the whole queue would be retried for ever.
func (q *queue) room(items []*item) (fits, inReserve bool) {
	var added amount
	for _, it := range items {
		if !it.urgent {
			added = added.plus(it.amount())
		}
	}
	if urgent := len(items) - added.events; urgent > 0 && q.urgent+urgent > maxUrgent {
		return false, false
	}
	if added.events == 0 || q.ordinary.events == 0 || q.ordinary.plus(added).within(q.limit) {
		return true, false
	}
	if items[0].forwarded { // a peer has few groups in flight, and its next group would overtake a refused one
		return true, false
	}
	held := q.heldBy(items[0].sender)
	wanted := held.plus(added)
	fillsQueue := held.events > 0 && !wanted.within(q.limit.half())
	leavesRoom := wanted.within(q.reserve.minus(q.inReserve).half())
	return leavesRoom && !fillsQueue, true
}

// heldBy returns a sender's queued items, without urgent ones.
func (q *queue) heldBy(sender nodeapi.Line) (held amount) {
	for rank := range urgentRank {
		if l := q.lines[lineKey{sender, rank}]; l != nil {
			held = held.plus(l.queued)
		}
	}
	return held
}

// lineOf returns an item's line, and creates it if necessary.
func (q *queue) lineOf(it *item) *line {
	key := lineKey{it.sender, it.rank()}
	l := q.lines[key]
	if l == nil {
		l = &line{key: key}
		q.lines[key] = l
	}
	return l
}

// add appends an item to its line.
func (q *queue) add(l *line, it *item) {
	if len(l.items) == 0 {
		q.rounds[l.key.rank] = append(q.rounds[l.key.rank], l)
	}
	l.items = append(l.items, it)
	q.account(l, it, 1)
	q.review(l)
}

// account updates the totals. n is 1 for an item that enters, and -1 for one that leaves.
func (q *queue) account(l *line, it *item, n int) {
	change := amount{n, n * it.size}
	l.queued = l.queued.plus(change)
	if it.urgent {
		q.urgent += n
	} else {
		q.ordinary = q.ordinary.plus(change)
	}
	if it.inReserve {
		q.inReserve = q.inReserve.plus(change)
	}
	if it.bound {
		q.bound += n
	}
}

// restore returns items to their places in their lines.
func (q *queue) restore(items []*item) {
	if len(items) == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	changed := make(map[*line]bool)
	for _, it := range items {
		l := q.lineOf(it)
		q.add(l, it)
		changed[l] = true
	}
	for l := range changed {
		l.sort()
	}
	q.notify()
}

// forget records that callers abandoned n items. They are removed once there are many, so that a
// full queue isn't scanned each time one caller leaves.
func (q *queue) forget(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.abandoned += n
	if 4*q.abandoned >= q.ordinary.events+q.urgent {
		q.dropAbandoned()
	}
}

// dropAbandoned removes items that their callers abandoned. The caller holds q.mu.
func (q *queue) dropAbandoned() {
	q.remove(func(it *item) bool { return it.state.Load() == cancelled || it.abandoned.Load() })
	q.abandoned = 0
}

// remove removes and returns the items that match. The caller holds q.mu.
func (q *queue) remove(match func(*item) bool) (removed []*item) {
	for rank, round := range q.rounds {
		for _, l := range round {
			l.items = slices.DeleteFunc(l.items, func(it *item) bool {
				if !match(it) {
					return false
				}
				q.account(l, it, -1)
				removed = append(removed, it)
				return true
			})
			q.review(l)
		}
		q.rounds[rank] = slices.DeleteFunc(round, func(l *line) bool { return len(l.items) == 0 })
	}
	return removed
}

// takeBound removes and returns the items that are bound to this node.
func (q *queue) takeBound() []*item {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bound == 0 {
		return nil
	}
	return q.remove(func(it *item) bool { return it.bound })
}

// takeUnsent removes and returns clients' items that are certainly not in the log.
func (q *queue) takeUnsent() []*item {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.remove(func(it *item) bool { return !it.uncertain && !it.internal })
}

// hasUrgent reports whether an urgent item is in the queue.
func (q *queue) hasUrgent() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.urgent > 0
}

func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ordinary.events + q.urgent
}

// size returns the bytes of all items that aren't urgent.
func (q *queue) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ordinary.bytes
}

// close refuses further items and returns the remaining ones.
func (q *queue) close() []*item {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	return q.remove(func(*item) bool { return true })
}
