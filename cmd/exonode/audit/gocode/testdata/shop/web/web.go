// Package web answers requests.
package web

import (
	"errors"
	"net/http"
	"os"

	"example.com/shop/audit"
)

type Server struct{ log *audit.Log }

func (s *Server) Routes(mux *http.ServeMux) error {
	mux.HandleFunc("DELETE /items", s.remove)
	mux.HandleFunc("POST /items", func(w http.ResponseWriter, r *http.Request) {
		if err := os.WriteFile(r.PathValue("id"), nil, 0o600); err != nil { // gap
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("PUT /items", s.put)
	return s.log.Record("server.start", "")
}

func (s *Server) put(w http.ResponseWriter, r *http.Request) {
	os.Mkdir(r.PathValue("id"), 0o700) // gap
}

func (s *Server) remove(w http.ResponseWriter, r *http.Request) {
	if err := os.Remove(r.PathValue("id")); err != nil { // recorded item.remove
		s.fail(w, err)
		return
	}
	if err := s.log.Record("item.remove", r.PathValue("id")); err != nil {
		s.fail(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s *Server) fail(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	if errors.Is(err, os.ErrNotExist) {
		status = http.StatusNotFound
	}
	http.Error(w, err.Error(), status)
}
