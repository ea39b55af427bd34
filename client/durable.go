package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/helpers/plural"
	"github.com/exonode/exonode/outbox"
)

// DurableOptions configures a Durable. The zero value is usable.
type DurableOptions struct {
	// Window limits the events that are being delivered at a time. The default is 1,024.
	Window int
	// MaxBytes limits the queue's size on disk; the default is 256 MiB. If the queue is full,
	// Enqueue fails with outbox.ErrFull.
	MaxBytes int64
	// DeadLetter is called for each event that the cluster refused, before the event leaves the
	// queue. If it returns an error, the event stays and is offered again later; the events behind
	// it wait. If DeadLetter is nil, refused events are appended to dead.jsonl in the queue's
	// directory, and synced. That file leaves out the payload of an event that the cluster has erased.
	DeadLetter func(DeadLetter) error
	// Refused, if not nil, is called for each event that became a dead letter, after it was stored.
	// Like Delivered, it is called in the order of the queue, and must not block.
	Refused func(DeadLetter)
	// Delivered is called for each committed event, in order, on the Durable's goroutine. It must
	// not block.
	Delivered func(Ack)
}

// DeadLetter is an event that can't be delivered as it is. It is invalid, conflicts with another
// event with the same id, was denied, or waits for approval in the cluster (api.Escalated).
type DeadLetter struct {
	Event chain.Event
	Err   *api.Error
}

// Durable is a queue on disk in front of a Client. Enqueue returns once the event is synced to
// disk. The Durable delivers events in order when the cluster is reachable, also after a restart.
// Each event keeps its id, so an event that was delivered just before a crash isn't committed
// twice. A Durable is safe for concurrent use.
//
// If the cluster refuses an event, it becomes a DeadLetter and doesn't delay the others. If the
// caller isn't authorized at all, the events stay in the queue.
//
// The queue numbers its events, and each number is in the chain: in the extension chain.OutboxItem of
// the event's entry, or of an outbox.skip entry that says why there is none. A missing number is a
// lost event.
type Durable struct {
	c      *Client
	lane   *lane
	q      *outbox.Queue
	dir    string
	number numbering
	opt    DurableOptions
	cancel context.CancelFunc
	ended  chan struct{} // closed when run returns

	mu       sync.Mutex // guards the fields below
	settled  uint64     // events that left the queue
	progress chan struct{}
	err      error // why run ended
	last     error // why the last delivery failed; nil after a success
}

// Durable opens the queue in a directory, and starts to deliver its events. It creates the
// directory if necessary. Only one process at a time can open a queue. The caller must close the
// Durable before the Client.
func (c *Client) Durable(dir string, opt DurableOptions) (*Durable, error) {
	if opt.Window <= 0 {
		opt.Window = 1024
	}
	q, err := outbox.Open(dir, outbox.Options{MaxBytes: opt.MaxBytes})
	if err != nil {
		return nil, fmt.Errorf("client: open the durable queue: %w", err)
	}
	number, err := openNumbering(dir, q, newID(c.cfg.Rand))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("client: open the durable queue: %w", err), q.Close())
	}
	ctx, cancel := context.WithCancel(c.ctx)
	r := c.roads.own("")
	d := &Durable{
		c: c, lane: r.pick(), q: q, dir: dir, number: number, opt: opt,
		cancel: cancel, ended: make(chan struct{}), progress: make(chan struct{}),
	}
	if d.opt.DeadLetter == nil {
		d.opt.DeadLetter = d.storeDead
	}
	go func() {
		defer close(d.ended)
		defer c.roads.leave(r)
		err := d.run(ctx)
		d.update(func() { d.err = err })
	}()
	return d, nil
}

