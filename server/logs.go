package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/server/otlp"
)

// postLogs accepts OpenTelemetry logs over OTLP/HTTP.
func (s *service) postLogs(w http.ResponseWriter, r *http.Request) error {
	q := newQuery(r)
	workspace := cmp.Or(q.text("workspace"), r.Header.Get(workspaceHeader))
	if err := q.done(); err != nil {
		return err
	}
	contentType := otlp.ContentType(r.Header)
	if contentType != otlp.Protobuf && contentType != otlp.JSON {
		return &statusError{status: http.StatusUnsupportedMediaType, err: &api.Error{
			Code: api.Malformed, Message: fmt.Sprintf("content type %.100q is not supported", contentType), Hint: "use " + otlp.Protobuf + " or " + otlp.JSON,
		}}
	}
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	req := new(otlp.Request)
	if err := decodeLogs(contentType, body, req); err != nil {
		return notDecoded(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
	defer cancel()
	res, err := s.exportLogs(ctx, req, workspace)
	if err == nil {
		otlp.Write(w, r, http.StatusOK, res)
	}
	return err
}

// logsShape leaves room for values that nest about 30 deep: each level takes four in JSON.
var logsShape = shape{list: otlp.MaxRecords, depth: 128}

// decodeLogs counts the elements of a request, and then decodes it.
func decodeLogs(contentType string, body []byte, req *otlp.Request) (err error) {
	if contentType == otlp.JSON {
		body = bytes.TrimPrefix(body, byteOrderMark)
		err = logsShape.countJSON(body)
	} else {
		err = logsShape.countFields(body, req.ProtoReflect().Descriptor(), new(int))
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
		res, err := s.exportLogs(ctx, req.Msg, req.Header().Get(workspaceHeader))
		return connect.NewResponse(res), err
	}, append([]connect.HandlerOption{connect.WithInterceptors(retries)}, options...)...)
}

// exportLogs submits the records of a request. If any of them may succeed later, the whole request
// fails, since exporters never retry after a partial success. The retry finds the others as duplicates.
func (s *service) exportLogs(ctx context.Context, req *otlp.Request, workspace string) (*otlp.Response, error) {
	records, err := otlp.Events(req, workspace)
	if err != nil {
		return nil, err
	}
	acks, err := s.submitLogs(ctx, records)
	if err != nil {
		return nil, err
	}
	var first, warning string
	rejected, byCode := 0, make(map[api.Code]int)
	for i := range acks {
		if acks[i].Err == nil {
			continue
		}
		e := ackError(&acks[i])
		switch text := fmt.Sprintf("record %d: %s", i+1, otlp.Text(e)); {
		case otlp.Temporary(e):
			return nil, e
		case e.Code == api.Escalated: // the cluster keeps the event until it is decided
			warning = cmp.Or(warning, text)
		default:
			first = cmp.Or(first, text)
			rejected++
			byCode[e.Code]++
		}
	}
	for code, count := range byCode {
		s.cfg.Access.Rejected(callerOf(ctx), "otlp", code, count)
	}
	return otlp.Partial(rejected, cmp.Or(first, warning)), nil
}

// submitLogs submits records in order, in parts that fit the node's queue. An exporter retries a request
// unchanged, so one that exceeds the whole queue would otherwise never succeed.
func (s *service) submitLogs(ctx context.Context, records []otlp.Result) (acks []Ack, err error) {
	for size := maxEvents; len(records) > 0; {
		part := records[:min(size, len(records))]
		sub, err := submit(ctx, s.node, len(part), func(i int, e *chain.Event) error {
			*e = part[i].Event
			return part[i].Err
		})
		if api.CodeOf(err) == api.QueueFull {
			if size = len(part) / 2; size > 0 {
				continue
			}
			return nil, &api.Error{Code: api.QueueFull, Message: "the node's queue is full", Hint: "retry after the given delay, which adds only the missing records"}
		}
		more, err := s.results(ctx, sub, err)
		if err != nil {
			return nil, err
		}
		acks, records, size = append(acks, more...), records[len(part):], min(2*size, maxEvents)
	}
	return acks, nil
}
