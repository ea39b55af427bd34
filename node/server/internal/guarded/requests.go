package guarded

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Shows reports whether the caller may see a request, permit or review. If so, that counts as a read of its
// entry. It returns false and an error if that read can't be recorded.
func (g *Reader) Shows(ctx context.Context, it visibility.Item, seq uint64) (bool, error) {
	if !g.Visibility(ctx).Sees(it) {
		return false, nil
	}
	if !g.logsReads() {
		return true, nil
	}
	r, err := g.node.Record(ctx, seq)
	if err == nil {
		err = g.Tell(ctx, r.Header)
	}
	return err == nil, err
}

// Pending returns a pending request with its subject, and is otherwise like Shows.
func (g *Reader) Pending(ctx context.Context, state gates.State, seq uint64) (r gates.Request, shown bool, err error) {
	r, shown = state.Request(seq)
	if shown {
		shown, err = g.Shows(ctx, visibility.RequestItem(&r), seq)
	}
	if !shown {
		return gates.Request{}, false, err
	}
	if !r.ErasableNames {
		return r, true, err
	}
	record, err := g.node.Record(ctx, seq) // the folded state has no erasable name
	if err != nil {
		return r, false, err
	}
	h, err := record.NamedHeader()
	r.Subject = h.Subject
	return r, err == nil, err
}

// Waiting returns a pending request, if the caller may see it.
func (g *Reader) Waiting(ctx context.Context, request uint64, c *exonodev1.Consistency) (*fsm.View, *gates.Request, error) {
	if _, err := g.AwaitConsistency(ctx, c); err != nil {
		return nil, nil, err
	}
	view := g.View()
	r, shown, err := g.Pending(ctx, view.Gates(), request)
	if err == nil && !shown {
		err = g.EndedError(ctx, request)
	}
	return view, &r, err
}

// Ended returns a request that has ended, and how. Those who could have decided a request see its end only if they did.
func (g *Reader) Ended(ctx context.Context, request uint64) (gates.Request, string, error) {
	r, how, err := g.node.Ended(ctx, request)
	if err != nil {
		return r, how, err
	}
	it := visibility.RequestItem(&r)
	it.Request = nil
	if !g.Visibility(ctx).Sees(it) {
		c, err := calls.HistoryOf(ctx, unguarded.Entries{Node: g.node}, chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID})
		if err != nil {
			return gates.Request{}, "", err
		}
		it.Deciders = c.Deciders()
	}
	if shown, err := g.Shows(ctx, it, request); !shown {
		return gates.Request{}, "", cmp.Or[error](err, nodeapi.NoRequest(request))
	}
	return r, how, nil
}

// OwnEnded returns up to most of the requests that the caller has made since a time, and that have ended. The newest is first.
// Requesters may always know that, even if they can't read entries. It stops at lost entries.
func (g *Reader) OwnEnded(ctx context.Context, since time.Time, most int) (all []Ending, _ error) {
	own := chain.Filter{
		Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceEscalate, Principal: g.Caller(ctx).Principal, TimeFrom: since.UnixNano(),
	}
	view := g.View()
	for record, err := range g.node.Scan(ctx, own, 0, view.Head().Size, true) {
		if isLost(err) || len(all) == most {
			break
		}
		if err != nil {
			return nil, err
		}
		if _, pending := view.Gates().Request(record.Sequence); pending {
			continue
		}
		e, err := g.endingOf(ctx, &record)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// endingOf returns the ending of the request with an entry.
func (g *Reader) endingOf(ctx context.Context, request *chain.Record) (e Ending, err error) {
	h, err := chain.DecodeHeader(request.Header)
	if err != nil {
		return e, err
	}
	if e.Request, e.How, err = g.Ended(ctx, request.Sequence); err != nil {
		return e, err
	}
	e.Opened = h.Time
	key := chain.Key{Workspace: e.Request.Workspace, Source: e.Request.Source, ID: e.Request.ID}
	last, err := unguarded.Entries{Node: g.node}.EntryWith(ctx, key)
	if last != nil && last.Header.Key() == key {
		e.EventSequence = last.Header.Sequence
	}
	return e, err
}

// EndedError returns the error for a request that isn't pending. It says how the request ended, if the caller may know.
func (g *Reader) EndedError(ctx context.Context, request uint64) error {
	_, how, err := g.Ended(ctx, request)
	if err != nil {
		return err
	}
	return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("request %d %s", request, how), Sequence: request, HasSequence: true}
}
