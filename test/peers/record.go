package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
)

// record encodes an event for a system that stores only bytes: a line with its fields, and then the payload.
func record(e *chain.Event) []byte {
	b := make([]byte, 0, 192+len(e.Payload))
	for _, field := range [...]string{e.Workspace, e.Source, e.ID, e.Kind, e.Subject, e.Actor()} {
		b = append(b, field...)
		b = append(b, ' ')
	}
	b[len(b)-1] = '\n'
	return append(b, e.Payload...)
}

// checkDuplicates stores an event, and sends it again by itself and in a batch. It fails unless the cluster then has
// one event more than were acknowledged before. count returns the number of stored events.
func checkDuplicates(ctx context.Context, p bench.Peer, acknowledged uint64, count func(context.Context) (uint64, error)) error {
	conn, err := p.Connect(ctx, 1, nil)
	if err != nil {
		return err
	}
	e := chain.Event{Workspace: "bench", Source: "peers", ID: "twice", Kind: "app.request", Payload: []byte("{}")}
	err = conn.Events.Submit(ctx, 0, e)
	// A system may reject a duplicate with an error, or in silence.
	_ = conn.Events.Submit(ctx, 0, e)
	_ = conn.Events.Batch(ctx, []chain.Event{e})
	if err := errors.Join(err, conn.Close()); err != nil {
		return err
	}
	stored, err := count(ctx)
	if err == nil && stored != acknowledged+1 {
		err = fmt.Errorf("an event that was sent three times is stored %d times", stored-acknowledged)
	}
	return err
}
