package pipeline

import (
	"cmp"
	"slices"

	"github.com/exonode/exonode/node/nodeapi"
)

// amount is a number of events, and their size.
type amount struct{ events, bytes int }

func (a amount) plus(b amount) amount  { return amount{a.events + b.events, a.bytes + b.bytes} }
func (a amount) minus(b amount) amount { return amount{a.events - b.events, a.bytes - b.bytes} }
func (a amount) half() amount          { return amount{a.events / 2, a.bytes / 2} }
func (a amount) within(b amount) bool  { return a.events <= b.events && a.bytes <= b.bytes }

// lineKey identifies a line. A sender has a separate one for each rank.
type lineKey struct {
	nodeapi.Line
	rank int
}

// line has items that keep their order. It exists while any of them is queued or in flight. queue.mu guards it.
type line struct {
	key            lineKey
	items          []*item // by ticket
	queued, flying amount
	// way is how the items in flight have travelled.
	way  way
	busy bool
}

// way is how a group leaves the queue.
type way int

const (
	toRaft way = iota
	// byMain and byExpress are a follower's two forwarders.
	byMain
	byExpress
)

// pop removes the first item.
func (l *line) pop() {
	l.items[0] = nil
	l.items = l.items[1:]
}

// sort restores the order of arrival.
func (l *line) sort() {
	slices.SortStableFunc(l.items, func(a, b *item) int { return cmp.Compare(a.ticket, b.ticket) })
}