// Enqueue adds events, and returns their keys once all of them are synced to disk. It fills in
// empty fields as Append does.
//
// If an event is invalid for any cluster, Enqueue returns a [*chain.FieldError] and adds none of
// them. After any other error except outbox.ErrFull, the events may be in the queue: enqueue them
// again with the same ids.
func (d *Durable) Enqueue(events ...chain.Event) (_ []chain.Key, err error) {
	defer func() {
		for i := range events {
			d.c.answered(events[i].Kind, Ack{}, err)
		}
	}()
	keys := make([]chain.Key, len(events))
	items := make([][]byte, len(events))
	for i := range events {
		ev := events[i]
		d.c.fill(&ev)
		ev.SetDefaults()
		if err := ev.Validate(outbox.MaxItem / 2); err != nil {
			return nil, fmt.Errorf("client: event %q: %w", ev.ID, err)
		}
		if items[i], err = proto.Marshal(api.EventToProto(&ev)); err != nil {
			return nil, fmt.Errorf("client: event %q: %w", ev.ID, err)
		}
		keys[i] = ev.Key()
	}
	// This is the commit point.
	if _, err := d.q.Append(items...); err != nil {
		return keys, fmt.Errorf("client: %w", err)
	}
	return keys, nil
}

// Len returns the number of queued events.
func (d *Durable) Len() int { return d.q.Len() }

// LastError returns why delivery is failing, or nil if it isn't.
func (d *Durable) LastError() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return cmp.Or(d.err, d.last, d.lane.trouble())
}

// Flush waits until all events that are in the queue now are delivered or have become dead letters.
func (d *Durable) Flush(ctx context.Context) error {
	ctx, stop := d.c.hurried(ctx)
	defer stop()
	d.mu.Lock()
	target := d.settled + uint64(d.q.Len())
	d.mu.Unlock()
	for {
		d.mu.Lock()
		done := d.settled >= target
		err := d.err
		last := d.last
		progress := d.progress
		d.mu.Unlock()
		if done {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-progress:
		case <-ctx.Done():
			last = cmp.Or(last, d.lane.trouble())
			if last != nil {
				return fmt.Errorf("client: %s still queued: %w; last failure: %w", plural.Of(d.q.Len(), "event"), ctx.Err(), last)
			}
			return fmt.Errorf("client: %s still queued: %w", plural.Of(d.q.Len(), "event"), ctx.Err())
		}
	}
}

// Close stops the delivery and closes the queue. The next Durable for the same directory delivers
// the remaining events. Close may be called more than once.
func (d *Durable) Close() error {
	d.cancel()
	<-d.ended
	d.undelivered()
	return d.q.Close()
}

// parcel is a queued item that is being delivered.
type parcel struct {
	id    uint64
	item  chain.Item
	event chain.Event // as it was enqueued
	// numbered reports whether the event is sent with its item in an extension.
	numbered bool
	call     *call
	err      *api.Error // set if the item isn't an event
}

// run delivers events until ctx ends or the queue fails.
func (d *Durable) run(ctx context.Context) error {
	pace := pacer{rand: d.c.cfg.Rand}
	for {
		err := d.deliver(ctx, &pace)
		if ctx.Err() != nil {
			return ErrClosed
		}
		if errors.Is(err, outbox.ErrBroken) || errors.Is(err, outbox.ErrClosed) {
			return err
		}
		d.update(func() { d.last = err })
		d.c.log.Warn("failed to deliver queued events; will retry", "dir", d.dir, "error", err, "waiting", d.q.Len())
		if sleep(ctx, max(pace.next(), retryAfter(err))) != nil {
			return ErrClosed
		}
	}
}

// update changes the fields that mu guards, and wakes Flush.
func (d *Durable) update(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	close(d.progress)
	d.progress = make(chan struct{})
}

// deliver takes items from the front of the queue until an error occurs. Items are acknowledged in
// order, so the first item without an acknowledgement is then at the front again.
func (d *Durable) deliver(ctx context.Context, pace *pacer) error {
	var window []parcel
	defer func() {
		for _, p := range window {
			if p.call != nil {
				d.lane.drop(p.call, ErrClosed)
			}
		}
	}()
	last := uint64(0)
	for {
		for item, err := range d.q.Items(last) {
			if err != nil {
				return err
			}
			if len(window) >= d.opt.Window {
				break
			}
			p := d.parcel(item)
			last = item.ID
			window = append(window, p)
			if p.call != nil {
				d.lane.push(p.call)
			}
		}
		var ready <-chan struct{}
		if len(window) < d.opt.Window {
			ready = d.q.Ready(last)
		}
		if len(window) > 0 && window[0].call == nil {
			if err := d.settle(ctx, window[0], Ack{}, window[0].err); err != nil {
				return err
			}
			window = window[1:]
			continue
		}
		var done chan struct{}
		if len(window) > 0 {
			done = window[0].call.done
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ready:
		case <-done:
			p := window[0]
			window = window[1:]
			ack := p.call.ack
			err := p.call.err
			d.c.recycle(p.call)
			if err := d.settle(ctx, p, ack, err); err != nil {
				return err
			}
			pace.reset()
		}
	}
}

