package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/semaphore"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

const (
	// streamWindow bounds the unacknowledged events of a stream, in bytes. Beyond it, HTTP/2 flow control
	// stops the client.
	streamWindow = 8 << 20
	// eventOverhead is the size of an event in the window, without its payload.
	eventOverhead = 512
	// streamPendings bounds the unfinished submissions of a stream.
	streamPendings = 1024
	// maxAcks is the number of acknowledgements at which a response on a stream is sent.
	maxAcks = 4096
)

// appendStream is one AppendStream call. A reader submits events in the order of arrival, a waiter collects
// their results in the same order, and the handler's own goroutine sends all available results in one message.
type appendStream struct {
	node    nodeapi.Writer
	metrics *metrics
	rates   *rates
	// line is where the events wait. The reader owns it.
	line nodeapi.Line
	// window limits the reader.
	window *semaphore.Weighted
	// pending goes from reader to waiter; the reader closes it.
	pending chan submission
	// acks goes from waiter to sender; the waiter closes it.
	acks chan []nodeapi.Ack
	// stop is closed when the server shuts down. The reader then submits nothing more, and the waiter
	// finishes what was submitted. begun counts the submissions.
	stop  <-chan struct{}
	begun atomic.Int64
}

// AppendStream implements exonodev1connect.LedgerServiceHandler.
//
// It returns after the client's half-close, or when the server stops, once all submitted events are
// acknowledged. If the stream breaks, unacknowledged events may still commit. The client must resend them with
// the same ids.
func (s *service) AppendStream(ctx context.Context, stream *connect.BidiStream[exonodev1.AppendStreamRequest, exonodev1.AppendStreamResponse]) error {
	return s.appendStream(ctx, stream.Receive, func(acks []nodeapi.Ack) error {
		return stream.Send(&exonodev1.AppendStreamResponse{Acks: acksToProto(acks)})
	})
}

// appendStream serves a stream in any protocol. receive returns io.EOF after a half-close.
func (s *service) appendStream(ctx context.Context, receive func() (*exonodev1.AppendStreamRequest, error), send func([]nodeapi.Ack) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := &appendStream{
		node:    s.node,
		metrics: s.metrics,
		rates:   s.rates,
		window:  semaphore.NewWeighted(streamWindow),
		pending: make(chan submission, streamPendings),
		acks:    make(chan []nodeapi.Ack, streamPendings),
		stop:    s.stopping.Done(),
	}

	// Receive may block until the handler returns, so Server.Close waits for the reader.
	read := make(chan error, 1)
	if err := s.readers.start(func() { read <- a.read(ctx, receive) }); err != nil {
		return err
	}

	waited := make(chan error, 1)
	go func() { waited <- a.wait(ctx) }()
	sent := a.send(send)
	if sent != nil {
		cancel()
	}
	// The waiter ends after the reader, or with ctx.
	if err := cmp.Or(sent, <-waited); err != nil {
		return err
	}
	return <-read
}

// read submits received events until the client half-closes the stream.
func (a *appendStream) read(ctx context.Context, receive func() (*exonodev1.AppendStreamRequest, error)) error {
	defer close(a.pending)
	for {
		req, err := receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := checkCount(req.GetEvents()); err != nil {
			return err
		}
		for piece := range slices.Chunk(req.GetEvents(), a.rates.pieceSize()) {
			if err := a.pass(ctx, piece); err != nil {
				return err
			}
		}
	}
}

// pass submits events, and passes them to the waiter.
func (a *appendStream) pass(ctx context.Context, list []*exonodev1.Event) error {
	a.begun.Add(1) // before reading stop; next reads them in the other order
	select {
	case <-a.stop:
		return errStopping()
	default:
	}
	s := newSubmission(list)
	for _, p := range list {
		s.weight += eventOverhead + int64(len(p.GetData())+len(p.GetText()))
	}
	s.weight = min(s.weight, streamWindow)
	if err := a.submit(ctx, &s); err != nil {
		return err
	}
	select {
	case a.pending <- s:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// submit waits for the rate, and for room in the stream's window and in the node's queue. A full queue slows the stream
// down instead of failing it.
func (a *appendStream) submit(ctx context.Context, s *submission) error {
	if err := a.keepRate(ctx, s); err != nil {
		return err
	}
	if err := a.moveTo(ctx, lineAfter(a.line, s.events)); err != nil {
		return err
	}
	if err := a.window.Acquire(ctx, s.weight); err != nil {
		return err
	}
	for {
		err := s.submit(ctx, a.node, a.line)
		if api.CodeOf(err) != api.QueueFull {
			return err
		}
		delay := time.Duration(api.AsError(err).RetryAfterMillis) * time.Millisecond
		if err := a.sleep(ctx, min(max(delay, time.Millisecond), time.Second)); err != nil {
			return err
		}
	}
}

// keepRate waits until the rate allows a submission. If the caller takes partial results, it refuses events instead.
func (a *appendStream) keepRate(ctx context.Context, s *submission) error {
	if takesPartial(ctx) {
		return s.admit(ctx, a.rates)
	}
	return a.rates.pace(ctx, s.events, func(ctx context.Context, d time.Duration) error {
		consignmentOf(ctx).slowed(undelivered.WorkspaceRate, s.events)
		return a.sleep(ctx, d)
	})
}

// moveTo changes the stream's line. Lines overtake each other, so it first waits for the results of all earlier events.
func (a *appendStream) moveTo(ctx context.Context, line nodeapi.Line) error {
	if line == a.line {
		return nil
	}
	if err := a.window.Acquire(ctx, streamWindow); err != nil {
		return err
	}
	a.window.Release(streamWindow)
	a.line = line
	return nil
}

func (a *appendStream) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-a.stop:
		return errStopping()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// wait passes the results to send, in order. It returns nil once the reader has ended, and an error if the
// server stops. In both cases, all submitted events have their result.
func (a *appendStream) wait(ctx context.Context) error {
	defer close(a.acks)
	for taken := int64(0); ; taken++ {
		s, ok, err := a.next(taken)
		if !ok || err != nil {
			return err
		}
		acks, err := s.wait(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			// The node gave up on these events. The stream continues.
			acks = slices.Repeat([]nodeapi.Ack{{Err: err}}, s.count)
		}
		a.metrics.acks(acks)
		consignmentOf(ctx).answered(acks, s.about)
		a.window.Release(s.weight)
		select {
		case a.acks <- acks:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// next returns the submission after the given number of taken ones. ok is false once the reader has ended and
// none is left.
func (a *appendStream) next(taken int64) (s submission, ok bool, err error) {
	select {
	case s, ok = <-a.pending:
		return s, ok, nil
	case <-a.stop:
	}
	// If the reader has begun a submission, it sends it or closes the channel.
	if taken < a.begun.Load() {
		if s, ok = <-a.pending; ok {
			return s, true, nil
		}
	}
	return s, false, errStopping()
}

// send sends the results from wait, as many per message as are available.
func (a *appendStream) send(send func([]nodeapi.Ack) error) error {
	for acks := range a.acks {
		acks = slices.Clip(acks)
		for len(acks) < maxAcks && len(a.acks) > 0 { // this goroutine is the only receiver
			acks = append(acks, <-a.acks...)
		}
		if len(acks) == 0 {
			continue
		}
		if err := send(acks); err != nil {
			return err
		}
	}
	return nil
}
