package server

import (
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/query"
)

// The plain routes of erasures. They have no time limit, since they read every entry concerned.
const (
	eraseRoute        = "POST " + api.ErasuresPath
	previewRoute      = "POST " + api.ErasurePreviewPath
	erasureRoute      = "GET " + api.ErasuresPath + "/{sequence}"
	confirmationRoute = erasureRoute + "/confirmation"
)

// erasuresRoute lists erasures.
const erasuresRoute = "GET " + api.ErasuresPath

// deletionRoute has no time limit, since it passes over the whole index.
const deletionRoute = "POST " + api.DeletionPreviewPath

const (
	// retentionRoute has no time limit, since it passes over the whole index.
	retentionRoute      = "GET " + api.RetentionPath
	entryRetentionRoute = "GET /v1/entries/{sequence}/retention"
)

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
	do := s.deletion.Erase
	if r.Pattern == previewRoute {
		do = s.deletion.PreviewErasure
	}
	e, err := do(r.Context(), req)
	if err == nil {
		writeJSON(w, http.StatusOK, e)
	}
	return err
}

// postDeletionPreview says what a change would delete.
func (s *service) postDeletionPreview(w http.ResponseWriter, r *http.Request) error {
	var req api.DeletionRequest
	if err := s.readJSON(w, r, &req); err != nil {
		return err
	}
	d, err := s.deletion.PreviewChange(r.Context(), req)
	if err == nil {
		writeJSON(w, http.StatusOK, d)
	}
	return err
}
