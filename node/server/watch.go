package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/search"
)

const (
	defaultHeartbeat = 10 * time.Second
	minHeartbeat     = 100 * time.Millisecond
	// watchBatch is the maximum number of entries per message.
	watchBatch = 256
)

// watch is one Watch call. All matching entries below next have been sent.
type watch struct {
	node   *guardedNode
	news   *watcher
	search *search.Search
	form   exonodev1.EntryForm
	next   uint64
	send   func(*exonodev1.WatchResponse) error
	// resumed is the caller's position, until this node has reached it.
	resumed guarded.Position
	// rights are the caller's, as of the last heartbeat.
	rights []string
	// timer fires when a heartbeat is due. Each message resets it.
	timer *time.Timer
	every time.Duration
	poll  *poll
	// doubts are for the next message.
	doubts search.Doubts
}

// Watch implements exonodev1connect.LedgerServiceHandler.
func (s *service) Watch(ctx context.Context, req *exonodev1.WatchRequest, stream *connect.ServerStream[exonodev1.WatchResponse]) error {
	return s.watch(ctx, req, false, stream.Send)
}

// watch ends with api.NotReady when the server stops. The client can then resume at another node. If own is
// set, it sends only users' events.
func (s *service) watch(ctx context.Context, req *exonodev1.WatchRequest, own bool, send func(*exonodev1.WatchResponse) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	detach := context.AfterFunc(s.stopping, func() { cancel(errStopping()) })
	defer detach()
	err := runWatch(ctx, s.node, s.watchers, req, own, send)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// runWatch delivers entries until ctx ends or send fails. Only a poll ends without an error.
func runWatch(ctx context.Context, node *guardedNode, all *watchers, req *exonodev1.WatchRequest, own bool, send func(*exonodev1.WatchResponse) error) error {
	w := &watch{node: node, form: req.GetForm(), next: req.GetSequenceFrom(), send: send, rights: req.GetRights(), every: defaultHeartbeat}
	if d := req.GetHeartbeat(); d != nil {
		if err := d.CheckValid(); err != nil || d.AsDuration() < minHeartbeat {
			return &api.Error{Code: api.BadField, Field: "heartbeat", Message: "the heartbeat is shorter than 100 ms", Hint: "omit it for the default of 10 s"}
		}
		w.every = d.AsDuration()
	}
	var err error
	if w.search, err = search.New(req.GetFilter()); err != nil {
		return err
	}
	w.search.UsersOnly = own
	w.doubts.AddHints(w.search.Hints(false)...)
	if req.GetNewOnly() {
		if w.next != 0 {
			return &api.Error{Code: api.BadField, Field: "new_only", Message: "both new_only and sequence_from are set", Hint: "set one of them"}
		}
		// Entries acknowledged before the call must not be delivered. This node may not have all of them
		// yet.
		now := nodeapi.Consistency{Level: nodeapi.Linearizable}
		if req.GetStale() {
			now.Level = nodeapi.Stale
		}
		if w.next, err = node.Await(ctx, now); err != nil {
			return err
		}
	}
	if req.Epoch != nil {
		w.resumed = guarded.Position{Size: req.GetSequenceFrom(), Epoch: req.GetEpoch()}
		if _, err := w.size(ctx); err != nil {
			return err
		}
	}
	if len(w.rights) > 0 && node.Visibility(ctx).Shrunk(w.rights, w.search.Filter) != nil {
		// This node may lag behind the one that reported the rights.
		soon, cancel := context.WithTimeout(ctx, guarded.HistoryWait)
		_, _ = node.Await(soon, nodeapi.Consistency{Level: nodeapi.Linearizable})
		cancel()
	}
	if w.news, err = all.add(ctx, w.search.Filter); err != nil {
		return err
	}
	defer w.news.remove()
	w.timer = time.NewTimer(w.every)
	defer w.timer.Stop()
	// The first message tells the client that the watch has started, and where.
	if err := w.heartbeat(ctx); err != nil {
		return err
	}
	w.poll = newPoll(ctx, w.next)
	err = w.run(ctx, req.GetStale())
	if errors.Is(err, errPollOver) {
		// The last message has the position from which the caller resumes.
		return w.heartbeat(ctx)
	}
	return err
}

// run delivers entries and heartbeats until an error occurs. Unless stale is set, it ends once a stale node has
// delivered all its entries. Exports depend on getting those without a quorum.
func (w *watch) run(ctx context.Context, stale bool) error {
	monitor := w.node.monitor
	if stale {
		monitor = nil
	}
	present, stop := monitor.While(ctx)
	defer stop()
	pollOver := w.poll.timeout()
	if err := w.catchUp(ctx); err != nil {
		return err
	}
	for {
		var err error
		select {
		case <-w.news.wake:
			w.next = max(w.next, w.news.taken())
			err = w.catchUp(ctx)
		case <-w.timer.C:
			w.next = max(w.next, w.news.passed())
			err = w.heartbeat(ctx)
		case <-present.Done():
			if err := ctx.Err(); err != nil {
				return err
			}
			return w.endStale(ctx, context.Cause(present))
		case <-pollOver:
			// Without this error, the caller would never leave a stale node.
			if cause := monitor.CheckCall(ctx); cause != nil {
				return w.endStale(ctx, cause)
			}
			w.next = max(w.next, w.news.passed())
			return errPollOver
		}
		if err != nil {
			return err
		}
	}
}

// endStale delivers a stale node's last entries, and a heartbeat with the position from which the caller resumes.
// It returns cause, unless that fails.
func (w *watch) endStale(ctx context.Context, cause error) error {
	w.poll = nil
	w.next = max(w.next, w.news.taken())
	catchUpErr := w.catchUp(ctx)
	heartbeatErr := w.heartbeat(ctx)
	return cmp.Or(catchUpErr, heartbeatErr, cause)
}

// size returns the chain's size. A node that lags behind the caller's position may yet meet a recovery before
// it, so size checks the position each time.
func (w *watch) size(ctx context.Context) (uint64, error) {
	size, err := w.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Stale})
	if err != nil || w.resumed.Size == 0 {
		return size, err
	}
	err = w.node.CheckPosition(ctx, "epoch", w.resumed)
	if size >= w.resumed.Size {
		w.resumed = guarded.Position{}
	}
	return size, err
}

