package server

import (
	"cmp"
	"encoding/json"
	"math"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/query"
)

// The plain routes of permits.
const (
	askRoute     = "POST " + api.PermitsPath
	permitsRoute = "GET " + api.PermitsPath
	outcomeRoute = "POST " + api.PermitsPath + "/{sequence}/outcome"
)

const retainRoute = "POST " + api.RetainPath

// postPermit answers whether a call may run now.
func (s *service) postPermit(w http.ResponseWriter, r *http.Request) error {
	call, err := s.readCall(w, r)
	if err != nil {
		return err
	}
	workspace, err := workspaceOfHeader(r.Header)
	if err != nil {
		return err
	}
	call.Workspace = cmp.Or(call.Workspace, workspace)
	permit, err := s.governance.Ask(r.Context(), call)
	if err == nil {
		writeJSON(w, http.StatusOK, permit)
	}
	return err
}

// readCall reads a call. Its seconds may be written as 30.0, as Python writes the length of a timedelta.
func (s *service) readCall(w http.ResponseWriter, r *http.Request) (api.Call, error) {
	var body struct {
		api.Call
		Workspace json.RawMessage `json:"workspace"`
		TTL       float64         `json:"ttl_seconds"`
		Wait      float64         `json:"wait_seconds"`
	}
	err := s.readJSON(w, r, &body)
	if err == nil && body.Workspace != nil {
		body.Call.Workspace, err = workspaceOfMember(body.Workspace)
	}
	whole := func(field string, n float64) int64 {
		if n != math.Trunc(n) && err == nil {
			err = &api.Error{Code: api.BadField, Field: field, Message: field + " must be a whole number"}
		}
		return int64(max(-1, min(n, math.MaxInt32))) // package governance checks the range
	}
	body.TTLSeconds = whole("ttl_seconds", body.TTL)
	body.WaitSeconds = whole("wait_seconds", body.Wait)
	return body.Call, err
}

// postOutcome records what became of a permitted call.
func (s *service) postOutcome(w http.ResponseWriter, r *http.Request) error {
	permit, err := query.PathSequence(r)
	if err != nil {
		return err
	}
	var report api.CallReport
	if err := s.readJSON(w, r, &report); err != nil {
		return err
	}
	reported, err := s.governance.Tell(r.Context(), permit, report)
	if err == nil {
		writeJSON(w, http.StatusOK, reported)
	}
	return err
}

// postPolicyRetain drafts a policy with one period set or removed.
func (s *service) postPolicyRetain(w http.ResponseWriter, r *http.Request) error {
	var req api.RetainRequest
	if err := s.readJSON(w, r, &req); err != nil {
		return err
	}
	draft, err := s.governance.DraftRetention(r.Context(), req)
	if err == nil {
		writeJSON(w, http.StatusOK, draft)
	}
	return err
}
