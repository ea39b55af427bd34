package server

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// framedRoute is AppendStream without HTTP/2. It has that procedure's need, and counts in its metrics.
	framedRoute     = "POST " + framed.Path
	framedProcedure = exonodev1connect.LedgerServiceAppendStreamProcedure

	switching = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + framed.Protocol + "\r\n"
)

// switchingResponse returns the response that accepts an upgrade. history is the value of api.HistoryHeader, or "".
func switchingResponse(history string) string {
	if history == "" {
		return switching + "\r\n"
	}
	return switching + api.HistoryHeader + ": " + history + "\r\n\r\n"
}

// postFramed upgrades a connection, and serves a stream of appends on it. A caller that isn't authorized gets
// the refusal as the stream's only frame. So a client knows that any HTTP error means "use the RPC", even if
// it comes from a proxy.
func (s *service) postFramed(w http.ResponseWriter, r *http.Request) error {
	noUpgrade := &statusError{
		err: &api.Error{
			Code: api.Unimplemented, Message: framed.Path + " requires an upgrade from HTTP/1.1 to " + framed.Protocol + ", without a body",
			Hint: "use POST /v1/events, or the method AppendStream",
		},
		status: http.StatusBadRequest,
	}
	// Without the option in Connection, the client or a proxy doesn't expect another protocol (RFC 9110, section 7.8).
	expected := httpguts.HeaderValuesContainsToken(r.Header.Values("Connection"), "upgrade")
	if !expected || !strings.EqualFold(r.Header.Get("Upgrade"), framed.Protocol) || r.ContentLength != 0 {
		return noUpgrade
	}
	response := switchingResponse(w.Header().Get(api.HistoryHeader))
	raw, ahead, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return noUpgrade
	}
	conn := framed.New(raw, ahead.Reader, framed.NodePatience)
	ctx, refusal := s.authorized(r, needs[framedProcedure], true)
	err = s.upgraded.start(func() {
		defer conn.Close()
		defer context.AfterFunc(s.closing, conn.Close)()
		if _, err := io.WriteString(raw, response); err != nil {
			return
		}
		if refusal == nil {
			refusal = s.serveFramed(context.WithoutCancel(ctx), conn)
		}
		detail, _ := proto.Marshal(api.ErrorToProto(api.AsError(refusal))) // its texts are valid UTF-8
		conn.Finish(detail)
	})
	if err != nil {
		conn.Close()
	}
	return nil
}

// serveFramed serves a stream, and returns the reason for its end: nil if the client closed it after
// its last answer.
func (s *service) serveFramed(ctx context.Context, conn *framed.Conn) (err error) {
	defer s.metrics.stream(framedProcedure)()
	// If the client is gone, the node withdraws the events that are still queued.
	ctx, gone := s.untilFork(ctx)
	defer gone()
	defer s.finish(ctx, framedProcedure, &err)
	if err := s.readers.start(func() { conn.KeepAlive(); gone() }); err != nil {
		return err
	}
	stream := &framedStream{conn: conn, limit: s.cfg.MaxRequest, memory: &body{all: s.bodies}, gone: gone}
	defer stream.memory.end()
	err = s.appendStream(ctx, stream.receive, stream.send)
	if stream.finished.Load() {
		return nil
	}
	return err
}

// framedStream converts between frames and the messages of AppendStream.
type framedStream struct {
	conn   *framed.Conn
	limit  int
	memory *body // counts the current message among all bodies
	gone   context.CancelFunc
	// unanswered counts events. finished is set if there were none when the client closed the connection.
	unanswered atomic.Int64
	finished   atomic.Bool
}

func (f *framedStream) receive() (*exonodev1.AppendStreamRequest, error) {
	f.memory.release() // the node has queued the previous message
	kind, payload, err := f.conn.Receive(f.limit, f.reserve)
	switch {
	case errors.Is(err, framed.ErrTooLarge):
		return nil, errTooLarge(f.limit)
	case errors.Is(err, framed.ErrMalformed):
		return nil, notDecoded(err)
	case api.CodeOf(err) != "":
		return nil, err
	case err != nil || kind == framed.End:
		f.finished.Store(f.unanswered.Load() == 0 && !errors.Is(err, os.ErrDeadlineExceeded))
		f.gone()
		return nil, context.Canceled
	}
	req := new(exonodev1.AppendStreamRequest)
	if err := decodeProto(payload, req); err != nil {
		return nil, notDecoded(err)
	}
	f.unanswered.Add(int64(len(req.GetEvents())))
	return req, nil
}

func (f *framedStream) reserve(n int) error {
	if !f.memory.take(int64(n)) {
		return errBodies()
	}
	return nil
}

func (f *framedStream) send(acks []nodeapi.Ack) error {
	list := make([]framed.Ack, len(acks))
	for i := range acks {
		a := &acks[i]
		list[i] = framed.Ack{Sequence: a.Sequence, Time: a.Time, Hash: a.Hash, Duplicate: a.Duplicate, Verdict: a.Verdict}
		if a.Err != nil {
			list[i].Err = nodeapi.AckError(a)
		}
	}
	payload, err := framed.AppendAcks(make([]byte, 0, 256+64*len(acks)), list)
	if err != nil {
		return err
	}
	f.unanswered.Add(-int64(len(acks)))
	if f.conn.Send(framed.Message, payload) != nil {
		f.conn.Close() // part of the frame may have been written
		return context.Canceled
	}
	return nil
}
