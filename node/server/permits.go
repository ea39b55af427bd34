package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// The plain routes of permits.
const (
	askRoute     = "POST " + api.PermitsPath
	permitsRoute = "GET " + api.PermitsPath
	outcomeRoute = "POST " + api.PermitsPath + "/{sequence}/outcome"
)

// Limits of a call's texts, in bytes. The IDs of its entries add the principal's name to its ID or attempt.
const (
	maxCallID  = 160
	maxSession = 256
)

// readJSON reads a request's body into v. Unknown fields are errors.
func (s *service) readJSON(w http.ResponseWriter, r *http.Request, v any) error {
	if err := query.FromRequest(r).Done(); err != nil {
		return err
	}
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	if body, err = checkText(r.Header, body); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return &api.Error{Code: api.BadField, Message: "invalid request: " + api.Blank(err.Error()), Hint: "/openapi.yaml lists the fields"}
	}
	if len(bytes.TrimSpace(body[d.InputOffset():])) > 0 {
		return &api.Error{Code: api.BadField, Message: "invalid request: more follows after the JSON object", Hint: "send one object per request"}
	}
	return nil
}

// readCall reads a call. Its seconds may be written as 30.0, as Python writes the length of a timedelta.
func (s *service) readCall(w http.ResponseWriter, r *http.Request) (api.Call, error) {
	var body struct {
		api.Call
		TTL  float64 `json:"ttl_seconds"`
		Wait float64 `json:"wait_seconds"`
	}
	err := s.readJSON(w, r, &body)
	whole := func(field string, n float64) int64 {
		if n != math.Trunc(n) && err == nil {
			err = &api.Error{Code: api.BadField, Field: field, Message: field + " must be a whole number"}
		}
		return int64(max(-1, min(n, math.MaxInt32))) // seconds checks the range
	}
	body.TTLSeconds = whole("ttl_seconds", body.TTL)
	body.WaitSeconds = whole("wait_seconds", body.Wait)
	return body.Call, err
}

// callOf checks the fields of a call that the node doesn't.
func callOf(c *api.Call) (call nodeapi.Call, err error) {
	for _, f := range []struct {
		name, text string
		limit      int
	}{{"id", c.ID, maxCallID}, {"attempt", c.Attempt, maxCall}, {"session", c.Session, maxSession}} {
		if len(f.text) > f.limit || !chain.Printable(f.text) {
			return call, &api.Error{Code: api.BadField, Field: f.name, Message: fmt.Sprintf("%s must be printable text of at most %d bytes", f.name, f.limit)}
		}
	}
	if c.Source == "" {
		return call, &api.Error{Code: api.BadField, Field: "source", Message: "source is required", Hint: "name the program that makes the call"}
	}
	if err := checkCallSource(c.Workspace, c.Source); err != nil {
		return call, err
	}
	if n := len(c.Arguments) + len(c.Context); n > api.MaxArguments {
		return call, &api.Error{
			Code: api.TooLarge, Field: "arguments", Message: fmt.Sprintf("arguments and context have %d bytes, the limit is %d", n, api.MaxArguments),
			Hint: "replace large values by their hashes",
		}
	}
	ttl, err := seconds("ttl_seconds", c.TTLSeconds, defaultPermit, maxPermit)
	return nodeapi.Call{
		ID: c.ID, Attempt: cmp.Or(c.Attempt, rand.Text()), Workspace: cmp.Or(c.Workspace, api.DefaultWorkspace), Source: c.Source, Kind: c.Kind, Subject: c.Subject,
		Session: c.Session, Arguments: c.Arguments, Context: c.Context, TTL: ttl,
	}, err
}

// checkCallSource keeps callers from writing what approvers would take for a node's description of an operation.
func checkCallSource(workspace, source string) error {
	if !operations.OfNodes(workspace, source) {
		return nil
	}
	return &api.Error{
		Code: api.BadField, Field: "source", Hint: "use another source",
		Message: fmt.Sprintf("in workspace %s, only nodes ask for permits with the source %s", workspace, source),
	}
}

