package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/nodeapi"
)

// Limits on the report of a backup.
const (
	maxBackupText    = 1000
	maxBackupCount   = 1e15
	maxBackupSeconds = 366 * 24 * 3600
)

// postBackup notes that the caller has completed a backup. A node can't tell that from the caller's reads.
func (s *service) postBackup(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	report, err := parseBackupReport(body, r.Header.Get("Content-Type"))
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

// parseBackupReport ignores a body that is no JSON object, as release 0.3.0 does. But it refuses broken JSON, which
// may be a damaged report.
func parseBackupReport(body []byte, contentType string) (r api.BackupReport, _ error) {
	body = bytes.TrimLeft(body, "\uFEFF \t\r\n")
	claimsJSON := len(body) > 0 && strings.HasPrefix(contentType, "application/json")
	if claimsJSON && !json.Valid(body) {
		return r, errors.New("the body is not valid JSON")
	}
	if !bytes.HasPrefix(body, []byte("{")) {
		return r, nil
	}
	var written struct { // a whole number may be written as 38.0
		api.BackupReport
		Entries float64 `json:"entries"`
		Epoch   float64 `json:"epoch"`
	}
	if err := json.Unmarshal(body, &written); err != nil {
		return r, err
	}
	for _, n := range []float64{written.Entries, written.Epoch} {
		if n < 0 || n > maxBackupCount || n != math.Trunc(n) {
			return r, errors.New("entries and epoch: want a whole number from 0 to 10^15")
		}
	}
	r = written.BackupReport
	r.Entries = uint64(written.Entries)
	r.Epoch = uint64(written.Epoch)
	if utf8.RuneCountInString(r.Location) > maxBackupText {
		return r, fmt.Errorf("location: want at most %d characters", maxBackupText)
	}
	if min(r.AgeSeconds, r.EverySeconds) < 0 || max(r.AgeSeconds, r.EverySeconds) > maxBackupSeconds {
		return r, fmt.Errorf("age_seconds and every_seconds: want 0 to %d", maxBackupSeconds)
	}
	r.Problem = fmt.Sprintf("%.*s", maxBackupText, r.Problem)
	return r, nil
}
