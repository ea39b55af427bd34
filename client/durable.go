package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/internal/delivered"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/internal/text/plural"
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
	// directory, and synced; `exonode submit --file` sends them again. That file leaves out the payload and names of an event that the cluster has erased.
	DeadLetter func(DeadLetter) error
	// Refused, if not nil, is called for each event that became a dead letter, after it was stored.
	// Like Delivered, it is called in the order of the queue, and must not block.
	Refused func(DeadLetter)
	// Delivered is called for each committed event, in order, on the Durable's goroutine. It must
	// not block.
	Delivered func(Ack)
	// Keep is how long a delivered event is kept, to send it again if a takeover or a restore loses it.
	// It stays longer during an outage. The default is 15 minutes. A negative value keeps none, and
	// deletes those that are kept.
	Keep time.Duration
	// KeepBytes limits the kept events' size on disk. The default is 1 GiB.
	KeepBytes int64
	// Restored, if not nil, is called once the queue has caught up with a new epoch. Delivered isn't
	// called for restored events. It must not block.
	Restored func(Restored)
}

// Durable is a queue on disk in front of a Client. Enqueue returns once the event is synced to
// disk. The Durable delivers events in order when the cluster is reachable, also after a restart.
// Each event keeps its id, so an event that was delivered just before a crash isn't committed
// twice. A Durable is safe for concurrent use.
//
// If the cluster refuses an event, it becomes a DeadLetter and doesn't delay the others. If the
// caller isn't authorized at all, the events stay in the queue.
//
// The queue keeps the events that it has delivered last. When the ledger begins a new epoch, it sends
// those that the ledger lacks, before newer ones. An event whose cause is lost becomes a DeadLetter. One that
// the ledger can't take yet, as for a lost kind, waits without delaying the others. If the ledger erases an
// event, the queue deletes the payload and names of its copy.
//
// The queue numbers its events, and each number is in the chain: in the extension chain.OutboxItem of
// the event's entry, or of an outbox.skip entry that says why there is none. A missing number is a
// lost event.
type Durable struct {
	c    *Client
	log  *slog.Logger
	lane *lane
	q    *diskqueue.Queue
	// delivered has copies of the items that have left q, to send them again after a takeover or a restore.
	delivered *delivered.Store
	dir       string
	numbering numbering
	opt       DurableOptions
	// resendHint tells the log's reader how to send a refused event again.
	resendHint string
	cancel     context.CancelFunc
	ended      chan struct{} // closed when all goroutines have returned

	// newEpoch holds a token if run must catch up.
	newEpoch chan struct{}
	// cleanUpDue holds a token if items were dequeued since the last clean-up.
	cleanUpDue chan struct{}
	// retryDue holds a token if run should look at the waiting events.
	retryDue chan struct{}
	// erased is only used by watchHistory.
	erased resend.Cursor
	// warnedOf has the subjects of the log's warnings: foreign histories, and resend.RefusedWarning.
	warnedOf sync.Map

	// Only run uses the next five fields.

	// expected is the history with which the queue has caught up. Events go to no other. It is nil while delivered is empty.
	expected *api.History
	suspect  suspectCauses
	restored Restored
	// waiting has the resent events that the ledger can't take yet. They are sent again from nextRetry on.
	waiting   *delivered.Waiting
	nextRetry time.Time

	mu           sync.Mutex // guards the fields below
	lastDequeued uint64     // the ID of the last item that left the queue
	// answeredBy is the history that answered that item.
	answeredBy api.History
	// unchecked is set until the first check of the ledger's history has ended.
	unchecked bool
	// behind is set while the ledger lacks delivered events.
	behind   bool
	progress chan struct{}
	err      error // why run ended
	lastErr  error // why the last delivery failed; nil after a success
}

