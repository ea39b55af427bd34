package deletion

import (
	"context"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/staleness"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// erasuresPerPage is the length of a list of erasures.
const erasuresPerPage = 25

// maxSearches limits how often an erasure searches if senders restore events meanwhile.
const maxSearches = 3

// repeatsName is the warning for a reason that has a name from the entries.
const repeatsName = "a name from the entries is in the reason, which the chain keeps for ever; use a ticket's number instead"

// Erase erases a selection or a list of entries.
func (s *Service) Erase(ctx context.Context, req api.ErasureRequest) (api.Erasure, error) {
	if err := query.RequiredReason(req.Reason); err != nil {
		return api.Erasure{}, err
	}
	for attempt := 1; ; attempt++ {
		e, err := s.erase(ctx, req, false)
		if api.ReasonOf(err) != api.SendersRestoring || attempt == maxSearches {
			return e, err
		}
	}
}

// PreviewErasure says what Erase would do. This package selects the entries, and the Eraser counts what would become of them.
func (s *Service) PreviewErasure(ctx context.Context, req api.ErasureRequest) (api.Erasure, error) {
	return s.erase(ctx, req, true)
}

// erase passes a request's targets to the eraser, and completes its report.
func (s *Service) erase(ctx context.Context, req api.ErasureRequest, preview bool) (api.Erasure, error) {
	var warning string
	e, err := staleness.ViaLeader(ctx, s.Monitor, func(ctx context.Context) (api.Erasure, error) {
		targets, err := s.targetsOrRest(ctx, &req)
		if err != nil {
			return api.Erasure{}, err
		}
		targets.AtMost = req.AtMost
		targets.Remember = req.Remember
		warning = erasurereport.NameWarning(req.Selection, "", req.Reason)
		targets.InReason = erasurereport.NewReason(req.Reason).HasSearched(req.Selection) ||
			s.Reader.RepeatsName(ctx, req.Reason, slices.Values(targets.Sequences))
		if warning == "" && targets.InReason {
			warning = repeatsName
		}
		if preview {
			return s.Eraser.PreviewErasure(ctx, s.Reader.Caller(ctx), targets, req.Reason)
		}
		return s.Eraser.Erase(ctx, s.Reader.Caller(ctx), targets, req.Reason)
	})
	if err != nil {
		return api.Erasure{}, err
	}
	e.NameWarning = warning
	if e.Sequence == 0 {
		s.judge(ctx, &e)
	} else { // the members have only just begun, so don't wait for them
		erasurereport.Judge(&e, erasurereport.Copies{})
	}
	if len(req.Selection) == 0 { // the caller may read all entries of a selection
		s.Reader.Visibility(ctx).HideKinds(&e)
	}
	return e, nil
}

// targetsOrRest returns the entries that a request names or selects, or that an earlier erasure has left.
func (s *Service) targetsOrRest(ctx context.Context, req *api.ErasureRequest) (nodeapi.Targets, error) {
	if req.RestOf == 0 {
		return s.targets(ctx, req)
	}
	if len(req.Selection) > 0 || len(req.Sequences) > 0 {
		return nodeapi.Targets{}, &api.Error{Code: api.BadField, Field: "rest_of", Message: "rest_of takes no selection and no sequences", Hint: "omit them"}
	}
	if err := s.Reader.Visibility(ctx).MayListErasures(); err != nil {
		return nodeapi.Targets{}, err
	}
	return s.History.RestOf(ctx, req.RestOf)
}

// GetErasures lists erasures.
func (s *Service) GetErasures(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	to := q.Position("to")
	if err := q.Done(); err != nil {
		return nil, err
	}
	if err := s.Reader.Visibility(r.Context()).MayListErasures(); err != nil {
		return nil, err
	}
	return staleness.Wait(r.Context(), s.Monitor, "", func(ctx context.Context) (api.ErasureList, error) {
		list, err := s.History.Erasures(ctx, to, erasuresPerPage)
		if to == 0 {
			s.judgeAll(ctx, list.Erasures)
		}
		return list, err
	})
}

// GetErasure reports on an erasure.
func (s *Service) GetErasure(r *http.Request) (any, error) { return s.reportErasure(r) }

// reportErasure reports on an erasure, for callers who may read its entry or see its request.
func (s *Service) reportErasure(r *http.Request) (api.Erasure, error) {
	seq, err := query.PathSequence(r)
	if err != nil {
		return api.Erasure{}, err
	}
	if err := query.FromRequest(r).Done(); err != nil {
		return api.Erasure{}, err
	}
	return staleness.Wait(r.Context(), s.Monitor, "", func(ctx context.Context) (api.Erasure, error) {
		if _, err := s.Reader.AwaitConsistency(ctx, nil); err != nil {
			return api.Erasure{}, err
		}
		v := s.Reader.Visibility(ctx)
		of := visibility.Item{}
		request, pending := s.Reader.View().Gates().Request(seq)
		if pending {
			of = visibility.RequestItem(&request)
		} else if _, _, err := s.Reader.Ended(ctx, seq); err == nil { // as for those who decided it
			of.Deciders = []string{v.Principal()}
		}
		if err := s.Reader.MayRead(ctx, seq, of); err != nil {
			return api.Erasure{}, err
		}
		e, err := s.Eraser.Erasure(ctx, seq)
		if err != nil {
			return e, err
		}
		s.judge(ctx, &e)
		if !pending || !v.Decides(&request) { // approvers must see what they sign
			v.HideKinds(&e)
		}
		return e, nil
	})
}
