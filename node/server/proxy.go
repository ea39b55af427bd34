package server

import (
	"net/http"
	"strconv"
)

// sized states the length of unary responses in HTTP/1.0, which is nginx's default. Such a response otherwise ends with
// its connection. If the node died while it wrote, the client could take a part of a message for the whole.
func sized(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.ProtoAtLeast(1, 1) && isRPC(r.URL.Path) && r.Header.Get("Content-Type") == "application/proto" {
			w = sizedWriter{w}
		}
		next.ServeHTTP(w, r)
	})
}

type sizedWriter struct{ http.ResponseWriter }

// Write implements io.Writer. Connect writes a unary response in one call.
func (w sizedWriter) Write(b []byte) (int, error) {
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	return w.ResponseWriter.Write(b)
}
