package auditreport

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// queues are those from which applications send events, by their identity. A queue numbers its events
// from 1. A number that no entry has is an event that was lost on its way to the log.
type queues map[string]*queue

// maxNumber is more than any queue can reach. Submitters can write any number.
const maxNumber = 1 << 62

type queue struct {
	source, sender string
	arrived        []numbers // sorted, with gaps between them
	// newest is the entry of the newest event, at time.
	newest uint64
	time   int64
	// atEnd is the queue as it was when the period ended.
	atEnd struct {
		last, newest uint64
		time         int64
	}
}

// numbers are first to last, both inclusive. entry and time are those of the first one.
type numbers struct {
	first, last, entry uint64
	time               int64
}

// queued notes the numbers of an event.
func (c *collector) queued(e *chain.Entry) {
	h := &e.Header
	request := gates.BasisOf(h.Verdict).Request
	requestedEarlier := request != 0 && request < c.first
	if c.part != nil && (!c.has(h.Sequence) || requestedEarlier) {
		return // the report has only some of these numbers
	}
	skipped := h.Kind == catalog.KindOutboxSkip // it accounts for an event without an entry of its own
	if skipped && c.has(h.Sequence) {
		// Older queues call an event refused if it waits for approval. requests.csv says how that ended.
		if f := factsOf(e); f.Outcome == "refused" && (f.Code != string(api.Escalated) || c.format.first) {
			c.except(checkQueues, h.Sequence, h.Time, h.Principal, "the log refused event %s (%s) of %s: %s", f.ID, f.Kind, f.Source, f.Code)
		}
	}
	for _, i := range chain.OutboxItems(h.Extensions) {
		if i.Number > maxNumber {
			continue
		}
		q := c.queues[i.Queue]
		if q == nil {
			q = &queue{source: h.Source, sender: h.Principal}
			if h.Workspace == catalog.SystemWorkspace && !c.format.first { // a request or a denial
				q.source = cmp.Or(factsOf(e).Source, h.Source)
			}
			c.queues[i.Queue] = q
		}
		// An event that was held for approval has its number twice: in the request, and in its own entry.
		again := !q.add(numbers{i.Number, i.Number, h.Sequence, h.Time})
		if again && !skipped && (h.Verdict == nil || h.Verdict.Request == 0) && c.has(h.Sequence) {
			c.except(checkQueues, h.Sequence, h.Time, h.Principal, "event %d of queue %s (%s) has a number that another event had: the queue was restored from a copy, or copied", i.Number, i.Queue, q.source)
		}
		q.newest = h.Sequence
		q.time = h.Time
		if c.has(h.Sequence) && (!again || c.format.first) {
			c.checks[checkQueues].Number++
		}
	}
}

// add returns false if the number arrived before.
func (q *queue) add(n numbers) bool {
	// Ranges that touch become one. Most events continue the last range.
	from, _ := slices.BinarySearchFunc(q.arrived, n.first, func(r numbers, first uint64) int { return cmp.Compare(r.last+1, first) })
	to := from
	for to < len(q.arrived) && q.arrived[to].first <= n.last+1 {
		r := q.arrived[to]
		if r.first <= n.first {
			if r.last >= n.last {
				return false
			}
			n.first = r.first
			n.entry = r.entry
			n.time = r.time
		}
		n.last = max(n.last, r.last)
		to++
	}
	q.arrived = slices.Replace(q.arrived, from, to, n)
	return true
}

func (q queues) periodEnds() {
	for _, x := range q {
		x.atEnd.last = x.arrived[len(x.arrived)-1].last
		x.atEnd.newest = x.newest
		x.atEnd.time = x.time
	}
}

// concludeQueues lists the queues, and the numbers that were due and haven't arrived up to the end of the chain.
func (c *collector) concludeQueues() {
	for _, name := range sorted(c.queues) {
		q := c.queues[name]
		next := uint64(1)
		var lost uint64
		how := "never arrived"
		if c.part != nil && c.first > 0 {
			next = q.arrived[0].first
		}
		if c.part != nil && (c.first > 0 || c.over()) {
			how = "did not arrive in the period"
		}
		for _, r := range q.arrived {
			if r.first > next && next <= q.atEnd.last {
				gap := numbers{first: next, last: r.first - 1}
				lost += r.first - next
				c.except(checkQueues, r.entry, r.time, q.sender, "%s of queue %s (%s) %s; entry %d has the next one", &gap, name, q.source, how, r.entry)
			}
			next = r.last + 1
		}
		if lost > 0 || q.atEnd.last > 0 && q.atEnd.newest >= c.first {
			c.lists.add(listQueues, name, q.source, number(q.atEnd.last), stamp(q.atEnd.time), number(lost), q.sender)
		}
	}
}

func (n *numbers) String() string {
	if n.first == n.last {
		return fmt.Sprintf("event %d", n.first)
	}
	return fmt.Sprintf("events %d to %d", n.first, n.last)
}
