package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
)

// Limits on the report of a backup.
const (
	maxBackupText    = 1000
	maxBackupSeries  = 100
	maxSeriesID      = 100
	maxBackupNames   = 16
	maxBackupSeconds = 366 * 24 * 3600

	maxVerificationBytes = 256 << 10
)

// postBackup notes the state of a backup. A node can't tell that from the caller's reads.
func (s *service) postBackup(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	report, err := parseBackupReport(body)
	if err != nil {
		return &api.Error{Code: api.BadField, Message: "invalid report: " + api.Blank(err.Error()), Hint: "/openapi.yaml lists the fields"}
	}
	warning, err := s.node.AdviseBackup(r.Context(), report)
	if err != nil {
		return err
	}
	if warning != "" {
		w.Header().Add(api.WarningHeader, headerText(warning))
	}
	failed := report.Findings != nil && (report.Entries == 0 || report.Findings.Damage != "")
	if !report.Ended && !report.Unconfirmed && !failed {
		s.metrics.backup.SetToCurrentTime()
	}
	writeJSON(w, http.StatusOK, struct{}{})
	return nil
}

// postBackupVerification notes whether a backup is sound, or was stored. It has its own route, since a node of 0.5.0
// counts every report to postBackup as a backup.
func (s *service) postBackupVerification(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	result, err := parseBackupVerification(body)
	if err != nil {
		return &api.Error{Code: api.BadField, Message: "invalid result: " + api.Blank(err.Error()), Hint: "/openapi.yaml lists the fields"}
	}
	confirmed, err := s.node.AdviseVerification(r.Context(), result)
	if err != nil {
		return err
	}
	if !confirmed.IsZero() {
		s.metrics.backup.Set(float64(confirmed.Unix()))
	}
	writeJSON(w, http.StatusOK, struct{}{})
	return nil
}

func parseBackupVerification(body []byte) (v api.BackupVerification, _ error) {
	if len(body) > maxVerificationBytes {
		return v, fmt.Errorf("want at most %d bytes", maxVerificationBytes)
	}
	body = bytes.TrimLeft(body, "\uFEFF \t\r\n")
	if !bytes.HasPrefix(body, []byte("{")) {
		return v, errors.New("want a JSON object")
	}
	if err := json.Unmarshal(body, &v); err != nil {
		return v, err
	}
	shortenTexts(&v.Series, &v.Failure)
	return v, checkBackupNames(v.Names)
}

// checkBackupNames also shortens the names.
func checkBackupNames(names []string) error {
	if len(names) > maxBackupNames {
		return fmt.Errorf("names: want at most %d", maxBackupNames)
	}
	for i := range names {
		shortenTexts(&names[i])
	}
	return nil
}

// parseBackupReport reads a report. All fields are optional, and so is the body.
func parseBackupReport(body []byte) (r api.BackupReport, _ error) {
	body = bytes.TrimLeft(body, "\uFEFF \t\r\n")
	if len(body) == 0 {
		return r, nil
	}
	if body[0] != '{' {
		return r, errors.New("want a JSON object")
	}
	var written struct {
		api.BackupReport
		Entries  wholeNumber      `json:"entries"`
		Epoch    wholeNumber      `json:"epoch"`
		Findings *writtenFindings `json:"findings"`
	}
	if err := json.Unmarshal(body, &written); err != nil {
		return r, err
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
	if r.KeepSeconds < 0 {
		return r, errors.New("keep_seconds: want 0 or more")
	}
	if err := checkBackupNames(r.Names); err != nil {
		return r, err
	}
	shortenTexts(&r.Problem, &r.Ephemeral, &r.After)
	if written.Findings == nil {
		return r, nil
	}
	findings, err := written.Findings.check()
	r.Findings = findings
	return r, err
}

// writtenFindings reads its numbers as wholeNumber does.
type writtenFindings struct {
	api.BackupFindings
	Parts  wholeNumber `json:"parts"`
	Series []struct {
		api.BackupSeries
		Epoch   wholeNumber `json:"epoch"`
		Base    wholeNumber `json:"base"`
		Entries wholeNumber `json:"entries"`
	} `json:"series"`
}

// check returns the findings, with their texts shortened.
func (w *writtenFindings) check() (*api.BackupFindings, error) {
	if len(w.Series) > maxBackupSeries {
		return nil, fmt.Errorf("findings.series: want at most %d", maxBackupSeries)
	}
	found := w.BackupFindings
	found.Parts = uint64(w.Parts)
	shortenTexts(&found.Tip, &found.Earlier, &found.Damage, &found.OtherLedger, &found.Risk, &found.Obstacle)
	for _, written := range w.Series {
		s := written.BackupSeries
		if s.ID == "" || utf8.RuneCountInString(s.ID) > maxSeriesID {
			return nil, fmt.Errorf("findings.series: want an id of 1 to %d characters", maxSeriesID)
		}
		s.Epoch = uint64(written.Epoch)
		s.Base = uint64(written.Base)
		s.Entries = uint64(written.Entries)
		cleanTimes(&s.Due, &s.Began, &s.Checked)
		shortenTexts(&s.Stays, &s.Failure)
		found.Series = append(found.Series, s)
	}
	return &found, nil
}

// cleanTimes drops the times that would make the record invalid JSON.
func cleanTimes(times ...*time.Time) {
	for _, t := range times {
		*t = t.UTC()
		if year := t.Year(); year < 1 || year > 9998 {
			*t = time.Time{}
		}
	}
}

func shortenTexts(texts ...*string) {
	for _, text := range texts {
		*text = fmt.Sprintf("%.*s", maxBackupText, *text)
	}
}

// wholeNumber is below 2^63. JSON may write it as 38 or as 38.0.
type wholeNumber uint64

// UnmarshalJSON implements json.Unmarshaler.
func (w *wholeNumber) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	if exact, err := strconv.ParseUint(string(text), 10, 63); err == nil {
		*w = wholeNumber(exact)
		return nil
	}
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil || n < 0 || n >= 1<<63 || n != math.Trunc(n) {
		return errors.New("sizes and epochs: want a whole number from 0, and below 2^63")
	}
	*w = wholeNumber(n)
	return nil
}
