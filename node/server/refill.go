package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// refillSilence is how long a refill waits for its next message. The node's other work on the archive waits meanwhile.
const refillSilence = time.Minute

// RefillArchive implements exonodev1connect.ArchiveServiceHandler.
func (s *service) RefillArchive(ctx context.Context, stream *connect.ClientStream[exonodev1.RefillArchiveRequest]) (*exonodev1.RefillArchiveResponse, error) {
	first, err := s.nextRefill(ctx, stream)
	if err != nil {
		return nil, err
	}
	request := api.Refill{RestoreErased: first.GetRestoreErased(), First: first.GetFirst(), Last: first.GetLast()}
	var receiveErr error
	if len(first.GetEntries()) > 0 {
		request.Entries = func(yield func(chain.Record, error) bool) {
			m := first
			for m != nil {
				for _, e := range m.GetEntries() {
					if !yield(api.RecordFromProto(e)) {
						return
					}
				}
				m, receiveErr = s.nextRefill(ctx, stream)
			}
		}
	}
	result, err := s.node.RefillArchive(ctx, callerOf(ctx), request)
	return api.RefilledToProto(result), cmp.Or(receiveErr, err)
}

// nextRefill returns the next message of a refill, or nil after the last one. After an error, don't call it again.
func (s *service) nextRefill(ctx context.Context, stream *connect.ClientStream[exonodev1.RefillArchiveRequest]) (*exonodev1.RefillArchiveRequest, error) {
	received := make(chan bool, 1)
	// Receive may block until the handler returns, so Server.Close waits for the reader.
	if err := s.readers.start(func() { received <- stream.Receive() }); err != nil {
		return nil, err
	}
	select {
	case more := <-received:
		if !more {
			return nil, stream.Err()
		}
		return stream.Msg(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-s.stopping.Done():
		return nil, errStopping()
	case <-time.After(refillSilence):
		return nil, errors.Join(errors.New("the client has sent nothing for a minute"), context.DeadlineExceeded)
	}
}
