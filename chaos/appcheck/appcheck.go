// Package appcheck compares what a lab's nodes told an application with the chain. It is the verdict of
// `exonode chaos test`: feed a Checker the nodes' journals, then the chain's entries, and ask for its Report.
package appcheck

import (
	"cmp"
	"encoding/binary"
	"time"
	"unique"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/faults"
)

// Checker collects what is known about each of the application's events. The zero value is ready to use.
type Checker struct {
	events map[key]*event
	// calls finds guarded calls by their sequences, since the chain has them under other IDs.
	calls map[uint64][]*event
	lost  int
	// expected has the IDs that the user named, in their order, and awaited those that no entry has had yet.
	expected []string
	awaited  map[string]bool
	// first and last are the times of the oldest and the newest note.
	first, last time.Time
}

type key struct {
	origin unique.Handle[origin]
	id     string
}

type origin struct {
	workspace, source string
	call              bool
}

// event is the state of one ID. A run may have millions, so it is small.
type event struct {
	key
	kind, refusal unique.Handle[string]
	content       uint64
	// sequence and hash are those of the acknowledgement, and entry is where the chain has the event.
	sequence, hash, entry uint64
	// noted is the time of the newest note, in Unix nanoseconds.
	noted int64
	// sent is when the application first sent the event, and told when its first acknowledgement left the node.
	sent, told int64

	received     bool
	acknowledged bool
	// delayed means that a fault held up the first acknowledgement.
	delayed bool
	// decided means that the application was told of a denial, a request for approval or a conflict.
	decided bool
	refused bool
	// rejected means that a refusal didn't ask for a retry.
	rejected bool
	stored   bool
	// changed means that the ID came with different contents.
	changed bool
	// contradicted means that two acknowledgements, or one and the chain, name different entries.
	contradicted bool
}

// Note adds a note of a node's journal. The order of notes doesn't matter.
func (c *Checker) Note(n *faults.Note) {
	if c.events == nil {
		c.events = make(map[key]*event)
		c.calls = make(map[uint64][]*event)
	}
	if c.first.IsZero() || n.At.Before(c.first) {
		c.first = n.At
	}
	if n.At.After(c.last) {
		c.last = n.At
	}
	if n.Stage == faults.Lost {
		c.lost++
	}
	for i := range n.Events {
		in := &n.Events[i]
		k := key{unique.Make(origin{in.Workspace, in.Source, in.Call}), in.ID}
		e := c.events[k]
		if e == nil {
			e = &event{key: k}
			c.events[k] = e
		}
		e.add(n, in)
		if in.Call && in.Sequence > 0 {
			c.calls[in.Sequence] = append(c.calls[in.Sequence], e)
		}
	}
}

func (e *event) add(n *faults.Note, in *faults.Event) {
	e.noted = max(e.noted, n.At.UnixNano())
	switch {
	case n.Stage == faults.Received:
		e.receive(n, in)
	case n.Stage == faults.Lost:
	case in.Error != "":
		e.refuse(in)
	default:
		e.acknowledge(n, in)
	}
}

func (e *event) receive(n *faults.Note, in *faults.Event) {
	sent := n.At.Add(-n.Delay).UnixNano()
	if !e.received {
		e.received = true
		e.kind = unique.Make(in.Kind)
		e.content = in.Content
		e.sent = sent
	}
	e.sent = min(e.sent, sent)
	e.changed = e.changed || in.Content != e.content
}

func (e *event) refuse(in *faults.Event) {
	e.refused = true
	if in.Retry && e.rejected {
		return // the report shows the final refusal
	}
	e.refusal = unique.Make(in.Error)
	if !in.Retry {
		e.rejected = true
		e.decided = e.decided || !in.Open
	}
}

func (e *event) acknowledge(n *faults.Note, in *faults.Event) {
	if at := n.At.UnixNano(); !e.acknowledged || at < e.told {
		e.told = at
		e.delayed = n.Delay > 0
	}
	switch {
	case !e.acknowledged:
		e.acknowledged = true
		e.sequence = in.Sequence
		e.hash = in.Hash
	case !in.Call: // a call gets another permit if it gave one back
		e.contradicted = e.contradicted || e.differs(in.Sequence, in.Hash)
		e.hash = cmp.Or(e.hash, in.Hash)
	}
}

// differs reports whether the event was acknowledged as another entry. A hash of 0 is unknown.
func (e *event) differs(sequence, hash uint64) bool {
	return e.acknowledged && (sequence != e.sequence || hash != 0 && e.hash != 0 && hash != e.hash)
}

// Expect names the IDs that must be in the chain, in any workspace and from any source. Call it at most once.
func (c *Checker) Expect(ids []string) {
	c.awaited = make(map[string]bool, len(ids))
	for _, id := range ids {
		if !c.awaited[id] {
			c.awaited[id] = true
			c.expected = append(c.expected, id)
		}
	}
}

// Entry adds an entry of the chain. Call it after Expect and the last Note. It needs no payload, so redactions don't matter.
func (c *Checker) Entry(h *chain.Header, hash chain.Hash) {
	delete(c.awaited, h.ID)
	short := binary.BigEndian.Uint64(hash[:])
	if e := c.events[key{unique.Make(origin{workspace: h.Workspace, source: h.Source}), h.ID}]; e != nil {
		e.stored = true
		e.entry = h.Sequence
		e.contradicted = e.contradicted || e.differs(h.Sequence, short)
	}
	for _, e := range c.calls[h.Sequence] {
		if !e.acknowledged || !e.differs(h.Sequence, short) {
			e.stored = true
			e.entry = h.Sequence
		}
	}
}

// Active returns the times of the application's first request, and of its last request or answer.
func (c *Checker) Active() (first, last time.Time) { return c.first, c.last }
