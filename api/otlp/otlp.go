// Package otlp converts OpenTelemetry log records to events, and results to the responses of OTLP
// (opentelemetry.io/docs/specs/otlp). It checks no policy and submits nothing. The server calls it for
// POST /v1/logs and for the gRPC service, and package forward to encode its requests. Package client must not import it.
package otlp

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"mime"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"
	collector "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/exonode/exonode/api"
)

// The paths of OTLP/HTTP and OTLP/gRPC.
const (
	Path      = "/v1/logs"
	Procedure = "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
)

// The messages of an export.
type (
	Request  = collector.ExportLogsServiceRequest
	Response = collector.ExportLogsServiceResponse
)

// The content types of OTLP/HTTP.
const (
	Protobuf = "application/x-protobuf"
	JSON     = "application/json"
)

// ContentType returns a request's media type, without its parameters.
func ContentType(h http.Header) string {
	media, _, _ := mime.ParseMediaType(h.Get("Content-Type")) // "" if it is malformed
	return media
}

// Decode reads the body of an OTLP/HTTP request, whose content type is Protobuf or JSON. A record that can't be
// decoded is no error here: Events reports it.
func Decode(contentType string, body []byte, req *Request) error {
	if contentType != JSON {
		return binary.salvage(body, req, levels)
	}
	if err := textual.salvage(body, req, levels); err != nil {
		return err
	}
	for _, resource := range req.GetResourceLogs() {
		for _, scope := range resource.GetScopeLogs() {
			for _, r := range scope.GetLogRecords() {
				r.TraceId = fromHex(r.TraceId)
				r.SpanId = fromHex(r.SpanId)
			}
		}
	}
	return nil
}

// fromHex corrects an ID that protojson read as base64: OTLP writes IDs in hex. Hex digits are also
// base64 digits, so encoding the bytes again restores the text.
func fromHex(id []byte) []byte {
	if b, err := hex.DecodeString(base64.StdEncoding.EncodeToString(id)); err == nil {
		return b
	}
	return id
}

// Partial returns the response to a request of which some records were rejected. If none were, a
// message is a warning.
func Partial(rejected int, message string) *Response {
	if message == "" {
		return new(Response)
	}
	return &Response{PartialSuccess: &collector.ExportLogsPartialSuccess{RejectedLogRecords: int64(rejected), ErrorMessage: message}}
}

// Temporary reports whether an exporter should send its request again after an error.
func Temporary(e *api.Error) bool {
	return e.Code.Retryable() || e.Code == api.DeadlineExceeded || e.Code == api.Canceled
}

// Text returns an error's message with its hint. The message can quote a request, but protobuf requires UTF-8.
func Text(e *api.Error) string { return strings.ToValidUTF8(api.ToConnect(e).Message(), "\ufffd") }

func delayMillis(e *api.Error) int64 { return cmp.Or(e.RetryAfterMillis, 1000) }

// Write answers an OTLP/HTTP request in the request's own encoding.
func Write(w http.ResponseWriter, r *http.Request, httpStatus int, m proto.Message) {
	contentType := JSON
	marshal := protojson.Marshal
	if ContentType(r.Header) == Protobuf {
		contentType = Protobuf
		marshal = proto.Marshal
	}
	body, _ := marshal(m) // fails only for invalid UTF-8, and the status still tells the result
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(httpStatus)
	_, _ = w.Write(body) // fails only if the client is gone
}

// WriteError answers an OTLP/HTTP request with a google.rpc.Status. Temporary errors become 503.
func WriteError(w http.ResponseWriter, r *http.Request, httpStatus int, e *api.Error) {
	code := e.Code.Connect()
	if Temporary(e) {
		httpStatus = http.StatusServiceUnavailable
		code = connect.CodeUnavailable
		w.Header().Set("Retry-After", api.RetryAfter(delayMillis(e)))
	}
	Write(w, r, httpStatus, &status.Status{Code: int32(code), Message: Text(e)})
}

// RPCError returns an error for OTLP/gRPC. Temporary errors become UNAVAILABLE with a RetryInfo.
func RPCError(err error) *connect.Error {
	e := api.AsError(err)
	if !Temporary(e) {
		return api.ToConnect(e)
	}
	ce := connect.NewError(connect.CodeUnavailable, errors.New(Text(e)))
	delay := durationpb.New(time.Duration(delayMillis(e)) * time.Millisecond)
	if detail, err := connect.NewErrorDetail(&errdetails.RetryInfo{RetryDelay: delay}); err == nil {
		ce.AddDetail(detail)
	}
	return ce
}
