package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/client"
)

// TestInternalIsNoVerdict checks that the failure of a node neither refuses nor drops an event.
func TestInternalIsNoVerdict(t *testing.T) {
	for name, failure := range map[string]fault{
		"event":  {code: api.Internal},
		"stream": {refuse: &api.Error{Code: api.Internal, Message: "the disk is full"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 0, func(t *testing.T, cl *cluster, c *client.Client) {
				for _, n := range cl.nodes {
					n.onMessage = func(int, []*exonodev1.Event) fault { return failure }
				}
				d := openDurable(t, c, t.TempDir(), client.DurableOptions{Refused: func(l client.DeadLetter) { t.Error(l.Err) }})
				enqueue(t, d, 0, 5)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := c.Append(ctx, testEvent(5))
				if e, ok := errors.AsType[*client.IncompleteError](err); !ok || !e.Sent || d.Len() != 5 {
					t.Errorf("while all nodes fail: %d queued, %v", d.Len(), err)
				}
				for _, n := range cl.nodes {
					n.set(func(n *node) { n.onMessage = nil })
				}
				_, err = c.Append(t.Context(), testEvent(5))
				if err := errors.Join(err, d.Flush(t.Context())); err != nil || cl.size() != 6 {
					t.Errorf("afterwards: %d entries, %v", cl.size(), err)
				}
			})
		})
	}
}