// Durable opens the queue in a directory, and starts to deliver its events. It creates the
// directory if necessary. Only one process at a time can open a queue. The caller must close the
// Durable before the Client.
func (c *Client) Durable(dir string, opt DurableOptions) (*Durable, error) {
	if opt.Window <= 0 {
		opt.Window = 1024
	}
	if opt.KeepBytes < 0 {
		return nil, errors.New("client: KeepBytes must not be negative")
	}
	repaired := false
	damaged := func(damage *diskqueue.CorruptError) {
		repaired = true
		c.durableLog.Error("a file of queued events is damaged; the events at that place may be lost, and the others will be delivered under new numbers",
			"dir", dir, "error", damage)
	}
	q, err := diskqueue.Open(dir, diskqueue.Options{MaxBytes: opt.MaxBytes, Damaged: damaged})
	if err != nil {
		return nil, fmt.Errorf("client: open the durable queue: %w", err)
	}
	d := &Durable{
		c: c, log: c.durableLog, q: q, dir: dir, opt: opt, ended: make(chan struct{}), progress: make(chan struct{}),
		newEpoch: make(chan struct{}, 1), cleanUpDue: make(chan struct{}, 1), retryDue: make(chan struct{}, 1),
	}
	if err := d.load(damaged); err != nil {
		return nil, errors.Join(fmt.Errorf("client: open the durable queue: %w", err), q.Close())
	}
	if repaired && d.suspect.last > 0 { // the suspect items have new IDs
		d.suspect.last = d.lastID()
	}
	ctx, cancel := context.WithCancel(c.ctx)
	r := c.roads.own("")
	d.lane = r.pick()
	d.cancel = cancel
	d.resendHint = "the program's DeadLetter function has it"
	if d.opt.DeadLetter == nil {
		d.resendHint = fmt.Sprintf("once the cluster can accept it, run `exonode submit --file %s`", filepath.Join(dir, deadFile))
		d.opt.DeadLetter = d.appendDeadLetter
	}
	go func() {
		defer close(d.ended)
		defer c.roads.leave(r)
		var helpers sync.WaitGroup
		helpers.Go(func() { d.watchHistory(ctx) })
		helpers.Go(func() { d.cleanUpLoop(ctx) })
		err := d.run(ctx)
		_ = d.waiting.Close() // its items are synced, and a repetition does no harm
		d.update(func() { d.err = err })
		cancel()
		helpers.Wait()
	}()
	return d, nil
}

// load reads the files beside the queue's own.
func (d *Durable) load(damaged func(*diskqueue.CorruptError)) (err error) {
	if d.numbering, err = openNumbering(d.dir, d.q, newID(d.c.cfg.Rand)); err != nil {
		return err
	}
	limits := delivered.Limits{
		Age:           cmp.Or(d.opt.Keep, resend.DefaultKeep),
		Bytes:         cmp.Or(d.opt.KeepBytes, resend.DefaultKeepBytes),
		ReservedSpace: cmp.Or(d.opt.MaxBytes, defaultQueueBytes),
	}
	if d.delivered, err = delivered.Open(filepath.Join(d.dir, deliveredFolder), limits, d.log); err != nil {
		return err
	}
	if err := d.dropDelivered(); err != nil {
		return err
	}
	d.lastDequeued = d.lastID() - uint64(d.q.Len())
	if len(d.delivered.Histories()) > 0 {
		d.expected = new(api.History) // no node has this one, so the queue catches up before it sends
		d.unchecked = true
	}
	if err := d.readSuspectCauses(); err != nil {
		return err
	}
	d.waiting, err = delivered.OpenWaiting(filepath.Join(d.dir, waitingFolder), damaged)
	return err
}

// defaultQueueBytes is the default of outbox.Options.MaxBytes.
const defaultQueueBytes = 256 << 20

// lastID returns the ID of the newest item.
func (d *Durable) lastID() uint64 {
	id, _ := d.q.Append() // also after an error
	return id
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
		if err := ev.Validate(diskqueue.MaxItem / 2); err != nil {
			return nil, fmt.Errorf("client: event %q: %w", ev.ID, err)
		}
		if items[i], err = proto.Marshal(api.EventToProto(&ev)); err != nil {
			return nil, fmt.Errorf("client: event %q: %w", ev.ID, err)
		}
		keys[i] = ev.Key()
	}
	// This is the commit point.
	_, err = d.q.Append(items...)
	if errors.Is(err, diskqueue.ErrFull) && d.q.Len() > d.Len() && d.dropDequeued() == nil { // delivered items took up room
		_, err = d.q.Append(items...)
	}
	if err != nil {
		return keys, fmt.Errorf("client: %w", err)
	}
	return keys, nil
}

// Len returns the number of queued events.
func (d *Durable) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int(d.lastID() - d.lastDequeued)
}

// LastError returns why delivery is failing, or nil if it isn't.
func (d *Durable) LastError() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return cmp.Or(d.err, d.lastErr, d.lane.trouble())
}

