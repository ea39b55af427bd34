package relay

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// inbox stores events in the queue, and tells the programs that wait what became of them.
type inbox struct {
	server.Node // nil: writesOnly lets no call through but those below

	queue *client.Durable
	wait  time.Duration
	log   *slog.Logger

	mu   sync.Mutex // guards the fields below
	away bool       // the log says that the cluster doesn't answer
	// waiting has the programs that wait for an event, in the order of the queue.
	waiting map[chain.Key][]chan nodeapi.Ack
}

// submitted are the events of one request.
type submitted struct {
	inbox   *inbox
	keys    []chain.Key
	answers []chan nodeapi.Ack
	until   time.Time
}

// maxPayload is above what clusters accept: they decide.
const maxPayload = diskqueue.MaxItem / 2

// Submit implements nodeapi.Writer. It stores the events. An invalid one gets its error, and doesn't affect the others.
func (b *inbox) Submit(_ context.Context, _ nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	p := &submitted{inbox: b, keys: make([]chain.Key, len(events)), answers: make([]chan nodeapi.Ack, len(events)), until: time.Now().Add(b.wait)}
	valid := make([]chain.Event, 0, len(events))
	for i := range events {
		events[i].SetDefaults()
		p.keys[i] = events[i].Key()
		p.answers[i] = make(chan nodeapi.Ack, 1)
		if err := events[i].Validate(maxPayload); err != nil {
			p.answers[i] <- nodeapi.Ack{Err: invalid(err)}
			continue
		}
		b.expect(p.keys[i], p.answers[i]) // first: the answer may come before Enqueue returns
		valid = append(valid, events[i])
	}
	if len(valid) == 0 {
		return p, nil
	}
	if _, err := b.queue.Enqueue(valid...); err != nil {
		p.forget()
		return nil, refusal(err)
	}
	return p, nil
}

func invalid(err error) *api.Error {
	e := &api.Error{Code: api.BadField, Message: err.Error()}
	if field, ok := errors.AsType[*chain.FieldError](err); ok {
		e.Field = field.Field
	}
	return e
}

// refusal returns the answer for events that couldn't be stored.
func refusal(err error) *api.Error {
	switch {
	case errors.Is(err, diskqueue.ErrFull):
		return &api.Error{
			Code: api.QueueFull, Message: "the relay's queue is full; the event was not stored",
			Hint: "retry; if the cluster is down for long, raise --max-bytes", RetryAfterMillis: 1000,
		}
	case errors.Is(err, diskqueue.ErrTooLarge):
		return &api.Error{Code: api.TooLarge, Message: err.Error(), Hint: "send fewer events at a time"}
	}
	return &api.Error{Code: api.UnknownOutcome, Message: "the relay can't store events: " + err.Error(), Hint: "check its disk, restart it, and retry with the same ids"}
}

func (b *inbox) expect(key chain.Key, answer chan nodeapi.Ack) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting[key] = append(b.waiting[key], answer)
}

// answer tells the first program that waits for an event what became of it.
func (b *inbox) answer(key chain.Key, ack nodeapi.Ack) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if list := b.waiting[key]; len(list) > 0 {
		list[0] <- ack // buffered, and the only answer
		b.drop(key, list[0])
	}
}

// drop removes a program that waits for an event. The caller holds b.mu.
func (b *inbox) drop(key chain.Key, answer chan nodeapi.Ack) {
	list := slices.DeleteFunc(b.waiting[key], func(c chan nodeapi.Ack) bool { return c == answer })
	b.waiting[key] = list
	if len(list) == 0 {
		delete(b.waiting, key)
	}
}

// unreachable logs the first of the errors for which events stay in the queue.
func (b *inbox) unreachable(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.away {
		b.away = true
		b.log.Warn("the cluster doesn't answer; events wait in the queue", "error", err)
	}
}

func (b *inbox) delivered(a client.Ack) {
	b.mu.Lock()
	if b.away {
		b.away = false
		b.log.Info("the cluster answers again", "queued", b.queue.Len())
	}
	b.mu.Unlock()
	b.answer(a.Key, nodeapi.Ack{Sequence: a.Sequence, Hash: a.Hash, Time: a.Time, Duplicate: a.Duplicate, Verdict: a.Verdict})
}

func (b *inbox) refused(l client.DeadLetter) {
	b.answer(l.Event.Key(), nodeapi.Ack{Err: l.Err, Duplicate: l.Duplicate})
}

// forget stops waiting for all events.
func (p *submitted) forget() {
	p.inbox.mu.Lock()
	defer p.inbox.mu.Unlock()
	for i, answer := range p.answers {
		p.inbox.drop(p.keys[i], answer)
	}
}

// Wait implements nodeapi.Pending. It returns what the cluster answers in time. It doesn't wait at all
// while the cluster is unreachable.
func (p *submitted) Wait(ctx context.Context) ([]nodeapi.Ack, error) {
	defer p.forget()
	ctx, cancel := context.WithDeadline(ctx, p.until)
	defer cancel()
	acks := make([]nodeapi.Ack, len(p.answers))
	for i, answer := range p.answers {
		if err := p.inbox.queue.LastError(); err != nil {
			p.inbox.unreachable(err)
			cancel()
		}
		select {
		case acks[i] = <-answer:
			continue
		default:
		}
		select {
		case acks[i] = <-answer:
		case <-ctx.Done():
			acks[i].Err = &api.Error{
				Code: api.Queued, Message: "the relay has stored the event and will deliver it; it is not in the chain yet",
				Hint: "continue; `exonode lookup` at a node shows when it is in the chain",
			}
		}
	}
	return acks, nil
}

// Now implements server.Node.
func (b *inbox) Now() time.Time { return time.Now() }

// View implements server.Node. A relay doesn't know the cluster's state, so the view is empty.
func (b *inbox) View() *fsm.View { return new(fsm.View) }

// NoteUndelivered implements server.Node. A relay has no status that could show refusals.
func (b *inbox) NoteUndelivered(undelivered.Refusal) {}

// Await implements server.Node. The server asks in order to compare an event with an entry.
func (b *inbox) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	return 0, &api.Error{Code: api.Unimplemented, Message: "this is a relay, which has no entries"}
}
