package server

import (
	"net/http"

	"github.com/exonode/exonode/api"
)

// postAddCheckpoint answers POST /witness/add-checkpoint (c2sp.org/tlog-witness).
func (s *service) postAddCheckpoint(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	answer, ok := s.node.AddCheckpoint(body)
	if !ok {
		return &api.Error{Code: api.NotFound, Message: "this node is not a witness", Hint: "start it with `exonode serve --witness-logs FILE`"}
	}
	w.Header().Set("Content-Type", answer.ContentType)
	w.WriteHeader(answer.Status)
	_, _ = w.Write(answer.Body) // fails only if the client is gone
	return nil
}