// Flush waits until all events that are in the queue now are delivered or have become dead letters.
// It also waits while the queue catches up with a new epoch.
func (d *Durable) Flush(ctx context.Context) error {
	ctx, stop := d.c.hurried(ctx)
	defer stop()
	target := d.lastID()
	for {
		d.mu.Lock()
		behind := d.behind
		done := d.lastDequeued >= target && !behind
		unchecked := d.unchecked
		err := d.err
		last := d.lastErr
		progress := d.progress
		d.mu.Unlock()
		if done && (!unchecked || err != nil || ctx.Err() != nil) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-progress:
		case <-ctx.Done():
			if done {
				return nil
			}
			state := plural.Of(d.Len(), "event") + " still queued"
			if behind {
				state += ", and a new epoch may lack delivered ones"
			}
			last = cmp.Or(last, d.lane.trouble())
			if last != nil {
				return fmt.Errorf("client: %s: %w; last failure: %w", state, ctx.Err(), last)
			}
			return fmt.Errorf("client: %s: %w", state, ctx.Err())
		}
	}
}

// Close stops the delivery and closes the queue. The next Durable for the same directory delivers
// the remaining events. Close may be called more than once.
func (d *Durable) Close() error {
	d.cancel()
	<-d.ended
	d.undelivered()
	err := d.dropDequeued()
	d.delivered.Close()
	if errors.Is(err, diskqueue.ErrClosed) || errors.Is(err, diskqueue.ErrBroken) { // closed before, or LastError has it
		err = nil
	}
	return errors.Join(err, d.q.Close())
}

// delivery is one attempt to deliver a queued item.
type delivery struct {
	id    uint64
	item  chain.Item
	data  []byte
	event chain.Event // as it was enqueued
	// numbered reports whether the event is sent with its item in an extension.
	numbered bool
	call     *call
	err      *api.Error // set if the item isn't an event
	// lostCause is set if a restore has lost one of the event's causes. The call is then only a probe.
	lostCause *api.Error
	// history is the one that answered.
	history api.History
	// duplicate is set if the ledger had the answer before.
	duplicate bool
	// skip is the sequence of the item's outbox.skip entry, or 0.
	skip uint64
}

// run delivers events until ctx ends or the queue fails.
func (d *Durable) run(ctx context.Context) error {
	pace := pacer{rand: d.c.cfg.Rand}
	var err error
	for {
		err = d.attempt(ctx, &pace, err)
		if ctx.Err() != nil {
			return ErrClosed
		}
		if isNewHistory(err) {
			_ = sleep(ctx, pace.next()) // an address may alternate between two histories
			continue
		}
		if errors.Is(err, diskqueue.ErrBroken) || errors.Is(err, diskqueue.ErrClosed) {
			return err
		}
		d.update(func() { d.lastErr = err })
		d.log.Warn("failed to deliver queued events; will retry", "dir", d.dir, "error", err, "waiting", d.Len())
		if sleep(ctx, max(pace.next(), retryAfter(err))) != nil {
			return ErrClosed
		}
	}
}

// attempt delivers until an error occurs. If the previous attempt has met a new history, it catches up first.
func (d *Durable) attempt(ctx context.Context, pace *pacer, previous error) error {
	d.mu.Lock()
	behind := d.behind
	d.mu.Unlock()
	if behind || isNewHistory(previous) {
		if err := d.catchUp(ctx, previous); err != nil {
			return err
		}
	}
	return d.deliver(ctx, pace)
}

// isNewHistory reports whether the queue must catch up before it delivers again.
func isNewHistory(err error) bool {
	return errors.Is(err, errBehind) || wraps[*resend.Changed](err)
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
	var window []delivery
	defer func() { d.dropCalls(window) }()
	d.mu.Lock()
	last := d.lastDequeued
	d.mu.Unlock()
	for {
		for item, err := range d.q.Items(last) {
			if err != nil {
				return err
			}
			if len(window) >= d.opt.Window {
				break
			}
			p := d.decode(d.numbering.item(item.ID), item.Data)
			p.id = item.ID
			var shared *uint64
			if item.ID <= d.suspect.last {
				shared = &d.suspect.shared
			}
			d.send(&p, shared)
			last = item.ID
			window = append(window, p)
		}
		var ready <-chan struct{}
		if len(window) < d.opt.Window {
			ready = d.q.Ready(last)
		}
		if len(window) > 0 && window[0].call == nil {
			if err := d.finish(ctx, &window[0], Ack{}, window[0].err); err != nil {
				return err
			}
			window = window[1:]
			continue
		}
		var done chan struct{}
		if len(window) > 0 {
			done = window[0].call.done
		}
		if len(done) == 0 {
			d.delivered.Flush()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-d.newEpoch:
			return errBehind
		case <-d.retryDue:
			if err := d.retryIfDue(ctx); err != nil {
				return err
			}
		case <-ready:
		case <-done:
			p := &window[0]
			window = window[1:]
			ack, err := d.takeAnswer(p)
			if err := d.finish(ctx, p, ack, err); err != nil {
				return err
			}
			pace.reset()
		}
	}
}

