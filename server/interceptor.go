package server

import (
	"context"
	"log/slog"
	"time"

	"connectrpc.com/connect"
)

// interceptor wraps every RPC. It sets the deadline, counts requests, recovers from panics, and converts all
// errors to Connect's.
type interceptor struct {
	metrics *metrics
	log     *slog.Logger
	timeout time.Duration
	refused *refusals
}

// WrapUnary implements connect.Interceptor.
func (i *interceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (res connect.AnyResponse, err error) {
		call := i.metrics.begin(req.Spec().Procedure)
		defer func() {
			if v := recover(); v != nil {
				err = panicked(i.log, "procedure", req.Spec().Procedure, v)
			}
			err = call.end(err)
		}()
		if err := i.refused.take(req.Any()); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, answerWithin(ctx, i.timeout))
		defer cancel()
		return next(ctx, req)
	}
}

// maxHeadStart is the maximum time between an answer and the caller's deadline.
const maxHeadStart = 500 * time.Millisecond

// answerWithin returns the time limit of a request. It is a little shorter than the caller's, so that the
// caller gets the node's error, such as a missing leader, and not just a timeout.
func answerWithin(ctx context.Context, without time.Duration) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return without
	}
	left := time.Until(deadline)
	return left - min(left/10, maxHeadStart)
}

// WrapStreamingHandler implements connect.Interceptor.
func (i *interceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) (err error) {
		call := i.metrics.beginStream(conn.Spec().Procedure)
		defer func() {
			if v := recover(); v != nil {
				err = panicked(i.log, "procedure", conn.Spec().Procedure, v)
			}
			err = call.end(err)
		}()
		received, _ := ctx.Value(bodyKey{}).(*body)
		return next(ctx, checked{conn, i.refused, received})
	}
}

// WrapStreamingClient implements connect.Interceptor. Servers don't use it.
func (i *interceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}
