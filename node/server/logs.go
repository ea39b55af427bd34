package server

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/otlp"
)

// postLogs accepts OpenTelemetry logs over OTLP/HTTP.
func (s *service) postLogs(w http.ResponseWriter, r *http.Request) error {
	workspace, err := defaultWorkspace(r)
	if err != nil {
		return err
	}
	contentType := otlp.ContentType(r.Header)
	if contentType != otlp.Protobuf && contentType != otlp.JSON {
		return &statusError{status: http.StatusUnsupportedMediaType, err: &api.Error{
			Code: api.Malformed, Message: fmt.Sprintf("content type %.100q is not supported", contentType), Hint: "use " + otlp.Protobuf + " or " + otlp.JSON,
		}}
	}
	body, err := s.bodyUpTo(w, r, s.maxDelivery())
	if err != nil {
		return err
	}
	req := new(otlp.Request)
	if err := decodeLogs(contentType, body, req); err != nil {
		return notDecoded(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
	defer cancel()
	res, err := s.ingest.ExportLogs(ctx, req, workspace, r.Header)
	if err == nil {
		otlp.Write(w, r, http.StatusOK, res)
	}
	return err
}

// logsShape leaves room for values that nest about 30 deep: each level takes four in JSON.
var logsShape = shape{
	list: otlp.MaxBatch, depth: 128, elements: 32 * otlp.MaxBatch,
	// An element of these becomes a record, at least if it can't be decoded.
	joint: []string{"resource_logs", "scope_logs", "log_records", "resourceLogs", "scopeLogs", "logRecords"},
}

// decodeLogs counts the elements of a request, and then decodes it.
func decodeLogs(contentType string, body []byte, req *otlp.Request) (err error) {
	if contentType == otlp.JSON {
		body = bytes.TrimPrefix(body, byteOrderMark)
		err = logsShape.countJSON(body)
	} else {
		err = logsShape.countFields(body, req.ProtoReflect().Descriptor(), 0, new(counts))
	}
	if err != nil {
		return err
	}
	return otlp.Decode(contentType, body, req)
}

// logsHandler returns the handler of OTLP/gRPC.
func (s *service) logsHandler(options []connect.HandlerOption) http.Handler {
	retries := connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
			res, err := next(ctx, req)
			if err != nil {
				return nil, otlp.RPCError(err)
			}
			return res, nil
		}
	})
	return connect.NewUnaryHandler(otlp.Procedure, func(ctx context.Context, req *connect.Request[otlp.Request]) (*connect.Response[otlp.Response], error) {
		workspace, err := workspaceOfHeader(req.Header())
		if err != nil {
			return nil, err
		}
		res, err := s.ingest.ExportLogs(ctx, req.Msg, workspace, req.Header())
		return connect.NewResponse(res), err
	}, append([]connect.HandlerOption{connect.WithInterceptors(retries)}, options...)...)
}
