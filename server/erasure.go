package server

import (
	"context"
	"math"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/records/erasures"
	"github.com/exonode/exonode/server/internal/query"
	"github.com/exonode/exonode/server/internal/staleness"
	"github.com/exonode/exonode/server/internal/visibility"
)

// The plain routes of erasures. They have no time limit, since they read every entry concerned.
const (
	eraseRoute        = "POST " + api.ErasuresPath
	previewRoute      = "POST " + api.ErasurePreviewPath
	erasureRoute      = "GET " + api.ErasuresPath + "/{sequence}"
	confirmationRoute = erasureRoute + "/confirmation"
)

// erasuresRoute lists erasuresPerPage erasures at a time.
const (
	erasuresRoute   = "GET " + api.ErasuresPath
	erasuresPerPage = 25
)

// erasures returns the node, if that erases selections.
func (s *service) erasures() (nodeapi.Erasures, error) {
	if node, ok := s.cfg.Node.(nodeapi.Erasures); ok {
		return node, nil
	}
	return nil, &api.Error{Code: api.Unimplemented, Message: "this server does not erase selections"}
}

// erasureHistory returns the node, if that lists erasures.
func (s *service) erasureHistory() (nodeapi.ErasureHistory, error) {
	if node, ok := s.cfg.Node.(nodeapi.ErasureHistory); ok {
		return node, nil
	}
	return nil, &api.Error{Code: api.Unimplemented, Message: "this server does not list erasures"}
}

// postErasure erases a selection or a list of entries, or says what that would do.
func (s *service) postErasure(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		api.ErasureRequest
		Selection query.Selection `json:"selection"`
	}
	if err := s.readJSON(w, r, &body); err != nil {
		return err
	}
	req := body.ErasureRequest
	req.Selection = body.Selection
	if err := query.RequiredReason(req.Reason); err != nil && r.Pattern == eraseRoute {
		return err
	}
	node, err := s.erasures()
	if err != nil {
		return err
	}
	e, err := staleness.ViaLeader(r.Context(), s.node.monitor, func(ctx context.Context) (api.Erasure, error) {
		targets, err := s.targetsOrRest(ctx, &req)
		if err != nil {
			return api.Erasure{}, err
		}
		targets.AtMost = req.AtMost
		if r.Pattern == previewRoute {
			return node.PreviewErasure(ctx, callerOf(ctx), targets, req.Reason)
		}
		return node.Erase(ctx, callerOf(ctx), targets, req.Reason)
	})
	if err != nil {
		return err
	}
	if len(req.Selection) == 0 { // the caller may read all entries of a selection
		s.node.Visibility(r.Context()).HideKinds(&e)
	}
	e.NameWarning = erasures.NameWarning(req.Selection, "", req.Reason)
	if e.Sequence == 0 {
		s.judge(r.Context(), &e)
	} else { // the members have only just begun, so don't wait for them
		erasures.Judge(&e, erasures.Copies{})
	}
	writeJSON(w, http.StatusOK, e)
	return nil
}

// targetsOrRest returns the entries that a request names or selects, or that an earlier erasure has left.
func (s *service) targetsOrRest(ctx context.Context, req *api.ErasureRequest) (nodeapi.Targets, error) {
	if req.RestOf == 0 {
		return s.targets(ctx, req)
	}
	if len(req.Selection) > 0 || len(req.Sequences) > 0 {
		return nodeapi.Targets{}, &api.Error{Code: api.BadField, Field: "rest_of", Message: "rest_of takes no selection and no sequences", Hint: "omit them"}
	}
	if err := s.node.Visibility(ctx).MayListErasures(); err != nil {
		return nodeapi.Targets{}, err
	}
	node, err := s.erasureHistory()
	if err != nil {
		return nodeapi.Targets{}, err
	}
	return node.RestOf(ctx, req.RestOf)
}

// getErasures lists erasures.
func (s *service) getErasures(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	to := q.Uint("to", math.MaxUint64)
	if err := q.Done(); err != nil {
		return nil, err
	}
	if err := s.node.Visibility(r.Context()).MayListErasures(); err != nil {
		return nil, err
	}
	node, err := s.erasureHistory()
	if err != nil {
		return nil, err
	}
	return staleness.Wait(r.Context(), s.node.monitor, "", func(ctx context.Context) (api.ErasureList, error) {
		list, err := node.Erasures(ctx, to, erasuresPerPage)
		if to == 0 {
			s.judgeAll(ctx, list.Erasures)
		}
		return list, err
	})
}

func (s *service) getErasure(r *http.Request) (any, error) { return s.reportErasure(r) }

// reportErasure reports on an erasure, for callers who may read its entry or see its request.
func (s *service) reportErasure(r *http.Request) (api.Erasure, error) {
	seq, err := query.PathSequence(r)
	if err != nil {
		return api.Erasure{}, err
	}
	if err := query.FromRequest(r).Done(); err != nil {
		return api.Erasure{}, err
	}
	node, err := s.erasures()
	if err != nil {
		return api.Erasure{}, err
	}
	return staleness.Wait(r.Context(), s.node.monitor, "", func(ctx context.Context) (api.Erasure, error) {
		if _, err := s.node.AwaitConsistency(ctx, nil); err != nil {
			return api.Erasure{}, err
		}
		v := s.node.Visibility(ctx)
		of := visibility.Item{}
		request, pending := s.node.View().Gates().Request(seq)
		if pending {
			of = visibility.RequestItem(&request)
		} else if _, _, err := s.node.Ended(ctx, seq); err == nil { // as for those who decided it
			of.Deciders = []string{v.Principal()}
		}
		if err := s.node.MayRead(ctx, seq, of); err != nil {
			return api.Erasure{}, err
		}
		e, err := node.Erasure(ctx, seq)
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
