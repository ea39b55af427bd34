package server

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// Spans contain routes, error codes and sequences, but no text from callers: a redaction can't reach a
// tracing backend.

// startRequest starts the span of a request, as a child of the span in its traceparent header.
func startRequest(ctx context.Context, tracer trace.Tracer, name string, h http.Header) (context.Context, trace.Span) {
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(h))
	return tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
}

// endSpan ends a span, with the code of err if that isn't nil.
func endSpan(span trace.Span, err error) {
	if err != nil {
		code := string(api.AsError(err).Code)
		span.SetAttributes(attribute.String("error.type", code))
		span.SetStatus(codes.Error, code)
	}
	span.End()
}

// tracedRPCs records a span per unary RPC. Streams have none, since they can last for days.
func tracedRPCs(tracer trace.Tracer) connect.UnaryInterceptorFunc {
	return func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
			ctx, span := startRequest(ctx, tracer, strings.TrimPrefix(req.Spec().Procedure, "/"), req.Header())
			res, err := next(ctx, req)
			endSpan(span, err)
			return res, err
		}
	}
}

// tracedRoute records a span per request of a plain route. Without a tracer, it returns next.
func tracedRoute(tracer trace.Tracer, pattern string, next http.Handler) http.Handler {
	if tracer == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, span := startRequest(r.Context(), tracer, pattern, r.Header)
		defer span.End()
		sw := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(sw, r.WithContext(ctx))
		span.SetAttributes(attribute.Int("http.response.status_code", sw.status))
		if sw.status >= http.StatusInternalServerError {
			span.SetStatus(codes.Error, strconv.Itoa(sw.status))
		}
	})
}

// tracedSubmit submits events, and records a span for each that has a Traceparent. A stream or batch
// carries events of many traces, so its headers can't name their parents.
func tracedSubmit(ctx context.Context, tracer trace.Tracer, w nodeapi.Writer, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	p := &tracedPending{spans: make(map[int]trace.Span)}
	for i := range events {
		if events[i].Traceparent == "" {
			continue
		}
		parent := propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{"traceparent": events[i].Traceparent})
		if trace.SpanContextFromContext(parent).IsValid() {
			_, p.spans[i] = tracer.Start(parent, "commit event", trace.WithSpanKind(trace.SpanKindServer))
		}
	}
	var err error
	if p.Pending, err = w.Submit(ctx, caller, events); err != nil {
		p.end(nil, err)
		return nil, err
	}
	return p, nil
}

// tracedPending ends the spans of events once their results are known.
type tracedPending struct {
	nodeapi.Pending
	spans map[int]trace.Span // by the index of the event
}

// Wait implements Pending.
func (p *tracedPending) Wait(ctx context.Context) ([]nodeapi.Ack, error) {
	acks, err := p.Pending.Wait(ctx)
	p.end(acks, err)
	return acks, err
}

func (p *tracedPending) end(acks []nodeapi.Ack, err error) {
	for i, span := range p.spans {
		if i >= len(acks) {
			endSpan(span, err)
			continue
		}
		if acks[i].Err == nil {
			span.SetAttributes(attribute.Int64("exonode.sequence", int64(acks[i].Sequence)), attribute.Bool("exonode.duplicate", acks[i].Duplicate))
		}
		endSpan(span, acks[i].Err)
	}
}
