// Package servertest is a complete ledger in memory, without consensus, for tests of the server and
// of clients. It seals real entries and keeps the promises of server.Node: order, exactly-once,
// conflicts and durable denials. It fails on request, before or after an event is in the chain.
package servertest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
)

// Ledger is one chain. Several Nodes can serve it, like those of a cluster.
type Ledger struct {
	id chain.ID

	mu      sync.Mutex // guards the fields below
	records []chain.Record
	leaves  []chain.Hash
	head    chain.Head
	keys    map[chain.Key]nodeapi.Lookup
	events  map[chain.Key]event
	grown   map[uint64]chan struct{} // by size, closed once the chain is larger
	decide  func(chain.Event) *chain.Verdict
}

// event records a submitted event and its result.
type event struct {
	chain.Event
	verdict *chain.Verdict
	hash    chain.Hash
	time    int64
}

// NewLedger returns a chain with its genesis entry.
func NewLedger() *Ledger {
	l := &Ledger{
		id:     chain.ID{0xe0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
		keys:   make(map[chain.Key]nodeapi.Lookup),
		events: make(map[chain.Key]event),
		grown:  make(map[uint64]chan struct{}),
	}
	l.sealAct("exonode:genesis", "chain.genesis", struct{}{}, nil)
	return l
}

// Decide sets the function that replaces the gates. The function returns the verdict on an event,
// or nil for kinds without a gate. Deny and Escalate keep the event out of the chain.
func (l *Ledger) Decide(f func(chain.Event) *chain.Verdict) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.decide = f
}

// Records returns all entries.
func (l *Ledger) Records() []chain.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.records)
}

// End closes the request of a pending event with an entry in workspace system, and returns its
// sequence.
func (l *Ledger) End(key chain.Key, kind string, payload any) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	sealed := l.sealAct(calls.Source, kind, payload, nil)
	l.keys[key] = nodeapi.Lookup{State: "closed", Sequence: sealed.Sequence}
	return sealed.Sequence
}

// Redact deletes an entry's envelope.
func (l *Ledger) Redact(seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records[seq].Envelope = nil
}

// commit evaluates events and seals the permitted ones, in order.
func (l *Ledger) commit(principal string, events []chain.Event) []nodeapi.Ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	acks := make([]nodeapi.Ack, len(events))
	for i := range events {
		acks[i] = l.commitOne(principal, &events[i])
	}
	return acks
}

func (l *Ledger) commitOne(principal string, e *chain.Event) nodeapi.Ack {
	if err := check(e); err != nil {
		return nodeapi.Ack{Err: err}
	}
	key := e.Key()
	if found, ok := l.keys[key]; ok {
		return l.again(found, l.events[key], e)
	}
	var verdict *chain.Verdict
	if l.decide != nil {
		verdict = l.decide(*e)
	}
	state := "sealed"
	kind := ""
	err := (*api.Error)(nil)
	if verdict != nil {
		switch verdict.Decision {
		case chain.Deny:
			state = "denied"
			kind = "governance.deny"
			err = &api.Error{Code: api.GateDenied, Message: "gate " + verdict.Gate + " denies it", Hint: "declare less, or ask for another policy"}
		case chain.Escalate:
			state = "pending"
			kind = "governance.escalate"
			err = &api.Error{Code: api.Escalated, Message: "gate " + verdict.Gate + " asks for approval"}
		}
	}
	var sealed chain.Sealed
	if err == nil {
		sealed = l.seal(e, principal, verdict)
	} else {
		sealed = l.sealAct("exonode:gate", kind, map[string]string{"workspace": e.Workspace, "source": e.Source, "id": e.ID, "kind": e.Kind}, verdict)
		err.Sequence = sealed.Sequence
		err.HasSequence = true
	}
	l.keys[key] = nodeapi.Lookup{State: state, Sequence: sealed.Sequence}
	l.events[key] = event{Event: *e, verdict: verdict, hash: sealed.Head.Hash, time: sealed.Head.Time}
	ack := nodeapi.Ack{Sequence: sealed.Sequence, Hash: sealed.Head.Hash, Time: sealed.Head.Time, Verdict: verdict}
	if err != nil {
		ack.Err = err
	}
	return ack
}

