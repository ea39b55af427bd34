package server

import (
	"cmp"
	"context"
	"encoding/json"
	"mime"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/query"
)

// Lab is the supervisor of the chaos lab that started this node. Its methods are safe for concurrent use, need no
// leader, and return *api.Error or a context's error.
type Lab interface {
	// Live returns the lab's current state and recent history.
	Live(ctx context.Context) (json.RawMessage, error)
	// Scenario returns the faults so far as a scenario file.
	Scenario(ctx context.Context) ([]byte, error)
	// Act carries out an action and describes it. The action completes even if it stops this node.
	Act(ctx context.Context, q api.LabAction) (string, error)
	// Probe switches probe writes on or off.
	Probe(ctx context.Context, on bool) error
}

// inLab returns a route that only nodes of a lab implement. A change must be declared as JSON, which a web page
// can't send to another origin without its consent.
func (s *service) inLab(route webRoute) webRoute {
	return func(w http.ResponseWriter, r *http.Request) error {
		if s.cfg.Lab == nil {
			return api.NoLab()
		}
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); r.Method == http.MethodPost && kind != "application/json" {
			return &statusError{
				err:    &api.Error{Code: api.Malformed, Message: "the request's body must be JSON", Hint: "send the header `Content-Type: application/json`"},
				status: http.StatusUnsupportedMediaType,
			}
		}
		if err := cmp.Or(s.node.Unlimited(r.Context(), "the lab"), query.FromRequest(r).Done()); err != nil {
			return err
		}
		w.Header().Set("Cache-Control", "no-store")
		return route(w, r)
	}
}

func (s *service) getLab(r *http.Request) (any, error) { return s.cfg.Lab.Live(r.Context()) }

func (s *service) getLabScenario(w http.ResponseWriter, r *http.Request) error {
	file, err := s.cfg.Lab.Scenario(r.Context())
	if err != nil {
		return err
	}
	setHeaders(w, map[string]string{"Content-Type": "application/yaml", "X-Content-Type-Options": "nosniff"})
	_, _ = w.Write(file) // fails only if the client is gone
	return nil
}

// labResult is the response of POST /v1/lab/actions.
type labResult struct {
	Text string `json:"text"`
}

func (s *service) postLabAction(ctx context.Context, q api.LabAction) (any, error) {
	text, err := s.cfg.Lab.Act(ctx, q)
	return labResult{text}, err
}

func (s *service) postLabProbes(ctx context.Context, q api.LabProbes) (any, error) {
	if q.On == nil {
		return nil, &api.Error{Code: api.BadField, Field: "on", Message: "the request doesn't say whether probe writes are on", Hint: "use true or false"}
	}
	return q, s.cfg.Lab.Probe(ctx, *q.On)
}
