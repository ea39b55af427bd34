package server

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
	texts    map[summaryKey]requestSummary
}

// requestSummary is what a list shows of a request's entry. The folded state lacks the subject if that is erasable.
type requestSummary struct{ text, subject string }

// summaryKey identifies a request. A recovery can reuse its sequence.
type summaryKey struct {
	sequence uint64
	hash     [32]byte
}

// summariser returns a function that returns the summary of a pending request. Its text is "" if the caller may not see the
// event. It doesn't record a read: showing the request does.
func (s *service) summariser(ctx context.Context, view *fsm.View) func(*gates.Request) requestSummary {
	v := s.node.Visibility(ctx)
	known := &s.summaries
	size := view.Head().Size
	known.mu.Lock()
	searched := known.searched
	empty := len(known.texts) == 0
	known.mu.Unlock()
	// An empty cache needs no search, so a start reads no old redaction.
	outdated := searched < size && (empty || s.mayRedact(ctx, searched, size))
	known.mu.Lock()
	defer known.mu.Unlock()
	if outdated || known.texts == nil {
		known.texts = make(map[summaryKey]requestSummary)
	}
	known.searched = max(known.searched, size)
	texts := known.texts // a newer redaction replaces the map, so this caller can't add a stale text to that one
	maps.DeleteFunc(texts, func(k summaryKey, _ requestSummary) bool {
		_, pending := view.Gates().Request(k.sequence)
		return !pending
	})
	return func(r *gates.Request) requestSummary {
		seesEvent := v.Sees(visibility.RequestedItem(r))
		if !seesEvent && !r.ErasableNames {
			return requestSummary{}
		}
		key := summaryKey{r.Sequence, r.Hash}
		known.mu.Lock()
		summary, ok := texts[key]
		known.mu.Unlock()
		if !ok {
			var err error
			if summary, err = s.node.summaryOf(ctx, r.Sequence); err != nil {
				return unreadSummary(r)
			}
			known.mu.Lock()
			texts[key] = summary
			known.mu.Unlock()
		}
		if !seesEvent {
			summary.text = ""
		}
		return summary
	}
}

// unreadSummary is for a request whose entry can't be read. It is still worth listing.
func unreadSummary(r *gates.Request) requestSummary {
	if r.ErasableNames {
		return requestSummary{text: "its subject and data can't be read now"}
	}
	return requestSummary{}
}

// mayRedact reports whether the entries [from, to) have a redaction, or can't be searched for one.
func (s *service) mayRedact(ctx context.Context, from, to uint64) bool {
	for _, act := range gates.Acts() {
		if !act.Redacts {
			continue
		}
		for range s.node.Node.Scan(ctx, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: act.Kind}, from, to, true) {
			return true
		}
	}
	return false
}

// summaryOf returns the summary of a request, whether or not the caller may see it.
func (g *guardedNode) summaryOf(ctx context.Context, request uint64) (requestSummary, error) {
	record, err := g.Node.Record(ctx, request)
	if err != nil {
		return requestSummary{}, err
	}
	p, err := fsm.Requested(&record)
	if errors.Is(err, fsm.ErrRedacted) {
		return requestSummary{text: g.erased(&record)}, nil
	} else if err != nil {
		return requestSummary{}, err
	}
	call, err := g.callOf(ctx, &p.Event, p.Principal)
	if call == nil {
		return requestSummary{text: describe.Summary(&p.Event), subject: p.Subject}, err
	}
	e, err := call.Decode()
	return requestSummary{text: g.callSummary(&e)}, err
}

// erased returns the summary of a payload that is gone.
func (g *guardedNode) erased(r *chain.Record) string {
	if g.LostBy(r) != 0 {
		return describe.Lost
	}
	if g.Expired(r) {
		return describe.Expired
	}
	return describe.Redacted
}

func (g *guardedNode) callSummary(call *chain.Entry) string {
	if call.Envelope == nil {
		return g.erased(&call.Record)
	}
	return describe.Summarise(call.Envelope.Payload)
}