// dropCalls drops the calls of a window.
func (d *Durable) dropCalls(window []delivery) {
	for _, p := range window {
		if p.call != nil {
			d.lane.drop(p.call, ErrClosed)
		}
	}
}

// decode prepares the delivery of an item, without sending it.
func (d *Durable) decode(item chain.Item, data []byte) delivery {
	p := delivery{item: item, data: data}
	m := new(exonodev1.Event)
	if err := proto.Unmarshal(data, m); err != nil {
		p.err = &api.Error{Code: api.Malformed, Message: fmt.Sprintf("item %d in the durable queue is not an event: %v", item.Number, err)}
		return p
	}
	var err error
	if p.event, err = api.EventFromProto(m); err != nil {
		p.err = api.AsError(err)
	}
	return p
}

// send starts a delivery. shared, if not nil, is the first sequence that a restore has lost. If the event has a cause
// from there on, send only sends a probe.
func (d *Durable) send(p *delivery, shared *uint64) {
	if p.err != nil {
		return
	}
	var sent chain.Event
	sent, p.numbered = numbered(p.event, p.item)
	if shared != nil && resend.LosesCause(&sent, *shared) {
		p.lostCause = resend.LostCause(*shared)
		sent = resend.Probe(sent)
	}
	k := d.c.newCall(p.event.Key())
	k.guard = d.expected
	var err error
	if k.frame, k.memory, err = appendFrame(k.memory, &sent); err != nil {
		p.err = &api.Error{Code: api.Malformed, Message: fmt.Sprintf("item %d in the durable queue can't be sent: %v", p.item.Number, err)}
		return
	}
	p.call = k
	d.lane.push(k)
}

// awaitAnswer waits for the answer to a delivery.
func (d *Durable) awaitAnswer(ctx context.Context, p *delivery) (Ack, error) {
	if p.call == nil {
		return Ack{}, p.err
	}
	select {
	case <-p.call.done:
		return d.takeAnswer(p)
	case <-ctx.Done():
		return Ack{}, ctx.Err()
	}
}

// takeAnswer returns the answer to a delivery, and recycles its call. The caller must have received from the call's done.
func (d *Durable) takeAnswer(p *delivery) (Ack, error) {
	ack := p.call.ack
	err := p.call.err
	p.history = p.call.history
	p.duplicate = ack.Duplicate
	d.c.recycle(p.call)
	p.call = nil
	if d.expected == nil && d.delivered.Enabled() && p.history != (api.History{}) {
		d.expected = new(p.history)
	}
	if p.lostCause != nil && !wraps[*IncompleteError](err) && !resend.Recorded(err) {
		return Ack{}, p.lostCause
	}
	return ack, err
}

// finish removes an item from the queue after it was delivered or became a dead letter. After an
// error the item stays.
func (d *Durable) finish(ctx context.Context, p *delivery, ack Ack, err error) error {
	var refused *api.Error
	switch {
	case err == nil:
	case wraps[*IncompleteError](err):
		return err
	case api.CodeOf(err) == api.Queued: // by a relay, which delivers it
	case p.lostCause != nil && resend.Recorded(err): // the answer to a probe
		ack = Ack{Key: p.event.Key(), Sequence: api.AsError(err).Sequence, Duplicate: true}
	case errors.As(err, &refused):
		if err := d.storeRefused(p, refused); err != nil {
			return err
		}
	default:
		return err
	}
	if err := d.recordAndRemember(ctx, p, ack, refused); err != nil {
		return err
	}
	// The event is in the chain or is a dead letter. After a crash before this line, the event is
	// delivered again: the cluster answers that it is a duplicate, or refuses it again.
	if err := d.dequeue(p.id, p.history); err != nil {
		return err
	}
	if err == nil && d.opt.Delivered != nil {
		d.opt.Delivered(ack)
	}
	if refused != nil {
		d.notifyRefused(p, refused)
	}
	return nil
}

// recordAndRemember makes sure that an entry has the item's number, and then stores a copy of the item.
func (d *Durable) recordAndRemember(ctx context.Context, p *delivery, ack Ack, refused *api.Error) error {
	if err := d.recordNumber(ctx, p, ack, refused); err != nil {
		return err
	}
	if refused != nil {
		ack = Ack{Sequence: refused.Sequence}
	}
	d.remember(p, ack, refused)
	return nil
}
