package server

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

const (
	defaultHeartbeat = 10 * time.Second
	minHeartbeat     = 100 * time.Millisecond
	// watchBatch is the maximum number of entries per message.
	watchBatch = 256
	// watchWindow is the number of sequences that a watch scans between checks of its heartbeat.
	watchWindow = 1 << 16
)

// watch is one Watch call. All matching entries below next have been sent.
type watch struct {
	node   Reader
	news   *watcher
	filter chain.Filter
	form   exonodev1.EntryForm
	next   uint64
	send   func(*exonodev1.WatchResponse) error
	// timer fires when a heartbeat is due. Each message resets it.
	timer *time.Timer
	every time.Duration
}

// Watch implements exonodev1connect.LedgerServiceHandler. It ends with api.NotReady when the server stops. The client
// can then resume at another node.
func (s *service) Watch(ctx context.Context, req *exonodev1.WatchRequest, stream *connect.ServerStream[exonodev1.WatchResponse]) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	detach := context.AfterFunc(s.stopping, func() { cancel(errStopping()) })
	defer detach()
	err := runWatch(ctx, s.node, s.watchers, req, stream.Send)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// runWatch delivers entries until ctx ends or send fails.
func runWatch(ctx context.Context, node Reader, all *watchers, req *exonodev1.WatchRequest, send func(*exonodev1.WatchResponse) error) error {
	w := &watch{node: node, form: req.GetForm(), next: req.GetSequenceFrom(), send: send, every: defaultHeartbeat}
	if d := req.GetHeartbeat(); d != nil {
		if err := d.CheckValid(); err != nil || d.AsDuration() < minHeartbeat {
			return &api.Error{Code: api.BadField, Field: "heartbeat", Message: "the heartbeat is shorter than 100 ms", Hint: "omit it for the default of 10 s"}
		}
		w.every = d.AsDuration()
	}
	var err error
	if w.filter, err = filterFrom(req.GetFilter()); err != nil {
		return err
	}
	if req.GetNewOnly() {
		if w.next != 0 {
			return &api.Error{Code: api.BadField, Field: "new_only", Message: "both new_only and sequence_from are set", Hint: "set one of them"}
		}
		// Entries acknowledged before the call must not be delivered. This node may not have all of them
		// yet.
		if w.next, err = node.Await(ctx, Consistency{Level: Linearizable}); err != nil {
			return err
		}
	}
	if w.news, err = all.add(ctx, w.filter); err != nil {
		return err
	}
	defer w.news.remove()
	w.timer = time.NewTimer(w.every)
	defer w.timer.Stop()
	// The first message tells the client that the watch has started, and where.
	if err := w.heartbeat(ctx); err != nil {
		return err
	}
	return w.run(ctx)
}

// run delivers entries and heartbeats until an error occurs.
func (w *watch) run(ctx context.Context) error {
	err := w.catchUp(ctx)
	for err == nil {
		select {
		case <-w.news.wake:
			w.next = max(w.next, w.news.taken())
			err = w.catchUp(ctx)
		case <-w.timer.C:
			w.next = max(w.next, w.news.passed())
			err = w.heartbeat(ctx)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// catchUp delivers all available entries.
func (w *watch) catchUp(ctx context.Context) error {
	size, err := w.node.Await(ctx, Consistency{Level: Stale})
	if err != nil {
		return err
	}
	for w.next < size {
		if err := w.deliver(ctx, min(size, w.next+watchWindow)); err != nil {
			return err
		}
		select {
		case <-w.timer.C:
			if err := w.heartbeat(ctx); err != nil {
				return err
			}
		default:
		}
	}
	return nil
}

// deliver sends the matching entries below to, and advances next.
func (w *watch) deliver(ctx context.Context, to uint64) error {
	var batch []*exonodev1.Entry
	bytes := 0
	for record, err := range w.node.Scan(ctx, w.filter, w.next, to, false) {
		if err != nil {
			return err
		}
		entry, err := api.RecordToProto(record, w.form)
		if err != nil {
			return err
		}
		batch = append(batch, entry)
		bytes += recordSize(record)
		if len(batch) == watchBatch || bytes > pageBytes {
			if err := w.message(&exonodev1.WatchResponse{Entries: batch, NextSequence: record.Sequence + 1}); err != nil {
				return err
			}
			batch, bytes = nil, 0
		}
	}
	if ctx.Err() != nil {
		// The scan may have ended early.
		return ctx.Err()
	}
	if len(batch) > 0 {
		if err := w.message(&exonodev1.WatchResponse{Entries: batch, NextSequence: to}); err != nil {
			return err
		}
	}
	w.next = to
	return nil
}

func (w *watch) heartbeat(ctx context.Context) error {
	head, err := w.node.Head(ctx)
	if err != nil {
		return err
	}
	m := &exonodev1.WatchResponse{NextSequence: w.next, Head: headToProto(head)}
	if g, ok := w.node.(*guarded); ok {
		m.Partial = !g.everything(ctx, w.filter.Workspace)
	}
	return w.message(m)
}

func (w *watch) message(m *exonodev1.WatchResponse) error {
	if err := w.send(m); err != nil {
		return err
	}
	w.next = m.NextSequence
	w.timer.Reset(w.every)
	return nil
}
