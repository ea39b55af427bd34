package server

import (
	"cmp"
	"context"
	"net/http"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/records/forecast"
	"github.com/exonode/exonode/internal/seek"
)

const (
	// retentionRoute has no time limit, since it passes over the whole index.
	retentionRoute      = "GET " + api.RetentionPath
	entryRetentionRoute = "GET /v1/entries/{sequence}/retention"
)

// sharedIndex lets only a few callers at a time pass over the index.
type sharedIndex struct {
	forecast.Index
	turn turn
}

// Outlines implements forecast.Index.
func (x sharedIndex) Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error {
	end, err := x.turn.take(ctx)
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
	q := newQuery(r)
	consistency := q.consistency()
	if err := q.done(); err != nil {
		return nil, err
	}
	return whilePresent(r.Context(), s.node.presence, "", func(ctx context.Context) (api.Retention, error) {
		c, err := s.forecastChain(ctx, consistency)
		if err = cmp.Or(err, s.node.mayReadPolicy(ctx)); err != nil {
			return api.Retention{}, err
		}
		v := s.node.visibility(ctx)
		c.State = v.dropHiddenHolds(c.State)
		retention, err := c.Retention(ctx, v.eventTest())
		retention.Offers = v.readableOffers(retention.Offers)
		if !v.docket() {
			retention.Notes = append(retention.Notes, hiddenHoldsNote)
		}
		return retention, err
	})
}

// hiddenHoldsNote is for all callers who may not see every hold, so it doesn't tell whether there is one.
const hiddenHoldsNote = "This leaves out any legal holds that you may not see."

// dropHiddenHolds returns a state without the holds that the caller may not see, since counts would reveal them.
func (v visibility) dropHiddenHolds(state gates.State) gates.State {
	for _, h := range state.LegalHolds() {
		if !v.sees(holdItem(&h)) {
			state = state.WithoutHold(h.ID)
		}
	}
	return state
}

// eventTest returns a function that reports whether the caller sees the events of a scope, or nil if it sees all.
func (v visibility) eventTest() func(gates.Scope) bool {
	if v.rights == nil || v.reads(none) && v.rights.Curbed(v.who) == nil {
		return nil
	}
	const most = 1 << 16 // each event may have its own source
	answers := make(map[gates.Scope]bool)
	return func(scope gates.Scope) bool {
		seen, known := answers[scope]
		if known {
			return seen
		}
		if len(answers) == most {
			clear(answers)
		}
		answers[scope] = v.sees(item{entry: scope})
		return answers[scope]
	}
}

// getEntryRetention tells a reader of an entry how long that keeps its payload.
func (s *service) getEntryRetention(r *http.Request) (any, error) {
	ctx := r.Context()
	q := newQuery(r)
	consistency := q.consistency()
	seq, err := pathSequence(r)
	if err = cmp.Or(err, q.done()); err != nil {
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
	c.State = v.dropHiddenHolds(c.State)
	var ids []string
	for _, h := range holdsOf(c.State, &entry) {
		ids = append(ids, h.ID)
	}
	retention, err := c.Entry(&entry, ids)
	if !v.docket() && !retention.Expires.IsZero() {
		retention.Summary += " " + hiddenHoldsNote
	}
	return retention, err
}
