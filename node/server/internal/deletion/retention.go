package deletion

import (
	"cmp"
	"context"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// GetRetention reports on the periods in force, with the events that the caller may read.
func (s *Service) GetRetention(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	consistency := q.Consistency()
	if err := q.Done(); err != nil {
		return nil, err
	}
	return staleness.Wait(r.Context(), s.Monitor, "", func(ctx context.Context) (api.Retention, error) {
		c, err := s.Reader.Forecast(ctx, consistency, s.Forecasting)
		if err = cmp.Or(err, s.Reader.MayReadPolicy(ctx)); err != nil {
			return api.Retention{}, err
		}
		ctx, v := s.Reader.Fix(ctx)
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

// GetEntryRetention tells a reader of an entry how long that keeps its payload.
func (s *Service) GetEntryRetention(r *http.Request) (any, error) {
	ctx := r.Context()
	q := query.FromRequest(r)
	consistency := q.Consistency()
	seq, err := query.PathSequence(r)
	if err = cmp.Or(err, q.Done()); err != nil {
		return nil, err
	}
	c, err := s.Reader.Forecast(ctx, consistency, s.Forecasting)
	if err != nil {
		return nil, err
	}
	ctx, v := s.Reader.Fix(ctx)
	retention, err := c.Entry(ctx, seq)
	if !v.Docket() && !retention.Expires.IsZero() {
		retention.Summary += " " + hiddenHoldsNote
	}
	return retention, err
}
