package server

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/server/internal/guarded"
)

const (
	defaultPage = 100
	maxPage     = 1000
	// pageBytes is the size at which a page, or a message of a watch, is complete. With one more entry, and
	// all entries in both forms, it stays below 4 MiB, the default limit of gRPC clients.
	pageBytes = 512 << 10
)

// list returns a page. If usersOnly is set, it has only users' events.
func (s *searchService) list(ctx context.Context, req *exonodev1.ListRequest, usersOnly bool) (*exonodev1.ListResponse, error) {
	limit := int(req.GetPageSize())
	if limit < 0 {
		return nil, &api.Error{Code: api.BadField, Field: "page_size", Message: fmt.Sprintf("page_size is %d", limit), Hint: "use 0 for the default"}
	}
	search, err := searchFrom(req.GetFilter())
	if err != nil {
		return nil, err
	}
	search.usersOnly = usersOnly
	head, err := s.reader.Head(ctx)
	if err != nil {
		return nil, err
	}
	list := listing{chain: head.Chain, filter: search.filter, from: req.GetSequenceFrom(), to: req.GetSequenceTo(), reverse: req.GetReverse()}
	at, err := s.page(ctx, list, req.GetPageToken(), req.GetConsistency())
	if err != nil {
		return nil, err
	}
	p := pager{
		search: search,
		form:   req.GetForm(),
		limit:  min(cmp.Or(limit, defaultPage), maxPage),
		cursor: cursor{rest: list.rest(at), reverse: list.reverse, due: pageDue(ctx)},
	}
	fixed, v := s.reader.Fix(ctx)
	began := time.Now()
	if err := p.fill(fixed, s.reader); err != nil {
		return nil, err
	}
	if req.GetPageToken() == "" {
		p.doubts.hint(search.hints(len(p.entries) > 0)...)
	}
	total := list.rest(list.first(at.Size)).size()
	res := &exonodev1.ListResponse{
		Entries:       p.entries,
		ChainSize:     at.Size,
		Scanned:       total - p.rest.size(),
		Total:         total,
		Partial:       !v.Covers(search.filter),
		Notice:        p.notice(began, list.rest(at).size()),
		Undecided:     p.doubts.undecided,
		Hints:         p.doubts.hints,
		SearchVersion: api.SearchVersionOthers,
	}
	if p.rest.size() > 0 {
		at.next = p.position()
		res.NextPageToken = list.token(at)
	}
	return res, nil
}

// page returns the start of a page: the position in its token, or an end of the current chain. Later pages see at
// least the chain of the first one, on any node.
func (s *searchService) page(ctx context.Context, list listing, token string, c *exonodev1.Consistency) (page, error) {
	if token == "" {
		size, err := s.reader.AwaitConsistency(ctx, c)
		if err != nil {
			return page{}, err
		}
		at := list.first(size)
		head, err := s.reader.Head(ctx)
		at.Epoch = head.Epoch
		at.Bare = s.reader.View().Rules() < gates.PositionRules
		return at, err
	}
	at, err := list.parse(token)
	if err != nil || at.Size == 0 {
		return at, err
	}
	if err := s.reader.CheckPosition(ctx, "page_token", at.Position); err != nil {
		return at, err
	}
	_, err = s.reader.Await(ctx, Consistency{Level: Session, Sequence: at.Size - 1})
	return at, err
}

// first returns the first page in a chain of the given size.
func (l listing) first(size uint64) page {
	if l.reverse {
		return page{next: size, Position: guarded.Position{Size: size}}
	}
	return page{next: l.from, Position: guarded.Position{Size: size}}
}

// rest returns the sequences from a page to the end of the listing.
func (l listing) rest(at page) sequences {
	from := l.from
	to := at.Size
	if l.to != 0 {
		to = min(to, l.to)
	}
	if l.reverse {
		return sequences{from: from, to: min(to, at.next)}
	}
	return sequences{from: max(from, at.next), to: to}
}
