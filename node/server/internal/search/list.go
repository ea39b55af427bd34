package search

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
)

const (
	DefaultPage = 100
	MaxPage     = 1000
	// PageBytes is the size at which a page, or a message of a watch, is complete. With one more entry, and
	// all entries in both forms, it stays below 4 MiB, the default limit of gRPC clients.
	PageBytes = 512 << 10
)

// List returns a page. If UsersOnly is set, it has only users' events.
func (s *Service) List(ctx context.Context, req *exonodev1.ListRequest, usersOnly bool) (*exonodev1.ListResponse, error) {
	limit := int(req.GetPageSize())
	if limit < 0 {
		return nil, &api.Error{Code: api.BadField, Field: "page_size", Message: fmt.Sprintf("page_size is %d", limit), Hint: "use 0 for the default"}
	}
	search, err := New(req.GetFilter())
	if err != nil {
		return nil, err
	}
	search.UsersOnly = usersOnly
	search.CollectSpellings()
	head, err := s.reader.Head(ctx)
	if err != nil {
		return nil, err
	}
	list := Listing{Chain: head.Chain, Filter: search.Filter, From: req.GetSequenceFrom(), To: req.GetSequenceTo(), Reverse: req.GetReverse()}
	at, err := StartOfPage(ctx, s.reader, list, req.GetPageToken(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	p := pager{
		search: search,
		form:   req.GetForm(),
		limit:  min(cmp.Or(limit, DefaultPage), MaxPage),
		Cursor: Cursor{Rest: list.Rest(at), Reverse: list.Reverse, Due: pageDue(ctx)},
	}
	fixed, v := s.reader.Fix(ctx)
	began := time.Now()
	if err := p.fill(fixed, s.reader); err != nil {
		return nil, err
	}
	p.doubts.AddHints(search.SpellingHint())
	if req.GetPageToken() == "" {
		p.doubts.AddHints(search.Hints(len(p.entries) > 0)...)
	}
	total := list.Rest(list.first(at.Size)).Size()
	res := &exonodev1.ListResponse{
		Entries:       p.entries,
		ChainSize:     at.Size,
		Scanned:       total - p.Rest.Size(),
		Total:         total,
		Partial:       !v.Covers(search.Filter),
		Notice:        p.notice(began, list.Rest(at).Size()),
		Undecided:     p.doubts.Undecided,
		Hints:         p.doubts.Hints,
		SearchVersion: api.SearchVersionSpellings,
	}
	if p.Rest.Size() > 0 {
		at.Next = p.Position()
		res.NextPageToken = list.Token(at)
	}
	return res, nil
}

// StartOfPage returns the start of a page: the position in its token, or an end of the current chain. Later pages see at
// least the chain of the first one, on any node.
func StartOfPage(ctx context.Context, reader *guarded.Reader, list Listing, token string, c *exonodev1.Consistency) (page, error) {
	if token == "" {
		size, err := reader.AwaitConsistency(ctx, c)
		if err != nil {
			return page{}, err
		}
		at := list.first(size)
		head, err := reader.Head(ctx)
		at.Epoch = head.Epoch
		return at, err
	}
	at, err := list.parse(token)
	if err != nil || at.Size == 0 {
		return at, err
	}
	if err := reader.CheckPosition(ctx, "page_token", at.Position); err != nil {
		return at, err
	}
	_, err = reader.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: at.Size - 1})
	return at, err
}

// first returns the first page in a chain of the given size.
func (l Listing) first(size uint64) page {
	if l.Reverse {
		return page{Next: size, Position: guarded.Position{Size: size}}
	}
	return page{Next: l.From, Position: guarded.Position{Size: size}}
}

// Rest returns the sequences from a page to the end of the listing.
func (l Listing) Rest(at page) Range {
	from := l.From
	to := at.Size
	if l.To != 0 {
		to = min(to, l.To)
	}
	if l.Reverse {
		return Range{From: from, To: min(to, at.Next)}
	}
	return Range{From: max(from, at.Next), To: to}
}
