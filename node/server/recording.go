package server

import (
	"net/http"

	"github.com/exonode/exonode/api"
)

// errRehearsal has the code after which clients go on to their next address.
var errRehearsal = &api.Error{
	Code: api.NotReady, Reason: api.Rehearsal, Message: "this node only rehearses a restore, and accepts no events",
	Hint: "use the addresses of the real cluster; if this is the real one, restart its nodes without --rehearsal",
}

// recording applies three rules to the routes of mux that record applications' events: a rehearsal refuses them, their
// responses name the node's history, and their refusals are counted.
//
// It must come before authorization. A rehearsal doesn't know the tokens that were issued after its backup, and a
// client tries no other address once its token is refused.
func (s *Server) recording(mux *http.ServeMux, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if need, _ := s.needOf(mux, r); !need.records {
			next.ServeHTTP(w, r)
			return
		}
		if s.cfg.Rehearsal {
			Refuse(w, r, errRehearsal)
			return
		}
		if history := s.cfg.History(); history != (api.History{}) {
			w.Header().Set(api.HistoryHeader, history.Header())
		}
		s.consigning(w, r, next)
	})
}
