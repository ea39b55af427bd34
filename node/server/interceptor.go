package server

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// interceptor wraps every RPC. It sets the deadline, counts requests, recovers from panics, and converts all
// errors to Connect's.
type interceptor struct {
	*Server
	refused *refusals
	monitor *staleness.Monitor
	node    *guardedNode
}

// notActs lists the unary writes that don't use ViaLeader. Events have their own limit, and the others need no leader.
var notActs = []string{
	exonodev1connect.LedgerServiceAppendProcedure, exonodev1connect.LedgerServiceAppendBatchProcedure, otlp.Procedure,
	exonodev1connect.ClusterServiceScrubProcedure, exonodev1connect.ArchiveServiceRefillArchiveProcedure,
}

// WrapUnary implements connect.Interceptor.
func (i *interceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (res connect.AnyResponse, err error) {
		defer i.metrics.observe(req.Spec().Procedure, time.Now())
		defer i.finish(ctx, req.Spec().Procedure, &err)
		if err := i.refused.take(req.Any()); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, limit.AnswerWithin(ctx, i.cfg.RequestTimeout))
		defer cancel()
		if spec := req.Spec(); spec.IdempotencyLevel == connect.IdempotencyNoSideEffects || slices.Contains(notActs, spec.Procedure) {
			return next(ctx, req)
		}
		return i.act(ctx, next, req)
	}
}

// act serves a call that needs the leader. If that changes people or the policy, the response warns of the consequences.
func (i *interceptor) act(ctx context.Context, next connect.UnaryFunc, req connect.AnyRequest) (connect.AnyResponse, error) {
	call := func(ctx context.Context) (connect.AnyResponse, error) { return next(ctx, req) }
	if need := needs[req.Spec().Procedure]; need.records || need.public {
		return staleness.ViaLeader(ctx, i.monitor, call)
	}
	warn := i.node.watchingDuties(ctx)
	res, err := staleness.ViaLeader(ctx, i.monitor, call)
	if err == nil || api.CodeOf(err) == api.Escalated {
		warn()
	}
	return res, err
}

// finish recovers from a panic, counts the call, and converts its error to Connect's. It must be deferred.
func (s *Server) finish(ctx context.Context, procedure string, err *error) {
	if v := recover(); v != nil {
		*err = panicked(s.cfg.Log, "procedure", procedure, v)
	}
	code := "ok"
	if *err = interrupted(ctx, *err); *err != nil {
		consignmentOf(ctx).failed(*err)
		code = string(api.AsError(*err).Code)
		*err = api.ToConnect(*err)
	}
	s.metrics.requests.WithLabelValues(procedure, code).Inc()
}

// WrapStreamingHandler implements connect.Interceptor.
func (i *interceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) (err error) {
		defer i.metrics.stream(conn.Spec().Procedure)()
		defer i.finish(ctx, conn.Spec().Procedure, &err)
		conn.ResponseHeader().Set("X-Accel-Buffering", "no") // or nginx would hold messages back
		received, _ := ctx.Value(bodyKey{}).(*body)
		return next(ctx, checked{conn, i.refused, received})
	}
}

// WrapStreamingClient implements connect.Interceptor. Servers don't use it.
func (i *interceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}
