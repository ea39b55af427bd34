package server

import (
	"cmp"
	"context"
	"net/http"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/records/forecast"
	"github.com/exonode/exonode/internal/seek"
	"github.com/exonode/exonode/server/internal/limits"
	"github.com/exonode/exonode/server/internal/presence"
	"github.com/exonode/exonode/server/internal/query"
)

const (
	// retentionRoute has no time limit, since it passes over the whole index.
	retentionRoute      = "GET " + api.RetentionPath
	entryRetentionRoute = "GET /v1/entries/{sequence}/retention"
)

// sharedIndex lets only a few callers at a time pass over the index.
type sharedIndex struct {
	forecast.Index
	turn limits.Turn
}

// Outlines implements forecast.Index.
func (x sharedIndex) Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error {
	end, err := x.turn.Take(ctx)
	if err != nil {
		return err
	}
	defer end()
	return x.Index.Outlines(ctx, from, to, visit)
}

// forecastChain returns the chain at a consistency, which is linearizable if nil.
func (s *service) forecastChain(ctx context.Context, c *exonodev1.Consistency) (*forecast.Chain, error) {
	index, ok := s.cfg.Node.(forecast.Index)
	if !ok {
		return nil, &api.Error{Code: api.Unimplemented, Message: "this server does not count what expires"}
	}
	view, err := s.view(ctx, c)
	if err != nil {
		return nil, err
	}
	if view.Gates().Policy() == nil {
		return nil, &api.Error{Code: api.NotReady, Message: "the chain has no policy yet"}
	}
	return &forecast.Chain{Index: sharedIndex{index, s.forecasting}, State: view.Gates(), Size: view.Head().Size, Now: s.node.Now()}, nil
}

// getRetention reports on the periods in force, with the events that the caller may read.
func (s *service) getRetention(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	consistency := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	return presence.Wait(r.Context(), s.node.presence, "", func(ctx context.Context) (api.Retention, error) {
		c, err := s.forecastChain(ctx, consistency)
		if err = cmp.Or(err, s.node.mayReadPolicy(ctx)); err != nil {
			return api.Retention{}, err
		}
		v := s.node.visibility(ctx)
		c.State = v.DropHiddenHolds(c.State)
		retention, err := c.Retention(ctx, v.EventTest())
		retention.Offers = v.ReadableOffers(retention.Offers)
		if !v.Docket() {
			retention.Notes = append(retention.Notes, hiddenHoldsNote)
		}
		return retention, err
	})
}

// hiddenHoldsNote is for all callers who may not see every hold, so it doesn't tell whether there is one.
const hiddenHoldsNote = "This leaves out any legal holds that you may not see."

// getEntryRetention tells a reader of an entry how long that keeps its payload.
func (s *service) getEntryRetention(r *http.Request) (any, error) {
	ctx := r.Context()
	q := query.FromRequest(r)
	consistency := q.Consistency()
	seq, err := query.PathSequence(r)
	if err = cmp.Or(err, q.Done()); err != nil {
		return nil, err
	}
	c, err := s.forecastChain(ctx, consistency)
	if err != nil {
		return nil, err
	}
	record, err := s.node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	entry, err := record.Decode()
	if err != nil {
		return nil, err
	}
	v := s.node.visibility(ctx)
	c.State = v.DropHiddenHolds(c.State)
	var ids []string
	for _, h := range holdsOf(c.State, &entry) {
		ids = append(ids, h.ID)
	}
	retention, err := c.Entry(&entry, ids)
	if !v.Docket() && !retention.Expires.IsZero() {
		retention.Summary += " " + hiddenHoldsNote
	}
	return retention, err
}
