package guarded

import (
	"context"
	"encoding/json"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// A caller who may read a request's entry may also learn what belongs to the request: the arguments of its call, the
// decisions and the outcome. Those are in other entries, which the caller's roles need not cover.

// RequestEntry is the entry of a request. A reader returns one only to a caller who may read it.
type RequestEntry struct {
	reader *Reader
	record chain.Record
}

// RequestEntry returns the entry of a pending request, and records the read. Its approvers can always read it, because they
// must see what they sign.
func (g *Reader) RequestEntry(ctx context.Context, r *gates.Request) (*RequestEntry, error) {
	return g.requestEntry(ctx, r.Sequence, visibility.RequestItem(r))
}

// requestEntry is like RequestEntry, for any request. of says who may decide it and who has.
func (g *Reader) requestEntry(ctx context.Context, seq uint64, of visibility.Item) (*RequestEntry, error) {
	record, err := g.node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	if err := g.Admit(ctx, &record, of); err != nil {
		return nil, err
	}
	return &RequestEntry{reader: g, record: record}, nil
}

// Record returns the entry as it is stored.
func (e *RequestEntry) Record() chain.Record { return e.record }

// Call returns the entry with the arguments of the call that the request is for, or nil if there is none.
func (e *RequestEntry) Call(ctx context.Context) (*chain.Record, error) {
	p, err := fsm.Requested(&e.record)
	if err != nil {
		return nil, err
	}
	return e.reader.callOf(ctx, &p)
}

// callOf returns the entry with the arguments of a requested permit. It returns nil if the permit names none, or one that
// isn't its own.
func (g *Reader) callOf(ctx context.Context, permit *fsm.Proposal) (*chain.Record, error) {
	seq, ok := describe.Linked(&permit.Event)
	if !ok {
		return nil, nil
	}
	record, err := g.node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	h, err := chain.DecodeHeader(record.Header)
	if err != nil || !describe.Belongs(&h, &permit.Event, permit.Principal) {
		return nil, err
	}
	return &record, nil
}

// ApprovalReasons returns the reason of each approval of a pending request. Callers who see the request may know them, even
// if they can't read the approvals' entries. It records no read.
func (g *Reader) ApprovalReasons(ctx context.Context, r *gates.Request) ([]string, error) {
	if !g.Visibility(ctx).Sees(visibility.RequestItem(r)) {
		return nil, nodeapi.NoRequest(r.Sequence)
	}
	var reasons []string
	for _, a := range r.Approvals {
		record, err := g.node.Record(ctx, a.Sequence)
		if err != nil {
			return nil, err
		}
		envelope, err := chain.DecodeEnvelope(record.Envelope) // acts are never redacted
		if err != nil {
			return nil, err
		}
		var decision struct{ Reason string }
		if err := json.Unmarshal(envelope.Payload, &decision); err != nil {
			return nil, err
		}
		reasons = append(reasons, decision.Reason)
	}
	return reasons, nil
}

// Outcome is what became of a request or a call. Sequence and Time belong to the entry that says so.
type Outcome struct {
	State, Text string
	Sequence    uint64
	Time        int64
}

// outcomeOf returns the outcome of the event with a key, whether or not the caller may see it.
func (g *Reader) outcomeOf(ctx context.Context, key chain.Key, history *calls.History) (*Outcome, error) {
	o, err := calls.OutcomeOf(ctx, unguarded.Entries{Node: g.node}, key, history)
	if err != nil {
		return nil, err
	}
	return &Outcome{State: o.State, Text: o.Text, Sequence: o.By.Sequence, Time: o.By.Time}, nil
}

// Ending says how a request has ended.
type Ending struct {
	// Request and How are the results of Reader.Ended.
	Request gates.Request
	How     string
	// EventSequence is the entry of the request's event, or 0.
	EventSequence uint64
	// Opened is the time of the request's entry, or 0 if that wasn't read.
	Opened int64
}

// EndedRequest is what a caller may learn about a request that has ended.
type EndedRequest struct {
	Ending

	// Entry is nil if the caller may not read the request's entry. Item is then empty, and the methods find nothing.
	Entry *RequestEntry
	// Item says who has made the request, and who has decided it.
	Item visibility.Item

	reader  *Reader
	key     chain.Key
	history calls.History
}

// EndedRequest is like Ended. If the caller may read the request's entry, it adds that entry and records the read.
func (g *Reader) EndedRequest(ctx context.Context, request uint64) (*EndedRequest, error) {
	r, how, err := g.Ended(ctx, request)
	if err != nil {
		return nil, err
	}
	key := chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID}
	history, err := calls.HistoryOf(ctx, unguarded.Entries{Node: g.node}, key)
	if err != nil {
		return nil, err
	}
	ended := &EndedRequest{Ending: Ending{Request: r, How: how}, reader: g, key: key}
	if history.Last != nil && history.Last.Header.Key() == key {
		ended.EventSequence = history.Last.Header.Sequence
	}
	item := visibility.Item{Owner: r.Actor, Deciders: history.Deciders()}
	entry, err := g.requestEntry(ctx, request, item)
	if api.CodeOf(err) == api.Unauthorized {
		return ended, nil
	}
	if err != nil {
		return nil, err
	}
	ended.Entry = entry
	ended.Item = item
	ended.history = history
	return ended, nil
}

// Decisions returns the request's approvals and its rejection.
func (e *EndedRequest) Decisions() []calls.Decision { return e.history.Decisions }

// Outcome returns what became of the request, or nil.
func (e *EndedRequest) Outcome(ctx context.Context) (*Outcome, error) {
	if e.history.Last == nil {
		return nil, nil
	}
	return e.reader.outcomeOf(ctx, e.key, &e.history)
}

// Rejection returns nil unless a rejection or a veto has ended the request. ttl is that of the request's call.
func (e *EndedRequest) Rejection(ctx context.Context, ttl time.Duration) (*calls.Rejection, error) {
	if e.history.Last == nil {
		return nil, nil
	}
	entries := unguarded.Entries{Node: e.reader.node}
	return calls.RejectionOf(ctx, entries.EntryWith, e.history.Last, ttl)
}