// again answers an event whose key is already in use.
func (l *Ledger) again(found nodeapi.Lookup, before event, e *chain.Event) nodeapi.Ack {
	switch {
	case found.State != "sealed":
		return nodeapi.Ack{Err: &api.Error{Code: api.NotComparable, Message: "the id was used by an event that is " + found.State, Sequence: found.Sequence, HasSequence: true}}
	case !same(&before.Event, e):
		return nodeapi.Ack{Err: &api.Error{Code: api.Conflict, Message: "another event has this id", Hint: "use a new id", Sequence: found.Sequence, HasSequence: true}}
	case l.records[found.Sequence].Envelope == nil:
		return nodeapi.Ack{Err: &api.Error{Code: api.NotComparable, Reason: api.EventErased, Message: "the event with this id is redacted", Sequence: found.Sequence, HasSequence: true}}
	default:
		return nodeapi.Ack{Sequence: found.Sequence, Hash: before.hash, Time: before.time, Verdict: before.verdict, Duplicate: true}
	}
}

// same reports whether two events with the same key have the same content.
func same(a, b *chain.Event) bool {
	return a.Kind == b.Kind && a.Subject == b.Subject && bytes.Equal(a.Payload, b.Payload) &&
		a.ContentType == b.ContentType && a.DataSchema == b.DataSchema &&
		slices.Equal(a.Causes, b.Causes) && a.Priority == b.Priority && a.ClientTime == b.ClientTime &&
		chain.SameExtensions(a.Extensions, b.Extensions)
}

// check replaces the node's validation.
func check(e *chain.Event) *api.Error {
	if e.Workspace == "system" {
		return &api.Error{Code: api.ReservedSpace, Field: "workspace", Message: "only nodes write to workspace system"}
	}
	err := e.Validate(0)
	if err == nil {
		return nil
	}
	code := api.BadField
	field := ""
	if f, ok := errors.AsType[*chain.FieldError](err); ok {
		field = f.Field
		if f.Reason == chain.TooLong {
			code = api.TooLarge
		}
	}
	return &api.Error{Code: code, Field: field, Message: err.Error()}
}

// sealAct appends an entry to workspace system.
func (l *Ledger) sealAct(source, kind string, payload any, v *chain.Verdict) chain.Sealed {
	b, err := json.Marshal(payload)
	if err != nil {
		panic(fmt.Sprintf("servertest: encode %s: %v", kind, err))
	}
	return l.seal(&chain.Event{
		Workspace: "system", Source: source, ID: fmt.Sprint(l.head.Size), Kind: kind, Payload: b, ContentType: api.DefaultContentType,
	}, "cluster", v)
}

// seal appends an entry. The event must be valid, so an error is a bug.
func (l *Ledger) seal(e *chain.Event, principal string, v *chain.Verdict) chain.Sealed {
	sealed, err := chain.Seal(&chain.SealInput{
		ChainID: l.id, Prev: l.head, Stamp: time.Now().UnixNano(),
		Event: e, Salt: [chain.SaltSize]byte{1}, Principal: principal, Verdict: v, SealingNode: "n1",
	})
	if err != nil {
		panic(fmt.Sprintf("servertest: seal a valid event: %v", err))
	}
	l.records = append(l.records, sealed.Record)
	l.leaves = append(l.leaves, chain.LeafHash(sealed.Header))
	l.head = sealed.Head
	for size, ch := range l.grown {
		if l.head.Size > size {
			close(ch)
			delete(l.grown, size)
		}
	}
	return sealed
}

// root returns the RFC 6962 hash over leaves, exactly as the RFC defines it.
func root(leaves []chain.Hash) chain.Hash {
	switch len(leaves) {
	case 0:
		return chain.EmptyRoot()
	case 1:
		return leaves[0]
	}
	k := 1 << (bits.Len(uint(len(leaves)-1)) - 1) // the largest power of two below their number
	return chain.NodeHash(root(leaves[:k]), root(leaves[k:]))
}

// ReadTile implements chain.TileReader.
func (l *Ledger) ReadTile(level int, index uint64, width int) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var tile []byte
	for i := range uint64(width) {
		span := uint64(1) << (chain.TileHeight * level)
		first := (index*chain.TileWidth + i) * span
		h := root(l.leaves[first : first+span])
		tile = append(tile, h[:]...)
	}
	return tile, nil
}
