package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server"
)

// clinic has three entries about Ann Lee, and two with other spellings. Only workspace b has "ANNLEE".
func clinic(t *testing.T) *rig {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	var events []chain.Event
	for i, e := range []struct{ workspace, actor, subject, payload string }{
		{"a", "staff/1", "patient/1", `{"name": "Ann Lee"}`},
		{"a", "staff/1", "patient/1", `{"name": "Ann Lee"}`},
		{"a", "", "", `{"to": "Lee, Ann"}`},
		{"a", "staff/2", "patient/2", `{"mother": "Ann Lee"}`},
		{"b", "staff/3", "patient/3", `{"to": "ANNLEE"}`},
	} {
		event := chain.Event{Workspace: e.workspace, ID: fmt.Sprint(i), Subject: e.subject, Payload: []byte(e.payload)}
		if e.actor != "" {
			event.SetActor(e.actor)
		}
		events = append(events, event)
	}
	r.submit(t, events...)
	return r
}

// TestListNamesSimilarSpellings checks that a listing hints at the spellings that it misses, among the entries that it may show.
func TestListNamesSimilarSpellings(t *testing.T) {
	r := clinic(t)
	for _, test := range []struct {
		who, query string
		found      int
		hinted     string
	}{
		{"auditor", "", 3, "Lee, Ann;ANNLEE"},
		{"auditor", "&limit=1&reverse", 3, "Lee, Ann;ANNLEE"},
		{"reader@a", "", 3, "Lee, Ann"},
		{"auditor", "&workspace=b", 0, "ANNLEE"},
		{"auditor", "&text=mother", 1, ""},
		{"reader@a", "&person=" + url.QueryEscape("Lee, Ann"), 4, ""},
	} {
		got := r.searchPages(t, test.who, "/v1/entries?person=Ann+Lee"+test.query)
		var hinted []string
		for _, spelling := range []string{"Lee, Ann", "ANNLEE"} {
			if strings.Contains(got.hints, spelling) {
				hinted = append(hinted, spelling)
			}
		}
		if len(got.found) != test.found || strings.Join(hinted, ";") != test.hinted || test.hinted == "" && got.hints != "" {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}

func TestHistogramCountsPeople(t *testing.T) {
	r := clinic(t)
	for _, test := range []struct{ who, query, want string }{
		{"auditor", "person=Ann+Lee", "[{ANNLEE 1} {Lee, Ann 1}] [{patient/1 2} {patient/2 1}] {[]}"},
		{"reader@a", "person=Ann+Lee&person=patient/1&actors", "[{Lee, Ann 1}] [{patient/2 1}] {[{staff/1 2} {staff/2 1}]}"},
		{"auditor", "person=staff/1", "[] [] {[]}"}, // the subjects of her own actions aren't suggested
		{"auditor", "user_events&actors", "[] [] {[{staff/1 2} { 1} {staff/2 1} {staff/3 1}]}"},
		{"reader@b", "actors", "[] [] {[{staff/3 1}]}"},
		{"auditor", "subject=patient/1&actors", "[] [] {[{staff/1 2}]}"},
		{"auditor", "top", "[] [] {[]}"},
	} {
		res, body := r.do(t, "GET", "/v1/histogram?"+test.query, map[string]string{"Authorization": "Bearer " + test.who}, nil)
		type counts []struct {
			Name  string
			Count int
		}
		var h struct {
			NearMisses    counts `json:"near_misses"`
			OtherSubjects counts `json:"other_subjects"`
			Top           struct{ Actors counts }
		}
		if err := json.Unmarshal([]byte(body), &h); err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%+v: %s %s", test, res.Status, body)
		}
		if got := fmt.Sprint(h.NearMisses, h.OtherSubjects, h.Top); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
