package sim

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/node/nodeapi"
)

// importer is a client that sends batches to a workspace of its own.
type importer struct {
	*client
	workspace string
	// think is the mean time between two batches. Each has that many events, whose payloads have that much padding.
	think           time.Duration
	events, padding int
	// atLeader is set if it calls only the leader. A follower forwards too little at a time to fill the leader's queue.
	atLeader bool
}

// importers returns the importers of a busy seed.
func (c *cluster) importers() []*importer {
	all := []*importer{
		// Its batches make its line busy.
		{workspace: "bulk", think: 4 * time.Second, events: busyEvents + 20},
		// Its batches exceed all commands in flight, so that the leader enlarges them.
		{workspace: "heavy", think: 6 * time.Second, events: 70, padding: 16 << 10, atLeader: true},
		// It keeps commands in flight, so that a fault meets some.
		{workspace: "steady", think: 100 * time.Millisecond, events: 2},
	}
	for i, im := range all {
		id := 50 + i
		im.client = &client{c: c, id: id, rng: c.rng(id)}
	}
	return all
}

// run sends batches until ctx ends. It repeats the events whose outcome is unknown. It drops those that were certainly
// not written, so the checks find them if they were.
func (im *importer) run(ctx context.Context) {
	for backoff.Sleep(ctx, time.Duration(im.rng.ExpFloat64()*float64(im.think))) == nil {
		events := im.batch()
		for len(events) > 0 && ctx.Err() == nil {
			l := im.target()
			if l == nil {
				time.Sleep(100 * time.Millisecond)
				continue
			}
			events = im.send(l, events)
		}
	}
}

// target returns the node to call, or nil if that is down.
func (im *importer) target() *life {
	if !im.atLeader {
		return im.pick()
	}
	if m := im.c.leading(); m != nil {
		return m.running()
	}
	return nil
}

func (im *importer) batch() []chain.Event {
	events := make([]chain.Event, im.events)
	for i := range events {
		im.next++
		events[i] = plainEvent(im.source(), im.next)
		events[i].Workspace = im.workspace
		events[i].Payload = fmt.Appendf(nil, `{"id":"%d"%s}`, im.next, strings.Repeat(" ", im.padding))
	}
	return events
}

// send submits events to a node, and records each outcome. It returns the events whose outcome is unknown.
func (im *importer) send(l *life, events []chain.Event) (unknown []chain.Event) {
	op := im.begin(history.Append, "")
	op.Node = l.m.name
	op.Stream = true
	var acks []nodeapi.Ack
	lost := l.call(attemptLimit, func(ctx context.Context) error {
		sender := caller
		sender.Line.Workspace = im.workspace
		pending, err := l.node.Submit(ctx, sender, events)
		if err != nil {
			return err
		}
		acks, err = pending.Wait(ctx)
		return err
	})
	for i, e := range events {
		ack := nodeapi.Ack{Err: lost}
		if lost == nil {
			ack = acks[i]
		}
		op.Key = e.Key()
		op.Content = history.ContentOf(e)
		op.Sequence = ack.Sequence
		op.Hash = ack.Hash
		op.Duplicate = ack.Duplicate
		im.end(op, ack.Err)
		if refused(ack.Err) {
			im.c.problem("append of %v: %v", op.Key, ack.Err)
		}
		if ack.Err != nil && !certain(ack.Err) {
			unknown = append(unknown, e)
		}
	}
	if len(unknown) > 0 {
		time.Sleep(100 * time.Millisecond)
	}
	return unknown
}
