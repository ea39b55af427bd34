package server

import (
	"net/http"

	"github.com/exonode/exonode/api/framed"
)

// repeatMark marks the response to a marked request. A client that gets the mark back knows that no HTTP proxy is in
// between, and tries faster protocols. It must run before delayed, whose signs of life send the headers early.
func repeatMark(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Proto == "HTTP/1.1" && framed.Marked(r.Header) {
			framed.Mark(w.Header())
		}
		next.ServeHTTP(w, r)
	})
}
