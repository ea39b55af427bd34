package guarded

import (
	"context"
	"iter"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Calls is like Search, for guarded calls. It also yields a call if the caller may see only its request. Of q, it uses
// only the fields that select entries, and Enough, since the other callbacks would get hidden entries.
func (g *Reader) Calls(ctx context.Context, q seek.Query) iter.Seq2[*chain.Entry, error] {
	records := g.node.Search(ctx, seek.Query{Filter: q.Filter, From: q.From, To: q.To, Reverse: q.Reverse, Call: q.Call, Enough: q.Enough})
	ctx = nodeapi.WithoutScanLimit(ctx) // the limit must not end the reads that a match needs
	return func(yield func(*chain.Entry, error) bool) {
		for record, err := range records {
			var call *chain.Entry
			if err == nil {
				call, err = g.visibleCall(ctx, &record, q.Call.Session)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if call == nil {
				continue
			}
			// A caller that stops here has used the call only to learn that there are more.
			if !yield(call, nil) {
				return
			}
			if err := g.Tell(ctx, record.Header); err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// visibleCall returns a call's entry if it belongs to a session, and the caller may see it or its request. The session ""
// stands for all.
func (g *Reader) visibleCall(ctx context.Context, record *chain.Record, session string) (*chain.Entry, error) {
	h, err := chain.DecodeHeader(record.Header)
	if _, _, ok := describe.Called(&h); err != nil || !ok || session != "" && describe.Session(&h) != session {
		return nil, err
	}
	it, err := g.ItemOf(ctx, record)
	if err != nil {
		return nil, err
	}
	if !g.Visibility(ctx).Sees(it) {
		c, err := g.historyOfCall(ctx, &h)
		if err != nil {
			return nil, err
		}
		if whole, err := g.seesHistory(ctx, &c); !whole {
			return nil, err
		}
	}
	call, err := record.Decode()
	return &call, err
}

// CallHistory is as much of a call's history as a caller may see.
type CallHistory struct {
	// Outcome is nil if the call has none, or the caller may not see it.
	Outcome *Outcome
	// Verdict is the entry with the gate's first verdict. If it is nil, so are the fields below.
	Verdict   *chain.Entry
	Decisions []calls.Decision
	// Item says who has made the call, and who decides it.
	Item visibility.Item
}

// CallHistory returns what became of a call. It records no read: showing the call does.
func (g *Reader) CallHistory(ctx context.Context, call *chain.Header) (CallHistory, error) {
	c, err := g.historyOfCall(ctx, call)
	if err != nil || c.Last == nil {
		return CallHistory{}, err
	}
	outcome, err := g.outcomeOf(ctx, calls.PermitKeyOf(call), &c.History)
	if err != nil {
		return CallHistory{}, err
	}
	seesVerdict, seesOutcome, err := g.seesParts(ctx, &c, outcome)
	if err != nil {
		return CallHistory{}, err
	}
	var seen CallHistory
	if seesOutcome {
		seen.Outcome = outcome
	}
	if !seesVerdict {
		return seen, nil
	}
	seen.Verdict = c.first
	seen.Decisions = c.Decisions
	seen.Item = visibility.Item{Owner: call.Principal, Deciders: c.Deciders()}
	if r, pending := g.View().Gates().Request(c.Request); pending {
		seen.Item = visibility.RequestItem(&r)
	}
	return seen, nil
}

// seesParts reports whether the caller may see a call's first verdict, and its outcome. Seeing its request is enough for both.
func (g *Reader) seesParts(ctx context.Context, c *permitHistory, o *Outcome) (verdict, outcome bool, _ error) {
	whole, err := g.seesHistory(ctx, c)
	if err != nil || whole {
		return whole, whole, err
	}
	verdict, err = g.seesEntry(ctx, c.first.Header.Sequence)
	if err != nil {
		return false, false, err
	}
	outcome, err = g.seesEntry(ctx, o.Sequence)
	return verdict, outcome, err
}

// seesHistory reports whether a history has a request, and the caller may see that request's entry.
func (g *Reader) seesHistory(ctx context.Context, c *permitHistory) (bool, error) {
	if c.Request == 0 {
		return false, nil
	}
	if r, pending := g.View().Gates().Request(c.Request); pending {
		return g.Visibility(ctx).Sees(visibility.RequestedItem(&r)), nil
	}
	it, err := g.RequestAt(ctx, c.Request)
	it.Deciders = c.Deciders()
	return err == nil && g.Visibility(ctx).Sees(it), err
}

// seesEntry reports whether the caller may see an entry.
func (g *Reader) seesEntry(ctx context.Context, seq uint64) (bool, error) {
	v := g.Visibility(ctx)
	if v.Covers(chain.Filter{}) {
		return true, nil
	}
	record, err := g.node.Record(ctx, seq)
	if err != nil {
		return false, err
	}
	return g.SeesRecord(ctx, v, &record)
}

// permitHistory is the history of a call's permit.
type permitHistory struct {
	calls.History
	// first is the entry with the gate's first verdict.
	first *chain.Entry
}

// historyOfCall returns the history of a call's permit. It ignores the caller's rights. It is empty if the call has none,
// or another request took its ID.
func (g *Reader) historyOfCall(ctx context.Context, call *chain.Header) (permitHistory, error) {
	c, err := calls.HistoryOf(ctx, unguarded.Entries{Node: g.node}, calls.PermitKeyOf(call))
	if err != nil || c.Last == nil {
		return permitHistory{}, err
	}
	first := c.Last
	if c.Request != 0 && c.Request != first.Header.Sequence {
		if first, err = (unguarded.Entries{Node: g.node}).EntryAt(ctx, c.Request); err != nil {
			return permitHistory{}, err
		}
	}
	kind, subject, _ := describe.Called(call)
	h := &first.Header
	if !slices.Contains(h.Causes, call.Sequence) || h.Subject != gates.PermitSubject(call.Workspace, kind, call.Source, subject) {
		return permitHistory{}, nil
	}
	return permitHistory{c, first}, nil
}
