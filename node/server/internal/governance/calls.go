package governance

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// Limits of a call's texts, in bytes. The IDs of its entries add the principal's name to its ID or attempt.
const (
	maxCallID  = 160
	maxSession = 256
)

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

// Ask returns the permit for a call. If the call needs approval, it waits for that as long as the call allows.
func (s *Service) Ask(ctx context.Context, c api.Call) (api.CallPermit, error) {
	call, err := callOf(&c)
	if err != nil {
		return api.CallPermit{}, err
	}
	wait, err := seconds("wait_seconds", c.WaitSeconds, 0, api.MaxCallWait)
	if err != nil {
		return api.CallPermit{}, err
	}
	waiting, stop := context.WithTimeout(ctx, wait)
	defer stop()
	for {
		permit, err := s.askOnce(ctx, call)
		if err == nil {
			return permit, nil
		}
		refusal := api.AsError(err)
		if refusal.Code != api.Escalated {
			return api.CallPermit{}, err
		}
		_, waitErr := staleness.Wait(waiting, s.Monitor, "", func(ctx context.Context) (any, error) {
			if s.awaitDecision(ctx, refusal.Sequence) {
				return nil, nil
			}
			return nil, err
		})
		if waitErr != nil {
			return api.CallPermit{}, waitErr
		}
		if err := s.Reader.Recheck(s.Reader.Caller(ctx)); err != nil {
			return api.CallPermit{}, err
		}
	}
}

// askOnce asks the leader for a call's permit, and doesn't wait for approvers.
func (s *Service) askOnce(ctx context.Context, call nodeapi.Call) (api.CallPermit, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return staleness.ViaLeader(ctx, s.Monitor, func(ctx context.Context) (api.CallPermit, error) {
		return s.Node.Ask(ctx, s.Reader.Caller(ctx), call)
	})
}

// awaitDecision reports whether a request has ended before ctx does, and before the server stops.
func (s *Service) awaitDecision(ctx context.Context, request uint64) bool {
	for ctx.Err() == nil {
		view := s.Reader.View()
		if _, waits := view.Gates().Request(request); !waits && view.Head().Size > request {
			return true
		}
		select {
		case <-s.Node.Grown(view.Head().Size):
		case <-s.Stopping.Done():
			return false
		case <-ctx.Done():
		}
	}
	return false
}

// Tell records what became of a permitted call.
func (s *Service) Tell(ctx context.Context, permit uint64, report api.CallReport) (api.CallReported, error) {
	if !slices.Contains([]api.Outcome{api.Succeeded, api.Failed, api.Undetermined, api.NotRun}, report.Outcome) {
		return api.CallReported{}, &api.Error{Code: api.BadField, Field: "outcome", Message: fmt.Sprintf("outcome is %.40q", report.Outcome), Hint: "use succeeded, failed, unknown or not-run"}
	}
	if len(report.Result) > api.MaxResult {
		return api.CallReported{}, &api.Error{
			Code: api.TooLarge, Field: "result", Message: fmt.Sprintf("result has %d bytes, the limit is %d", len(report.Result), api.MaxResult),
			Hint: "replace large values by their hashes",
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	ack, err := staleness.ViaLeader(ctx, s.Monitor, func(ctx context.Context) (nodeapi.Ack, error) {
		return s.Node.Tell(ctx, s.Reader.Caller(ctx), permit, report)
	})
	return api.CallReported{Sequence: ack.Sequence, Duplicate: ack.Duplicate}, err
}
