// Package client has the shape of the real one, so that the tests load quickly.
package client

import (
	"context"

	"github.com/exonode/exonode/chain"
)

type (
	Client  struct{}
	Durable struct{}
	Ack     struct{}
	Permit  struct{}
	Outcome struct{ Payload []byte }
	Action  struct{ ID, Kind, Subject string }
)

func (*Client) Append(ctx context.Context, ev chain.Event) (Ack, error)   { return Ack{}, nil }
func (*Client) AwaitPermit(ctx context.Context, a Action) (Permit, error) { return Permit{}, nil }
func (*Client) Report(ctx context.Context, a Action, p Permit, o Outcome) (Ack, error) {
	return Ack{}, nil
}
func (*Client) Do(ctx context.Context, a Action, do func(context.Context) (Outcome, error)) error {
	_, err := do(ctx)
	return err
}
func (*Durable) Enqueue(events ...chain.Event) ([]string, error) { return nil, nil }
