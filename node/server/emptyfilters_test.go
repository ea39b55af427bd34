package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
)

// mayBeEmpty has the query parameters that may be empty. None of them tells one customer's entries from another's, and
// loops over pages send some of them without a value.
var mayBeEmpty = strings.Fields(`actors at at_least canonical clock complete consistency envelope from id limit of page_token prefix
	previous_size reverse rows steps time_zone to top utc_offset witnessed`)

// checkEmptyFilters sends each route each of its query parameters without a value. So a new parameter must either refuse
// that, or be listed in mayBeEmpty.
func checkEmptyFilters(t *testing.T, h http.Handler, operations map[string]part) {
	refused := make(map[string]int)
	for route, op := range operations {
		method, path, _ := strings.Cut(route, " ")
		path = regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "1")
		for _, p := range op.at("parameters").parts() {
			name := p.at("name").texts()[0]
			if p.at("in").value != "query" || slices.Contains(mayBeEmpty, name) {
				continue
			}
			if p.at("allowEmptyValue").value != nil {
				t.Errorf("%s: node/server/openapi.yaml allows an empty %s", route, name)
			}
			for _, blank := range []string{"", "%20"} {
				wantRefusal(t, h, httptest.NewRequest(method, path+"?"+name+"="+blank, nil), name)
			}
			refused[name]++
		}
	}
	for _, field := range api.FilterFields() {
		if refused[field.Name] < 4 {
			t.Errorf("only %d routes have the filter %s", refused[field.Name], field.Name)
		}
	}
}

// wantRefusal checks that a request fails because of one field.
func wantRefusal(t *testing.T, h http.Handler, r *http.Request, field string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // a watch that isn't refused never ends
	defer cancel()
	if r.Header.Get("Content-Type") == "" {
		r.Header.Set("Content-Type", "application/json")
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r.WithContext(ctx))
	var got answer
	_ = json.Unmarshal(w.Body.Bytes(), &got) // the comparison fails then
	inOTLP := r.URL.Path == otlp.Path && strings.Contains(got.Message+w.Body.String(), field+" is empty")
	if w.Code != http.StatusBadRequest || got.Field != field && !inOTLP {
		t.Errorf("%s %s: got %d %.200s, want a refusal of %s", r.Method, r.URL, w.Code, w.Body, field)
	}
}

// TestEmptyWorkspaceRecordsNothing tries each way in which a sender names a workspace.
func TestEmptyWorkspaceRecordsNothing(t *testing.T) {
	r := start(t, nil)
	const (
		header = "X-Exonode-Workspace"
		event  = `{"specversion":"1.0","type":"k.k","source":"s","id":"1"%s}`
		call   = `{"source":"s","kind":"k.k"%s}`
		member = `,"workspace":""`
		null   = `,"workspace":null`
	)
	blank := map[string]string{header: ""}
	binary := map[string]string{"Ce-Specversion": "1.0", "Ce-Type": "k.k", "Ce-Source": "s", "Ce-Id": "1", "Ce-Workspace": ""}
	for _, c := range []struct {
		path, contentType string
		header            map[string]string
		body              string
	}{
		{"/v1/events?workspace=", structured, nil, fmt.Sprintf(event, "")},
		{"/v1/events", structured, blank, fmt.Sprintf(event, "")},
		{"/v1/events", structured, nil, fmt.Sprintf(event, member)},
		{"/v1/events", structured, nil, fmt.Sprintf(event, null)},
		{"/v1/events", "application/json", binary, "{}"},
		{otlp.Path + "?workspace=", otlp.JSON, nil, logsOf(logRecord)},
		{otlp.Path, otlp.JSON, blank, logsOf(logRecord)},
		{api.PermitsPath, "application/json", blank, fmt.Sprintf(call, "")},
		{api.PermitsPath, "application/json", nil, fmt.Sprintf(call, member)},
		{api.PermitsPath, "application/json", nil, fmt.Sprintf(call, null)},
	} {
		all := map[string]string{"Content-Type": c.contentType}
		for name, value := range c.header {
			all[name] = value
		}
		res, text := r.do(t, http.MethodPost, c.path, all, strings.NewReader(c.body))
		if res.StatusCode != http.StatusBadRequest || !regexp.MustCompile(`(?i)workspace.* is empty`).MatchString(text) {
			t.Errorf("%s with %v and %.80s: %s %s", c.path, c.header, c.body, res.Status, text)
		}
	}
	rpc := connect.NewClient[otlp.Request, otlp.Response](r.http, r.url+otlp.Procedure, connect.WithGRPC())
	req := connect.NewRequest(new(otlp.Request))
	req.Header().Set(header, "")
	if _, err := rpc.CallUnary(t.Context(), req); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("OTLP over gRPC: %v", err)
	}
	if n := len(r.node.Ledger().Records()); n != 1 {
		t.Errorf("the chain has %d entries, want only the first", n)
	}
}
