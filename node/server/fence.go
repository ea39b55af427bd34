package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
)

// A node whose chain has forked, or whose disk has gone back, must serve nothing from it. Both errors send clients to another node.
var (
	// errFenced answers requests that arrive after the fork was found.
	errFenced = &api.Error{
		Code: api.NotReady, Message: "the node has stopped serving because its chain differs from a final checkpoint or from its leader's, or its disk has gone back",
		Hint: "use another node, and run `exonode status`",
	}
	// errInterrupted ends requests that were running. Their events may have reached the leader.
	errInterrupted = &api.Error{Code: api.UnknownOutcome, Message: errFenced.Message, Hint: "continue with another node, using the same ids"}
)

// unfenced lists the paths that a forked node still serves. Callers need their usual roles.
var unfenced = map[string]bool{
	exonodev1connect.ClusterServiceStatusProcedure: true,

	"/v1/status": true, "/v1/health": true, "/v1/debug": true, "/metrics": true, "/livez": true,
}

// fence refuses requests once the node has forked, and cancels those that are running.
func (s *Server) fence(next http.Handler) http.Handler {
	if s.cfg.Forked == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if unfenced[r.URL.Path] {
			next.ServeHTTP(w, r)
			return
		}
		select {
		case <-s.cfg.Forked:
			Refuse(w, r, errFenced)
		default:
			ctx, cancel := s.untilFork(r.Context())
			defer cancel()
			next.ServeHTTP(w, r.WithContext(ctx))
		}
	})
}

// untilFork returns a context that also ends, with the cause errInterrupted, when the node forks.
func (s *Server) untilFork(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	detach := context.AfterFunc(s.forked, func() { cancel(errInterrupted) })
	return ctx, func() { detach(); cancel(nil) }
}

// interrupted returns errInterrupted in place of the error of a request that a fork has cancelled.
func interrupted(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errInterrupted) {
		return errInterrupted
	}
	return err
}

// watchFork returns a context that ends when Config.Forked is closed.
func (s *Server) watchFork() context.Context {
	if s.cfg.Forked == nil {
		return context.Background()
	}
	forked, cancel := context.WithCancel(context.Background())
	_ = s.readers.start(func() { // fails only after Close
		select {
		case <-s.cfg.Forked:
			cancel()
			s.beginStop() // idle streams of appends wait for this, and not for their context
		case <-s.closing.Done():
		}
	})
	return forked
}
