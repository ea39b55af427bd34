package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/internal/intake"
	"github.com/exonode/exonode/server/internal/query"
	"github.com/exonode/exonode/server/otlp"
)

// kindHeader has the kind of OTLP records without an event name.
const kindHeader = "X-Exonode-Kind"

// postLogs accepts OpenTelemetry logs over OTLP/HTTP.
func (s *service) postLogs(w http.ResponseWriter, r *http.Request) error {
	q := query.FromRequest(r)
	workspace := cmp.Or(q.Text("workspace"), r.Header.Get(workspaceHeader))
	if err := q.Done(); err != nil {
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
	res, err := s.exportLogs(ctx, req, workspace, r.Header)
	if err == nil {
		otlp.Write(w, r, http.StatusOK, res)
	}
	return err
}

// logsShape leaves room for values that nest about 30 deep: each level takes four in JSON.
var logsShape = shape{list: otlp.MaxBatch, depth: 128, elements: 32 * otlp.MaxBatch}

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
		res, err := s.exportLogs(ctx, req.Msg, req.Header().Get(workspaceHeader), req.Header())
		return connect.NewResponse(res), err
	}, append([]connect.HandlerOption{connect.WithInterceptors(retries)}, options...)...)
}

// exportLogs submits the records of a request. If any of them may succeed later, the whole request
// fails, since exporters never retry after a partial success. The retry finds the others as duplicates.
func (s *service) exportLogs(ctx context.Context, req *otlp.Request, workspace string, h http.Header) (*otlp.Response, error) {
	from, err := s.source(h)
	if err != nil {
		return nil, err
	}
	end, err := s.inTurn(ctx, proto.Size(req))
	if err != nil {
		return nil, err
	}
	defer end()
	unnamed := cmp.Or(h.Get(kindHeader), otlp.Unnamed)
	from.Family = mapping.FamilyOf(unnamed)
	from.Origin.Inner = otlp.Body
	from.Unwrap = otlp.Unwrap
	records, err := otlp.Convert(req, workspace, unnamed)
	if err != nil {
		return nil, err
	}
	items := make([]*intake.Item, 0, len(records))
	room := maxRecords
	for _, r := range records {
		more, err := from.Message(r.Event, r.Err, &room)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		items = append(items, more...)
	}
	outcomes, err := s.record(ctx, from, items, true, s.rates)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(records, func(r otlp.Result) bool { return r.HashedID }) && !mapsIDs(from) {
		s.warnOfHashedIDs(ctx, "give each OTLP record a random log.record.uid")
	}
	s.warnOfMapping(ctx, from)
	var first *api.Error
	var warning string
	rejected := 0
	byCode := make(map[api.Code]int)
	for i, o := range outcomes {
		switch e := o.refusal(); {
		case e == nil && o.unreadable != nil:
			warning = cmp.Or(warning, fmt.Sprintf("record %d was recorded as unreadable: %s", i+1, otlp.Text(o.unreadable)))
		case e == nil:
		case otlp.Temporary(e):
			return nil, e
		case e.Code == api.Escalated: // the cluster keeps the event until it is decided
			warning = cmp.Or(warning, fmt.Sprintf("record %d: %s", i+1, otlp.Text(e)))
		default:
			e.Message = fmt.Sprintf("record %d: %s", i+1, e.Message)
			first = cmp.Or(first, e)
			rejected++
			byCode[e.Code]++
		}
	}
	for code, count := range byCode {
		s.cfg.Access.Rejected(callerOf(ctx), "otlp", code, count)
	}
	switch rejected {
	case 0:
		return otlp.Partial(0, warning), nil
	case len(outcomes): // many exporters ignore a partial success
		return nil, first
	}
	return otlp.Partial(rejected, otlp.Text(first)), nil
}