// postPermit answers whether a call may run now.
func (s *service) postPermit(w http.ResponseWriter, r *http.Request) error {
	c, err := s.readCall(w, r)
	if err != nil {
		return err
	}
	c.Workspace = cmp.Or(c.Workspace, r.Header.Get(workspaceHeader))
	call, err := callOf(&c)
	if err != nil {
		return err
	}
	wait, err := seconds("wait_seconds", c.WaitSeconds, 0, api.MaxCallWait)
	if err != nil {
		return err
	}
	waiting, stop := context.WithTimeout(r.Context(), wait)
	defer stop()
	for {
		ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
		permit, err := staleness.ViaLeader(ctx, s.node.monitor, func(ctx context.Context) (api.CallPermit, error) {
			return s.node.Ask(ctx, callerOf(ctx), call)
		})
		cancel()
		if err == nil {
			writeJSON(w, http.StatusOK, permit)
			return nil
		}
		e := api.AsError(err)
		if e.Code != api.Escalated {
			return err
		}
		_, waitErr := staleness.Wait(waiting, s.node.monitor, "", func(ctx context.Context) (any, error) {
			if s.awaitDecision(ctx, e.Sequence) {
				return nil, nil
			}
			return nil, err
		})
		if waitErr != nil {
			return waitErr
		}
		if err := s.node.Recheck(callerOf(ctx)); err != nil {
			return err
		}
	}
}

// awaitDecision reports whether a request has ended before ctx does, and before the server stops.
func (s *service) awaitDecision(ctx context.Context, request uint64) bool {
	for ctx.Err() == nil {
		view := s.node.View()
		if _, waits := view.Gates().Request(request); !waits && view.Head().Size > request {
			return true
		}
		select {
		case <-s.node.Grown(view.Head().Size):
		case <-s.stopping.Done():
			return false
		case <-ctx.Done():
		}
	}
	return false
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
	if !slices.Contains([]api.Outcome{api.Succeeded, api.Failed, api.Undetermined, api.NotRun}, report.Outcome) {
		return &api.Error{Code: api.BadField, Field: "outcome", Message: fmt.Sprintf("outcome is %.40q", report.Outcome), Hint: "use succeeded, failed, unknown or not-run"}
	}
	if len(report.Result) > api.MaxResult {
		return &api.Error{
			Code: api.TooLarge, Field: "result", Message: fmt.Sprintf("result has %d bytes, the limit is %d", len(report.Result), api.MaxResult),
			Hint: "replace large values by their hashes",
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
	defer cancel()
	ack, err := staleness.ViaLeader(ctx, s.node.monitor, func(ctx context.Context) (nodeapi.Ack, error) {
		return s.cfg.Node.Tell(ctx, callerOf(ctx), permit, report)
	})
	if err == nil {
		writeJSON(w, http.StatusOK, api.CallReported{Sequence: ack.Sequence, Duplicate: ack.Duplicate})
	}
	return err
}

// permitsJSON is the response of GET /v1/permits.
type permitsJSON struct {
	Permits []permitJSON `json:"permits"`
	Partial bool         `json:"partial,omitempty"`
}

type permitJSON struct {
	Sequence  uint64 `json:"sequence"`
	Principal string `json:"principal"`
	Workspace string `json:"workspace"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	Expires   string `json:"expires"`
	Dangling  bool   `json:"dangling"`
	Emergency bool   `json:"emergency,omitempty"`
}

func (s *service) getPermits(r *http.Request) (any, error) {
	q := query.FromRequest(r)
	req := &exonodev1.ListPermitsRequest{Consistency: q.Consistency()}
	if err := q.Done(); err != nil {
		return nil, err
	}
	res, err := s.ListPermits(r.Context(), req)
	out := permitsJSON{Permits: []permitJSON{}, Partial: res.GetPartial()}
	for _, p := range res.GetPermits() {
		out.Permits = append(out.Permits, permitJSON{
			p.GetSequence(), p.GetPrincipal(), p.GetWorkspace(), p.GetKind(), p.GetSubject(), entryjson.Time(p.GetExpiresUnixNano()), p.GetDangling(), p.GetEmergency(),
		})
	}
	return out, err
}
