package guarded

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// summaries remembers the summaries of pending requests. Consoles list the requests every two seconds, and each event
// may have a megabyte.
type summaries struct {
	mu sync.Mutex // guards the fields below
	// searched is the number of entries whose redactions the texts reflect.
	searched uint64
	texts    map[summaryKey]RequestSummary
}

// RequestSummary is what a list shows of a request's entry. The folded state lacks the subject if that is erasable.
type RequestSummary struct{ Text, Subject string }

// summaryKey identifies a request. A recovery can reuse its sequence.
type summaryKey struct {
	sequence uint64
	hash     [32]byte
}

// Summariser returns a function that returns the summary of a pending request. Its text is "" if the caller may not see the
// event. It doesn't record a read: showing the request does.
func (g *Reader) Summariser(ctx context.Context, view *fsm.View) func(*gates.Request) RequestSummary {
	v := g.Visibility(ctx)
	known := &g.summaries
	size := view.Head().Size
	known.mu.Lock()
	searched := known.searched
	empty := len(known.texts) == 0
	known.mu.Unlock()
	// An empty cache needs no search, so a start reads no old redaction.
	outdated := searched < size && (empty || g.mayRedact(ctx, searched, size))
	known.mu.Lock()
	defer known.mu.Unlock()
	if outdated || known.texts == nil {
		known.texts = make(map[summaryKey]RequestSummary)
	}
	known.searched = max(known.searched, size)
	texts := known.texts // a newer redaction replaces the map, so this caller can't add a stale text to that one
	maps.DeleteFunc(texts, func(k summaryKey, _ RequestSummary) bool {
		_, pending := view.Gates().Request(k.sequence)
		return !pending
	})
	return func(r *gates.Request) RequestSummary {
		if !v.Sees(visibility.RequestItem(r)) {
			return RequestSummary{}
		}
		seesEvent := v.Sees(visibility.RequestedItem(r))
		if !seesEvent && !r.ErasableNames {
			return RequestSummary{}
		}
		key := summaryKey{r.Sequence, r.Hash}
		known.mu.Lock()
		summary, ok := texts[key]
		known.mu.Unlock()
		if !ok {
			var err error
			if summary, err = g.summaryOf(ctx, r.Sequence); err != nil {
				return unreadSummary(r)
			}
			known.mu.Lock()
			texts[key] = summary
			known.mu.Unlock()
		}
		if !seesEvent {
			summary.Text = ""
		}
		return summary
	}
}

// unreadSummary is for a request whose entry can't be read. It is still worth listing.
func unreadSummary(r *gates.Request) RequestSummary {
	if r.ErasableNames {
		return RequestSummary{Text: "its subject and data can't be read now"}
	}
	return RequestSummary{}
}

// mayRedact reports whether the entries [from, to) have a redaction, or can't be searched for one.
func (g *Reader) mayRedact(ctx context.Context, from, to uint64) bool {
	for _, act := range gates.Acts() {
		if !act.Redacts {
			continue
		}
		for range g.node.Scan(ctx, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: act.Kind}, from, to, true) {
			return true
		}
	}
	return false
}

// summaryOf returns the summary of a request, whether or not the caller may see it.
func (g *Reader) summaryOf(ctx context.Context, request uint64) (RequestSummary, error) {
	record, err := g.node.Record(ctx, request)
	if err != nil {
		return RequestSummary{}, err
	}
	p, err := fsm.Requested(&record)
	if errors.Is(err, fsm.ErrRedacted) {
		return RequestSummary{Text: g.erased(&record)}, nil
	} else if err != nil {
		return RequestSummary{}, err
	}
	call, err := g.callOf(ctx, &p)
	if call == nil {
		return RequestSummary{Text: describe.Summary(&p.Event), Subject: p.Subject}, err
	}
	e, err := call.Decode()
	return RequestSummary{Text: g.CallSummary(&e)}, err
}

// erased returns the summary of a payload that is gone.
func (g *Reader) erased(r *chain.Record) string {
	if g.LostBy(r) != 0 {
		return describe.Lost
	}
	if g.Expired(r) {
		return describe.Expired
	}
	return describe.Redacted
}

// CallSummary returns the summary of a call's arguments, or says why they are gone.
func (g *Reader) CallSummary(call *chain.Entry) string {
	if call.Envelope == nil {
		return g.erased(&call.Record)
	}
	return describe.Summarise(call.Envelope.Payload)
}
