package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
)

// statusError is an error with another HTTP status than that of its code, or with additional
// headers.
type statusError struct {
	err    *api.Error
	status int
	header map[string]string
}

// Error implements error.
func (e *statusError) Error() string { return e.err.Error() }

// Unwrap returns the *api.Error.
func (e *statusError) Unwrap() error { return e.err }

// rpcErrors writes errors in the protocols of RPCs.
var rpcErrors = connect.NewErrorWriter()

// isRPC reports whether a path belongs to an RPC: one of this API, OTLP's, or one of gRPC's own, such as
// health checks and reflection.
func isRPC(path string) bool {
	return strings.HasPrefix(path, "/"+apiPackage+".") || strings.HasPrefix(path, "/grpc.") || path == otlp.Procedure
}

// Refuse answers a request with an error: RPCs and OTLP in their own protocols, others in plain JSON.
// The path decides, because plain requests can have the content types of RPCs.
func Refuse(w http.ResponseWriter, r *http.Request, err error) {
	err = interrupted(r.Context(), err)
	consignmentOf(r.Context()).failed(err)
	if r.URL.Path == otlp.Path {
		otlp.WriteError(w, r, statusOf(w, err), api.AsError(err))
		return
	}
	if !isRPC(r.URL.Path) || !rpcErrors.IsSupported(r) {
		writeError(w, err)
		return
	}
	ce := api.ToConnect(err)
	if r.URL.Path == otlp.Procedure {
		ce = otlp.RPCError(err)
	}
	if s, ok := errors.AsType[*statusError](err); ok {
		setHeaders(w, s.header)
		if s.status == http.StatusUnauthorized {
			ce = unauthenticated(ce)
		}
	}
	_ = rpcErrors.Write(w, r, ce) // fails only if the client is gone
}

// unauthenticated returns err with the code that tells the caller to identify itself.
func unauthenticated(err *connect.Error) *connect.Error {
	out := connect.NewError(connect.CodeUnauthenticated, errors.New(err.Message()))
	for _, detail := range err.Details() {
		out.AddDetail(detail)
	}
	return out
}

// statusOf returns the HTTP status of an error, and sets the headers that go with it.
func statusOf(w http.ResponseWriter, err error) int {
	if s, ok := errors.AsType[*statusError](err); ok {
		setHeaders(w, s.header)
		return s.status
	}
	return api.AsError(err).Code.HTTPStatus()
}

// writeError writes err as plain JSON.
func writeError(w http.ResponseWriter, err error) {
	e := api.AsError(err)
	status := statusOf(w, err)
	if e.RetryAfterMillis > 0 {
		w.Header().Set("Retry-After", api.RetryAfter(e.RetryAfterMillis))
	}
	writeJSON(w, status, e.JSON())
}

func setHeaders(w http.ResponseWriter, header map[string]string) {
	for name, value := range header {
		w.Header().Set(name, value)
	}
}

// writeJSON writes a response. A write fails only if the client is gone.
func writeJSON(w http.ResponseWriter, status int, v any) {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false) // people read it, and nosniff keeps browsers from taking it for HTML
	if err := e.Encode(v); err != nil {
		status = http.StatusInternalServerError
		text.Reset()
		text.WriteString(`{"code":"internal","message":"the response cannot be written as JSON"}` + "\n")
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(text.Bytes())
}
