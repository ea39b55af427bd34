package server

import (
	"context"
	"net/http"
	"strconv"

	"github.com/exonode/exonode/api"
)

// livez answers /livez, which always succeeds. Its header lets waiting clients leave a node that is cut off from its peers.
func (s *Server) livez() http.HandlerFunc {
	alive := probe(func(context.Context) error { return nil })
	return func(w http.ResponseWriter, r *http.Request) {
		if s.cfg.HasLeader != nil && s.acceptsEvents() {
			w.Header().Set(api.LeaderHeader, strconv.FormatBool(s.cfg.HasLeader()))
		}
		w.Header().Set("Cache-Control", "no-store")
		alive(w, r)
	}
}

// acceptsEvents reports false if the node refuses events even with a leader. It must not attract clients then.
func (s *Server) acceptsEvents() bool {
	select {
	case <-s.cfg.Forked:
		return false
	default:
		return !s.cfg.Rehearsal
	}
}
