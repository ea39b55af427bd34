package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/exonode/exonode/api"
)

// The methods in this file implement server.Lab: a node passes the routes under /v1/lab on to its
// supervisor. session.serve is the other end.

// Live returns the lab's current state and recent history, as a Live in JSON.
func (r *Remote) Live(ctx context.Context) (json.RawMessage, error) {
	return r.forward(ctx, http.MethodGet, "/live", "")
}

// Scenario returns the faults so far as a scenario file.
func (r *Remote) Scenario(ctx context.Context) ([]byte, error) {
	return r.forward(ctx, http.MethodGet, "/scenario", "")
}

// Act carries out an action, and describes it. The supervisor completes it even if this process ends.
func (r *Remote) Act(ctx context.Context, q api.LabAction) (string, error) {
	text, err := r.forward(ctx, http.MethodPost, "/act?id="+url.QueryEscape(q.ID), q.Action)
	return string(text), err
}

// Probe switches probe writes on or off.
func (r *Remote) Probe(ctx context.Context, on bool) error {
	_, err := r.forward(ctx, http.MethodPost, "/probes?on="+strconv.FormatBool(on), "")
	return err
}

// forward is call with the errors of the API.
func (r *Remote) forward(ctx context.Context, method, path, body string) ([]byte, error) {
	answer, err := r.call(ctx, method, path, body)
	switch {
	case err == nil, ctx.Err() != nil:
		return answer, err
	case errors.Is(err, ErrNoLab):
		return nil, api.NoLab()
	case errors.Is(err, ErrAction):
		return nil, &api.Error{Code: api.BadField, Field: "action", Message: err.Error()}
	}
	return nil, &api.Error{Code: api.Precondition, Message: err.Error()}
}
