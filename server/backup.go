package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/nodeapi"
)

// Limits on the report of a backup.
const (
	maxBackupText    = 1000
	maxBackupSeconds = 366 * 24 * 3600
)

// postBackup notes that the caller has completed a backup. A node can't tell that from the caller's reads.
func (s *service) postBackup(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	report, err := parseBackupReport(body)
	if err != nil {
		return &api.Error{Code: api.BadField, Message: "invalid report: " + api.Blank(err.Error()), Hint: "docs/API.md lists the fields"}
	}
	switch node := s.cfg.Node.(type) {
	case nodeapi.BackupTracker:
		if err := node.TrackBackup(r.Context(), report); err != nil {
			return err
		}
	case nodeapi.CopyFinder:
		node.NoteBackup()
	}
	if !report.Ended {
		s.metrics.backup.SetToCurrentTime()
	}
	writeJSON(w, http.StatusOK, struct{}{})
	return nil
}

// parseBackupReport ignores a body that is no JSON object, as release 0.3.0 does.
func parseBackupReport(body []byte) (r api.BackupReport, _ error) {
	body = bytes.TrimLeft(body, "\uFEFF \t\r\n")
	if !bytes.HasPrefix(body, []byte("{")) {
		return r, nil
	}
	if err := json.Unmarshal(body, &r); err != nil {
		return r, err
	}
	if len(r.Location) > maxBackupText {
		return r, fmt.Errorf("location: want at most %d bytes", maxBackupText)
	}
	if min(r.AgeSeconds, r.EverySeconds) < 0 || max(r.AgeSeconds, r.EverySeconds) > maxBackupSeconds {
		return r, fmt.Errorf("age_seconds and every_seconds: want 0 to %d", maxBackupSeconds)
	}
	r.Problem = fmt.Sprintf("%.*s", maxBackupText, r.Problem)
	return r, nil
}