// catchUp delivers all available entries.
func (w *watch) catchUp(ctx context.Context) error {
	size, err := w.size(ctx)
	if err != nil {
		return err
	}
	for w.next < size {
		if w.poll.over(w.next) {
			return errPollOver
		}
		if err := w.deliver(ctx, min(size, w.next+search.ScanWindow)); err != nil {
			return err
		}
		if w.due() {
			if err := w.heartbeat(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// due reports whether the timer has fired. If so, the caller must send a message.
func (w *watch) due() bool {
	select {
	case <-w.timer.C:
		return true
	default:
		return false
	}
}

// deliver sends the matching entries below to, and advances next.
func (w *watch) deliver(ctx context.Context, to uint64) error {
	fixed, v := w.node.Fix(ctx)
	err := v.Shrunk(w.rights, w.search.Filter)
	// A busy watch has no heartbeats. It must report the rights that it gains, or their loss would go unnoticed.
	if err == nil && !slices.Equal(w.rights, v.Describe(w.search.Filter)) {
		err = w.heartbeat(ctx)
	}
	if err != nil {
		return err
	}
	var batch []*exonodev1.Entry
	bytes := 0
	for record, err := range w.node.Scan(fixed, w.search.Filter, w.next, to, false) {
		if err != nil {
			return err
		}
		// A full batch waits for the next record, since Scan has recorded its reads only then. A search through large
		// payloads must not be silent for longer than the heartbeat.
		if len(batch) == watchBatch || bytes > search.PageBytes || w.due() {
			if err := w.message(&exonodev1.WatchResponse{Entries: batch, NextSequence: record.Sequence}); err != nil {
				return err
			}
			if w.poll.over(w.next) {
				return errPollOver
			}
			batch = nil
			bytes = 0
		}
		found, err := w.search.Examine(ctx, &record)
		if err != nil {
			return err
		}
		w.doubts.Note(found)
		if found.Answer != facts.Yes {
			continue
		}
		entry, err := w.node.EntryOf(record, w.form)
		if err != nil {
			return err
		}
		batch = append(batch, entry)
		bytes += search.RecordSize(record)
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
	// A watch without matching entries must end with its history, token or rights too.
	if _, err := w.size(ctx); err != nil {
		return err
	}
	if err := w.node.Recheck(callerOf(ctx)); err != nil {
		return err
	}
	v := w.node.Visibility(ctx)
	if err := v.Shrunk(w.rights, w.search.Filter); err != nil {
		return err
	}
	w.rights = v.Describe(w.search.Filter)
	return w.message(&exonodev1.WatchResponse{
		NextSequence: w.next, Head: nodeapi.HeadToProto(head), Searches: true, Partial: !v.Covers(w.search.Filter), Rights: w.rights,
		SearchVersion: api.SearchVersionOthers,
	})
}

func (w *watch) message(m *exonodev1.WatchResponse) error {
	m.Undecided = w.doubts.Undecided
	m.Hints = w.doubts.Hints
	w.doubts = search.Doubts{}
	if err := w.send(m); err != nil {
		return err
	}
	w.poll.count(m)
	w.next = m.NextSequence
	w.timer.Reset(w.every)
	return nil
}
