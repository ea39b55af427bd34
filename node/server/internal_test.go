package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// The tests in this file use unexported code: a watch without a connection, so that it can run in
// virtual time, and the decoder of page tokens.

// emptyChain is a node whose chain has one entry and never grows.
type emptyChain struct{ Node }

func (emptyChain) Await(context.Context, nodeapi.Consistency) (uint64, error) { return 1, nil }
func (emptyChain) Grown(uint64) <-chan struct{}                               { return nil }
func (emptyChain) Head(context.Context) (nodeapi.Head, error) {
	return nodeapi.Head{Head: chain.Head{Size: 1}}, nil
}

// TestWatchHeartbeat checks that an idle watch sends its head at once, and then at the requested
// interval.
func TestWatchHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		began := time.Now()
		var at []time.Duration
		err := runWatch(ctx, newGuardedNode(&Config{Node: emptyChain{}, Access: open{}}, nil), newWatchers(emptyChain{}, new(tracker)), &exonodev1.WatchRequest{SequenceFrom: 1, Heartbeat: durationpb.New(3 * time.Second)}, false, func(m *exonodev1.WatchResponse) error {
			if m.GetHead().GetSize() != 1 || m.GetNextSequence() != 1 || len(m.GetEntries()) != 0 {
				t.Errorf("heartbeat %v", m)
			}
			at = append(at, time.Since(began))
			if len(at) == 4 {
				cancel()
			}
			return nil
		})
		if err != context.Canceled {
			t.Errorf("ended with %v", err)
		}
		for i, d := range at {
			if want := time.Duration(i) * 3 * time.Second; d != want {
				t.Errorf("heartbeat %d after %v, want %v", i, d, want)
			}
		}
	})
}
