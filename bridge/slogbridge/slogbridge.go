// Package slogbridge records log messages in the chain. It is the quickest way to audit a program that
// already logs with log/slog: add the attribute event_kind to the records that matter.
//
//	queue, err := c.Durable("/var/lib/shop/outbox", client.DurableOptions{})
//	...
//	log := slog.New(slogbridge.New(queue, slog.NewTextHandler(os.Stderr, nil)))
//	slog.SetDefault(log)
//	log.Info("account frozen", "event_kind", "account.freeze", "account", id)
//
// Don't pass slog.Default().Handler() before slog.SetDefault: that handler writes to the default
// logger, and would wait for itself.
//
// The event is on disk before the call returns, and reaches the cluster later. If it must be in the
// chain before the program continues, use [client.Client.Append] instead.
package slogbridge

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/diskqueue"
)

// The attributes that describe the event. They aren't part of its payload. They count wherever they
// are passed directly to a call or to With, also after WithGroup.
const (
	// Kind makes a record an event. Other records only go to the next handler.
	Kind = "event_kind"
	// Subject is what the event is about. It can't be redacted.
	Subject = "event_subject"
	// Actor is who did it. It can't be redacted.
	Actor = "event_actor"
	// ID makes repetitions of an event duplicates. By default, each record is a new event. It only
	// counts in the call itself, not in With.
	ID = "event_id"
)

// Queue stores events durably. *client.Durable implements it. Enqueue returns once they are on disk.
type Queue interface {
	Enqueue(events ...chain.Event) ([]chain.Key, error)
}

// Handler is a slog.Handler that stores events in a Queue, and passes every record on.
type Handler struct {
	queue Queue
	next  slog.Handler
	// kind, subject and actor come from With.
	kind, subject, actor string
	// scopes are the attributes and groups from With and WithGroup, in order.
	scopes []scope
}

// scope is either a group that was opened, or attributes.
type scope struct {
	group string
	attrs []slog.Attr
}

// New returns a handler that stores events in a queue, and passes all records to next.
//
// slog.Logger ignores errors, so the handler blocks while the queue is full, even if the call's context
// ends. If the queue can't store an event at all, for example because its kind isn't valid, the handler
// reports that to next as an error with the event's attributes.
func New(queue Queue, next slog.Handler) *Handler { return &Handler{queue: queue, next: next} }

// Enabled implements slog.Handler. It returns true for all levels: an event is recorded even if its
// level isn't logged.
func (h *Handler) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	out := *h
	own := make([]slog.Attr, 0, len(attrs))
	for _, a := range attrs {
		switch a.Key {
		case Kind:
			out.kind = a.Value.Resolve().String()
		case Subject:
			out.subject = a.Value.Resolve().String()
		case Actor:
			out.actor = a.Value.Resolve().String()
		default:
			own = append(own, a)
		}
	}
	out.scopes = append(slices.Clip(h.scopes), scope{attrs: own})
	out.next = h.next.WithAttrs(attrs)
	return &out
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	out := *h
	out.scopes = append(slices.Clip(h.scopes), scope{group: name})
	out.next = h.next.WithGroup(name)
	return &out
}

// Handle implements slog.Handler. It stores the event before it calls the next handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	var failed error
	if event, ok := h.event(r); ok {
		failed = h.store(event)
		if failed != nil {
			failure := slog.NewRecord(time.Now(), slog.LevelError, "failed to record an event", r.PC)
			failure.AddAttrs(slog.String("kind", event.Kind), slog.Any("error", failed))
			failed = errors.Join(failed, h.next.Handle(ctx, failure))
		}
	}
	if !h.next.Enabled(ctx, r.Level) {
		return failed
	}
	return errors.Join(failed, h.next.Handle(ctx, r))
}

// fullPause is the time between attempts to store an event in a full queue.
const fullPause = 20 * time.Millisecond

// store stores an event, and waits while the queue is full.
func (h *Handler) store(event chain.Event) error {
	if !strings.Contains(event.Kind, ".") { // the queue would take it, and no cluster
		return errors.New("a kind has at least two words, joined by dots, such as refund.issue")
	}
	for {
		_, err := h.queue.Enqueue(event)
		if !errors.Is(err, diskqueue.ErrFull) {
			return err
		}
		time.Sleep(fullPause)
	}
}

// event returns the event that a record describes.
func (h *Handler) event(r slog.Record) (chain.Event, bool) {
	e := chain.Event{Kind: h.kind, Subject: h.subject}
	e.SetActor(h.actor)
	own := make([]slog.Attr, 0, r.NumAttrs())
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case Kind:
			e.Kind = a.Value.Resolve().String()
		case Subject:
			e.Subject = a.Value.Resolve().String()
		case Actor:
			e.SetActor(a.Value.Resolve().String())
		case ID:
			e.ID = a.Value.Resolve().String()
		default:
			own = append(own, a)
		}
		return true
	})
	if e.Kind == "" {
		return e, false
	}
	if !r.Time.IsZero() {
		e.ClientTime = r.Time.UnixNano()
	}
	e.Payload = payload(r, append(slices.Clip(h.scopes), scope{attrs: own}))
	return e, true
}
