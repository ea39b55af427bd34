package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/exonode/exonode/chain"
)

// PumpOptions configures Pump. The zero value is usable.
type PumpOptions struct {
	// Window limits the unanswered events. The default is 4,096.
	Window int
	// Acked is called for each event, in the order of the input. index starts at 0. ack and err are
	// as Append returns them; for an element that the input yielded with an error, err is that
	// error. If Acked returns an error, Pump stops. If it returns nil, Pump continues, even after a
	// failed event. If Acked is nil, Pump stops at the first failure.
	Acked func(index uint64, ack Ack, err error) error
	// Checkpoint is called with the number of events, from the first, that Acked has accepted. Pump
	// calls it after every CheckpointEvery events, whenever no event is unanswered, and at the end.
	// A caller that stores the number can continue there after an interruption.
	Checkpoint func(done uint64) error
	// CheckpointEvery defaults to 1,000.
	CheckpointEvery uint64
}

// PumpStats counts the outcomes of a pump's events.
type PumpStats struct {
	// Done is the number of events, from the first, that Acked has accepted.
	Done uint64
	// Sealed counts events that this pump committed, and Duplicates those that were in the chain
	// before. Failed counts events that were refused, or malformed in the input.
	Sealed, Duplicates, Failed uint64
}

// Pump submits the events of a sequence in order on one stream, without waiting for each answer. It
// returns when all events are answered, or after an error. After an error, some events beyond the
// last call of Acked may be in the chain. It is always safe to submit the same events with the same
// IDs again. If Pump may be interrupted, make sure that the events have IDs, as those of EventLines
// do.
//
// Pump reads the sequence on the caller's goroutine. Acked and Checkpoint run on another goroutine,
// one at a time, so they are called even while the sequence blocks. Once ctx ends, Pump returns as
// soon as the sequence yields.
func (c *Client) Pump(ctx context.Context, events iter.Seq2[chain.Event, error], opt PumpOptions) (PumpStats, error) {
	if opt.Window <= 0 {
		opt.Window = 4096
	}
	opt.CheckpointEvery = cmp.Or(opt.CheckpointEvery, 1000)
	if opt.Acked == nil {
		opt.Acked = func(_ uint64, _ Ack, err error) error { return err }
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r := c.roads.own("")
	defer c.roads.leave(r)
	p := &pump{c: c, opt: opt, lane: r.pick(), window: make(chan pumped, opt.Window)}
	drained := make(chan error, 1)
	go func() {
		err := p.drain(ctx)
		if err != nil {
			cancel(err)
		}
		drained <- err
	}()
	fed := p.feed(ctx, events)
	close(p.window)
	err := <-drained
	for item := range p.window {
		// drain stopped before it reached these.
		if item.call != nil {
			p.lane.drop(item.call, err)
		}
	}
	return p.stats, cmp.Or(err, fed)
}

// pump is the state of one call of Pump.
type pump struct {
	c    *Client
	opt  PumpOptions
	lane *lane
	// window holds the elements that were fed and not drained yet, in order.
	window chan pumped
	stats  PumpStats // owned by drain
}

// pumped is one element of the input: a call, or the error that prevented it.
type pumped struct {
	call *call
	err  error
}

// feed submits the elements of the input. If drain has stopped, feed returns early.
func (p *pump) feed(ctx context.Context, events iter.Seq2[chain.Event, error]) error {
	for ev, err := range events {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		item := pumped{err: err}
		if err == nil {
			item.call, item.err = p.c.prepare(ctx, &ev)
		}
		// Reserve a place in the window before sending the event.
		select {
		case p.window <- item:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if item.call != nil {
			p.lane.push(item.call)
		}
	}
	return nil
}

// drain handles the answers in order.
func (p *pump) drain(ctx context.Context) error {
	unsaved := uint64(0)
	checkpoint := func() error {
		if unsaved == 0 || p.opt.Checkpoint == nil {
			return nil
		}
		unsaved = 0
		if err := p.opt.Checkpoint(p.stats.Done); err != nil {
			return fmt.Errorf("store the progress at event %d: %w", p.stats.Done, err)
		}
		return nil
	}
	for item := range p.window {
		if err := p.settle(ctx, item); err != nil {
			return errors.Join(err, checkpoint())
		}
		unsaved++
		if unsaved >= p.opt.CheckpointEvery || len(p.window) == 0 {
			if err := checkpoint(); err != nil {
				return err
			}
		}
	}
	return checkpoint()
}

// settle waits for one element and reports it to the caller.
func (p *pump) settle(ctx context.Context, item pumped) error {
	var ack Ack
	err := item.err
	if item.call != nil {
		ack, err = p.c.await(ctx, p.lane, item.call)
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if err != nil {
		p.stats.Failed++
	}
	if stop := p.opt.Acked(p.stats.Done, ack, err); stop != nil {
		return stop
	}
	p.stats.Done++
	switch {
	case err != nil:
	case ack.Duplicate:
		p.stats.Duplicates++
	default:
		p.stats.Sealed++
	}
	return nil
}
