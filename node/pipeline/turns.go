package pipeline

import (
	"maps"
	"slices"
	"time"
)

// This file decides which queued items go next. docs/decisions/0031-turns.md gives the reasons.

const (
	// turnEvents is the most that a line adds to a group before the next line has its turn.
	turnEvents = 16
	// busyEvents is the number of unanswered events above which a line is busy.
	busyEvents = 128
	// recently is how long the queue remembers that a line was busy, or that a quiet one had to share the leader.
	recently = 10 * time.Second
)

// group is what one command or one forwarded call carries. Pass it to queue.done when that has ended.
type group struct {
	items []*item
	size  amount
	turns []turn
}

// turn is a part of a group that comes from one line.
type turn struct {
	line *line
	size amount
	// internal is set if a node wrote the turn's last event.
	internal bool
}

// demand describes a group to take.
type demand struct {
	way way
	// limit doesn't apply to the first item.
	limit    amount
	together func(first, next *item) bool
}

// take removes a group. Lines of the highest rank take turns, and a lower rank follows only once they are empty.
func (q *queue) take(r demand) (g group) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for rank := urgentRank; rank >= 0; rank-- {
		q.rounds[rank] = q.takeTurns(&g, r, q.rounds[rank])
		if len(q.rounds[rank]) > 0 {
			break
		}
	}
	return g
}

// takeTurns fills a group from the lines of a round, and returns the lines that still wait. A line that can't join this
// group comes first for the next.
func (q *queue) takeTurns(g *group, r demand, round []*line) []*line {
	var passed []*line
	for len(round) > 0 && g.hasRoom(r, round[0].items[0]) {
		l := round[0]
		round[0] = nil
		round = round[1:]
		events := turnEvents
		if len(round) == 0 {
			events = len(l.items)
		}
		switch {
		case !q.mayGo(l, r.way) || !q.takeTurn(g, r, l, events):
			passed = append(passed, l)
		case len(l.items) > 0:
			round = append(round, l)
		}
	}
	return slices.Insert(round, 0, passed...)
}

func (g *group) hasRoom(r demand, it *item) bool {
	return len(g.items) == 0 || g.size.plus(it.amount()).within(r.limit)
}

// takeTurn moves up to a number of events from a line to a group, and reports whether it moved any.
func (q *queue) takeTurn(g *group, r demand, l *line, events int) bool {
	t := turn{line: l}
	for range min(events, len(l.items)) {
		it := l.items[0]
		suits := len(g.items) == 0 || r.together(g.items[0], it)
		if !suits || !g.hasRoom(r, it) {
			break
		}
		l.pop()
		q.account(l, it, -1)
		g.items = append(g.items, it)
		g.size = g.size.plus(it.amount())
		t.size = t.size.plus(it.amount())
		t.internal = it.internal
	}
	if t.size.events == 0 {
		return false
	}
	l.flying = l.flying.plus(t.size)
	l.way = r.way
	g.turns = append(g.turns, t)
	return true
}

// mayGo reports whether a line's next items may leave in a way. One forwarder can overtake the other, so a line changes
// between them only when it has nothing in flight.
func (q *queue) mayGo(l *line, w way) bool {
	if w == toRaft {
		return true
	}
	best := byMain
	if q.busyLines > 0 && !l.busy && l.key.rank != urgentRank {
		best = byExpress
	}
	return w == best && (l.way == w || l.flying.events == 0)
}

// done ends a group's flight. Restore its failed items first, so that later ones can't overtake them.
func (q *queue) done(g group) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range g.turns {
		l := t.line
		if q.busyLines > 0 && !t.internal && q.isQuiet(l) {
			q.noteShared()
		}
		l.flying = l.flying.minus(t.size)
		q.review(l)
	}
}

// isQuiet reports whether a line hasn't been busy recently. An importer's line is often short for a moment.
func (q *queue) isQuiet(l *line) bool {
	return !l.busy && time.Since(q.busyAt[l.key]) > recently
}

// noteShared notes that a quiet line has had events beside a busy one.
func (q *queue) noteShared() {
	now := time.Now()
	if now.Sub(q.sharedAt) > recently {
		q.sharedSince = now
	}
	q.sharedAt = now
}

// shared reports whether quiet lines are likely to have more events soon. An importer's first events look quiet too, so a
// single moment counts only for a second.
func (q *queue) shared() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	lasted := q.sharedAt.Sub(q.sharedSince)
	return time.Since(q.sharedAt) <= min(time.Second+lasted, recently)
}

// review notes whether a line is busy after a change, and forgets it if it is empty.
func (q *queue) review(l *line) {
	load := l.queued.plus(l.flying)
	busy := load.events > 1 && !load.within(q.quietLimit)
	switch {
	case busy && !l.busy:
		q.busyLines++
	case !busy && l.busy:
		q.busyLines--
		q.rememberBusy(l.key)
	}
	l.busy = busy
	if load.events == 0 {
		delete(q.lines, l.key)
	}
}

func (q *queue) rememberBusy(key lineKey) {
	now := time.Now()
	q.busyAt[key] = now
	if now.Sub(q.prunedAt) > recently {
		q.prunedAt = now
		maps.DeleteFunc(q.busyAt, func(_ lineKey, at time.Time) bool { return now.Sub(at) > recently })
	}
}
