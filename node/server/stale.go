package server

import (
	"net/http"

	"github.com/exonode/exonode/api"
)

// unlessStale returns a route that a stale node refuses at once. Unlike ViaLeader, it doesn't interrupt the route, and
// doesn't send the caller to another node.
func (s *service) unlessStale(failure string, route webRoute) webRoute {
	return func(w http.ResponseWriter, r *http.Request) error {
		if stale := s.node.monitor.Check(); stale != nil {
			return &api.Error{Code: api.Precondition, Message: failure + ": " + stale.Message, Hint: "retry once this node has a leader"}
		}
		return route(w, r)
	}
}
