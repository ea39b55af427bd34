package server

import (
	"cmp"
	"context"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/server/internal/query"
	"github.com/exonode/exonode/server/internal/staleness"
)

const (
	// retentionRoute has no time limit, since it passes over the whole index.
	retentionRoute      = "GET " + api.RetentionPath
	entryRetentionRoute = "GET /v1/entries/{sequence}/retention"
)

// getRetention reports on the periods in force, with the events that the caller may read.
func (s *service) getRetention(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	consistency := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	return staleness.Wait(r.Context(), s.node.monitor, "", func(ctx context.Context) (api.Retention, error) {
		c, err := s.node.Forecast(ctx, consistency, s.forecasting)
		if err = cmp.Or(err, s.node.MayReadPolicy(ctx)); err != nil {
			return api.Retention{}, err
		}
		ctx, v := s.node.Fix(ctx)
		retention, err := c.Retention(ctx)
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
	c, err := s.node.Forecast(ctx, consistency, s.forecasting)
	if err != nil {
		return nil, err
	}
	ctx, v := s.node.Fix(ctx)
	retention, err := c.Entry(ctx, seq)
	if !v.Docket() && !retention.Expires.IsZero() {
		retention.Summary += " " + hiddenHoldsNote
	}
	return retention, err
}