// parcel makes a call for an item.
func (d *Durable) parcel(item outbox.Item) parcel {
	p := parcel{id: item.ID, item: d.number.item(item.ID)}
	m := new(exonodev1.Event)
	if err := proto.Unmarshal(item.Data, m); err != nil {
		p.err = &api.Error{Code: api.Malformed, Message: fmt.Sprintf("item %d in the durable queue is not an event: %v", item.ID, err)}
		return p
	}
	var err error
	if p.event, err = api.EventFromProto(m); err != nil {
		p.err = api.AsError(err)
		return p
	}
	k := d.c.newCall(p.event.Key())
	var sent chain.Event
	sent, p.numbered = numbered(p.event, p.item)
	if k.frame, k.memory, err = appendFrame(k.memory, &sent); err != nil {
		p.err = &api.Error{Code: api.Malformed, Message: fmt.Sprintf("item %d in the durable queue can't be sent: %v", item.ID, err)}
		return p
	}
	p.call = k
	return p
}

// settle removes an item from the queue after it was delivered or became a dead letter. After an
// error the item stays.
func (d *Durable) settle(ctx context.Context, p parcel, ack Ack, err error) error {
	var refused *api.Error
	switch {
	case err == nil:
	case wraps[*IncompleteError](err):
		return err
	case api.CodeOf(err) == api.Queued: // by a relay, which delivers it
	case errors.As(err, &refused):
		d.c.log.Warn("queued event refused; storing it as a dead letter", "source", p.event.Source, "id", p.event.ID, "code", string(refused.Code))
		if err := d.opt.DeadLetter(DeadLetter{Event: p.event, Err: refused}); err != nil {
			return fmt.Errorf("store a refused event as a dead letter: %w", err)
		}
	default:
		return err
	}
	if err := d.account(ctx, &p, ack, refused); err != nil {
		return err
	}
	// The event is in the chain or is a dead letter. After a crash before this line, the event is
	// delivered again: the cluster answers that it is a duplicate, or refuses it again.
	if err := d.q.Ack(p.id); err != nil {
		return err
	}
	d.update(func() {
		d.settled++
		d.last = nil
	})
	if err == nil && d.opt.Delivered != nil {
		d.opt.Delivered(ack)
	}
	if refused != nil && d.opt.Refused != nil {
		d.opt.Refused(DeadLetter{Event: p.event, Err: refused})
	}
	return nil
}

// deadFile is the default file for refused events.
const deadFile = "dead.jsonl"

// storeDead appends a line to the dead letter file. After a crash the file may contain an event
// twice.
func (d *Durable) storeDead(l DeadLetter) error {
	if api.ReasonOf(l.Err) == api.EventErased { // no erasure would reach this copy
		l.Event.Payload = nil
	}
	event, err := api.EventToJSON(&l.Event)
	if err != nil {
		return err
	}
	line, err := json.Marshal(struct {
		Time    time.Time       `json:"time"`
		Code    api.Code        `json:"code"`
		Message string          `json:"message"`
		Hint    string          `json:"hint,omitempty"`
		Field   string          `json:"field,omitempty"`
		Event   json.RawMessage `json:"event"`
	}{time.Now().UTC(), l.Err.Code, l.Err.Message, l.Err.Hint, l.Err.Field, event})
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(d.dir, deadFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := writeAndClose(f, append(line, '\n')); err != nil {
		return err
	}
	return durable.SyncDir(d.dir)
}
