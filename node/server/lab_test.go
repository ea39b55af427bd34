package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server"
)

// notingLab sends the changes that reach it.
type notingLab chan string

func (notingLab) Live(context.Context) (json.RawMessage, error) { return []byte(`{"nodes":[]}`), nil }
func (notingLab) Scenario(context.Context) ([]byte, error)      { return []byte("nodes: 3\n"), nil }

func (l notingLab) Act(_ context.Context, q api.LabAction) (string, error) {
	l <- q.ID + " " + q.Action
	return "done", nil
}

func (l notingLab) Probe(_ context.Context, on bool) error {
	l <- fmt.Sprint("probes ", on)
	return nil
}

func TestLabRoutes(t *testing.T) {
	lab := make(notingLab, 20)
	in, outside := start(t, func(c *server.Config) { c.Lab = lab }), start(t, nil)
	asJSON := map[string]string{"Content-Type": "application/json; charset=utf-8"}
	for _, c := range []struct {
		rig         *rig
		route, body string
		header      map[string]string
		status      int
		want        string
	}{
		{in, "GET /v1/lab", "", nil, http.StatusOK, `{"nodes":[]}`},
		{in, "GET /v1/lab/scenario", "", nil, http.StatusOK, "nodes: 3"},
		{in, "POST /v1/lab/actions", `{"action":"kill n1","id":"a"}`, asJSON, http.StatusOK, `{"text":"done"}`},
		{in, "POST /v1/lab/probes", `{"on":true}`, asJSON, http.StatusOK, `{"on":true}`},
		{in, "POST /v1/lab/actions", `null`, asJSON, http.StatusBadRequest, "it is null"},
		{in, "POST /v1/lab/probes", `{}`, asJSON, http.StatusBadRequest, `"field":"on"`},
		{in, "POST /v1/lab/actions", `{"action":"kill n2"}`, map[string]string{"Content-Type": "text/plain"}, http.StatusUnsupportedMediaType, "must be JSON"},
		{in, "POST /v1/lab/actions", `{"action":"kill n3"}`, map[string]string{"Content-Type": "application/json", "Sec-Fetch-Site": "cross-site"}, http.StatusForbidden, "another site"},
		{outside, "GET /v1/lab", "", nil, http.StatusNotFound, `"unimplemented"`},
		{outside, "POST /v1/lab/actions", `{"action":"kill n1"}`, asJSON, http.StatusNotFound, `"unimplemented"`},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		if res, body := c.rig.do(t, method, path, c.header, strings.NewReader(c.body)); res.StatusCode != c.status || !strings.Contains(body, c.want) {
			t.Errorf("%s %s: %d %s, want %d with %s", c.route, c.body, res.StatusCode, body, c.status, c.want)
		}
	}
	var got []string
	for len(lab) > 0 {
		got = append(got, <-lab)
	}
	if want := []string{"a kill n1", "probes true"}; !slices.Equal(got, want) {
		t.Errorf("the lab got %q, want %q", got, want)
	}
}
