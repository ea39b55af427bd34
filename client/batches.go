package client

import (
	"context"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
)

// batchStream is an appendStream of calls to AppendBatch, which pass any proxy. Receive makes one call at a time, so
// the events stay in order even if each call reaches another node.
type batchStream struct {
	ctx   context.Context
	ep    *endpoint
	queue chan []byte // the messages of Send
	// aboveRate is called while the node has the stream wait for a workspace's rate.
	aboveRate func(error)
	// Receive owns these: the encoded events without an answer, and the size of a call, which a proxy may lower.
	pending []byte
	limit   int
	history api.History // of the last response
}

// Send implements appendStream.
func (s *batchStream) Send(req *rawRequest) error {
	select {
	case s.queue <- append([]byte(nil), req.bytes...):
		return nil
	case <-s.ctx.Done():
		return io.EOF
	}
}

// Receive implements appendStream.
func (s *batchStream) Receive(acks []framed.Ack) ([]framed.Ack, error) {
	if err := s.fill(); err != nil {
		return nil, err
	}
	for {
		size, events := s.next()
		res, err := s.ep.rpc().batch.CallUnary(s.ctx, connect.NewRequest(&rawRequest{bytes: s.pending[:size]}))
		err = fromConnect(err)
		switch {
		case api.CodeOf(err) == api.QueueFull: // wait, as a node's stream does
			if err := s.wait(err); err != nil {
				return nil, err
			}
		case api.CodeOf(err) == api.TooLarge && events > 1:
			s.limit = size / 2
		case api.CodeOf(err) == api.TooLarge:
			s.pending = s.pending[size:]
			return append(acks, framed.Ack{Err: api.AsError(err)}), nil
		case err != nil:
			return nil, err
		case len(res.Msg.GetAcks()) != events:
			return nil, fmt.Errorf("%s acknowledged %d of %d events", s.ep.address, len(res.Msg.GetAcks()), events)
		default:
			s.pending = s.pending[size:]
			s.history = historyIn(res.Header())
			return appendAcks(acks, res.Msg.GetAcks())
		}
	}
}

// wait pauses after a refusal.
func (s *batchStream) wait(refusal error) error {
	pause := max(retryAfter(refusal), time.Millisecond)
	if api.ReasonOf(refusal) == api.WorkspaceRate {
		s.aboveRate(refusal)
		pause = min(pause, rateRetry)
	}
	return sleep(s.ctx, pause)
}

// fill waits until an event is pending. It then takes the queued messages, until there are enough for a call.
func (s *batchStream) fill() error {
	for {
		takesMore := len(s.pending) < s.limit && len(s.queue) > 0
		if len(s.pending) > 0 && !takesMore {
			return nil
		}
		select {
		case message := <-s.queue:
			s.pending = append(s.pending, message...)
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
}

// next returns the bytes and events of the next call. It has at least one event.
func (s *batchStream) next() (size, events int) {
	for size < len(s.pending) && events < maxMessageEvents {
		_, _, n := protowire.ConsumeField(s.pending[size:])
		if events > 0 && size+n > s.limit {
			break
		}
		size += n
		events++
	}
	return size, events
}

// History implements appendStream.
func (s *batchStream) History() api.History { return s.history }

// CloseRequest implements appendStream.
func (s *batchStream) CloseRequest() error { return nil }

// CloseResponse implements appendStream.
func (s *batchStream) CloseResponse() error { return nil }
