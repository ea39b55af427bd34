package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// ListQuery selects entries of the chain as it is when the listing starts.
type ListQuery struct {
	chain.Filter
	// AllWorkspaces selects from every workspace, although the client has a Config.Workspace.
	AllWorkspaces bool
	// From (inclusive) and To (exclusive) limit the sequence. If To is 0, the listing ends at the
	// head.
	From, To uint64
	// Reverse returns the newest entries first.
	Reverse bool
	// PageSize is the number of entries per request. If it is 0, the node chooses.
	PageSize int
	// Progress is called after the entries of each page, with the number of entries that the listing
	// has covered and the number in its range. A search through payloads has a page about every
	// second, even without a match. It may be nil.
	Progress func(scanned, total uint64)
}

// List yields the matching entries in order, page by page. It ends after the last entry or after an
// error.
func (r Reader) List(ctx context.Context, q ListQuery) iter.Seq2[Entry, error] {
	refusal := cmp.Or(r.c.narrowing.filter(&q.Filter, q.AllWorkspaces), checkFilter(&q.Filter))
	return func(yield func(Entry, error) bool) {
		if refusal != nil {
			yield(Entry{}, refusal)
			return
		}
		req := &exonodev1.ListRequest{
			Filter:       api.FilterToProto(q.Filter),
			SequenceFrom: q.From, SequenceTo: q.To, Reverse: q.Reverse,
			PageSize:    int32(min(max(q.PageSize, 0), 1000)),
			Consistency: r.consistency(),
			Form:        exonodev1.EntryForm_ENTRY_FORM_RAW,
		}
		order := order{reverse: q.Reverse, from: q.From, to: q.To}
		var scanned, total uint64
		for {
			entries, err := fetch(ctx, r, (*services).List, req, func(res *exonodev1.ListResponse, address string) ([]Entry, error) {
				r.c.observe(res.GetChainSize())
				req.PageToken = res.GetNextPageToken() // an error of the check ends the listing
				scanned = res.GetScanned()
				total = res.GetTotal()
				entries, err := order.check(res.GetEntries(), address)
				if err != nil {
					return nil, err
				}
				for i := range entries {
					if err := checkFiltered(&q.Filter, &entries[i], address); err != nil {
						return nil, err
					}
				}
				r.noteDoubts(res.GetUndecided(), res.GetHints())
				return entries, nil
			})
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, e := range entries {
				if !yield(e, nil) {
					return
				}
			}
			if q.Progress != nil {
				q.Progress(scanned, total)
			}
			if req.PageToken == "" {
				return
			}
		}
	}
}

// checkFilter refuses a filter that an RPC can't carry. The failure to send it would look like an outage.
func checkFilter(f *chain.Filter) error {
	for _, field := range api.FilterFields() {
		if text, ok := field.Value(f).(*string); ok && !utf8.ValidString(*text) {
			return &api.Error{Code: api.BadField, Field: field.Name, Message: "the filter " + field.Name + " is not valid UTF-8", Hint: "convert it to UTF-8"}
		}
	}
	return api.CheckFilterSize(f)
}

// checkFiltered returns an error if an entry shows that its node ignored a field of the filter.
func checkFiltered(f *chain.Filter, e *Entry, address string) error {
	ignored := api.IgnoredFilter(f, &e.Header)
	if ignored == "" {
		return nil
	}
	return &api.Error{
		Code:    api.Unimplemented,
		Message: "the node at " + address + " is too old to filter by " + ignored,
		Hint:    "upgrade the node, or give only the address of another one",
	}
}

// order checks that the sequences of a listing are in order and within bounds.
type order struct {
	reverse, any bool
	last         uint64
	from, to     uint64
}

// check verifies the entries of the next page. The error is a *VerifyError.
func (o *order) check(page []*exonodev1.Entry, address string) (entries []Entry, _ error) {
	for _, m := range page {
		e, err := checkEntry(m, address)
		switch seq := e.Sequence; {
		case err != nil:
			return nil, err
		case seq < o.from || o.to != 0 && seq >= o.to:
			return nil, &VerifyError{address, seq, fmt.Sprintf("it is outside the requested range [%d, %d)", o.from, o.to)}
		case o.any && !o.reverse && seq <= o.last, o.any && o.reverse && seq >= o.last:
			return nil, &VerifyError{address, seq, fmt.Sprintf("it is out of order: it came after entry %d", o.last)}
		}
		o.any = true
		o.last = e.Sequence
		entries = append(entries, e)
	}
	return entries, nil
}

// WatchQuery selects entries to deliver as they are committed.
type WatchQuery struct {
	chain.Filter
	// AllWorkspaces selects from every workspace, although the client has a Config.Workspace.
	AllWorkspaces bool
	// From is the first sequence to consider. To continue after an entry, use its sequence plus
	// one.
	From uint64
	// NewOnly skips the entries that are in the chain when the watch starts. From must then be 0.
	NewOnly bool
	// Progress is called at least every few seconds, once all matching entries below next have been
	// yielded. A caller that stores next can continue there without reading the entries in between
	// again. It may be nil.
	Progress func(next uint64)
	// Position, if it isn't nil, is updated before each entry is yielded and before each call of Progress.
	// Store it, and pass it to a later watch, which then ignores From and NewOnly. Unlike From, it lets
	// that watch notice a restore or lost rights.
	Position *Position
}

const watchHeartbeat = 3 * time.Second

// Watch yields matching entries: first those in the chain, then new ones as they are committed. It
// yields each entry once and in order, also if a node fails or the leader changes.
//
// Unless the reader's level is Stale, Watch leaves a node that can't get new entries, as in a partition. If no
// other node serves it for Config.RetryFor, it ends with the reason api.NodeStale. With OnOutage, it reports
// stale nodes and keeps trying instead.
//
// Watch ends when the caller breaks out of the loop, or after an error. The error is that of ctx,
// an [*UnreachableError] if no node answered for Config.RetryFor, or a [*VerifyError] if a node
// skipped or repeated entries. Without a filter, Watch also checks that each entry links to the
// previous one. If the nodes answer, but can't read the next entry for Config.RetryFor, the error has
// the code api.NotReady.
//
// Watch never skips entries in silence. If the caller loses the right to read some of them, the error has
// the code api.Unauthorized. If a restore or recovery has dropped entries that were yielded, it has the code
// api.Precondition.
func (r Reader) Watch(ctx context.Context, q WatchQuery) iter.Seq2[Entry, error] {
	refusal := cmp.Or(r.c.narrowing.filter(&q.Filter, q.AllWorkspaces), checkFilter(&q.Filter))
	return func(yield func(Entry, error) bool) {
		if refusal != nil {
			yield(Entry{}, refusal)
			return
		}
		w := watch{r: r, q: q, Position: cmp.Or(q.Position, new(Position)), whole: q.Filter == chain.Filter{}}
		w.outage = cmp.Or(r.outage, &outage{tell: func(error) {}})
		if resumed := w.Chain != (chain.ID{}); !resumed && !q.NewOnly {
			*w.Position = Position{Next: q.From, Delivered: q.From}
		} else if !resumed {
			if q.From != 0 {
				yield(Entry{}, errors.New("client: set either From or NewOnly in a WatchQuery, not both"))
				return
			}
			h, err := r.Head(ctx)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			*w.Position = Position{Chain: h.Chain, Epoch: h.Epoch, Next: h.Size}
			w.previous = h.Hash
		}
		if err := w.run(ctx, yield); err != nil {
			yield(Entry{}, err)
		}
	}
}

// watch is one Watch under way.
type watch struct {
	r     Reader
	q     WatchQuery
	whole bool // no filter: every sequence must come
	*Position
	// previous is the hash of entry Next-1 in a watch without a filter, or zero if it is unknown.
	previous chain.Hash
	stopped  bool // the caller broke out of the loop
	outage   *outage
	// polled has the addresses at which no first message came. A proxy may hold whole responses there, so the watch
	// asks for responses that end. If the node was only slow, that costs a request per second.
	polled map[*endpoint]bool
}

// run watches at one address after another. It returns nil if the caller broke out of the loop.
func (w *watch) run(ctx context.Context, yield func(Entry, error) bool) error {
	c := w.r.c
	ctx, cancel := c.attach(ctx)
	defer cancel()
	endpoints, at := w.r.route()
	n := len(endpoints)
	pace := pacer{rand: c.cfg.Rand}
	tried := make([]Attempt, 0, n)
	since := time.Now() // time of the last message
	var stuck time.Time // time of the first failure to deliver entry Next
	worked := false
	w.polled = make(map[*endpoint]bool)
	for failures := 0; ; at++ {
		ep := endpoints[at%n]
		used := c.credential()
		next := w.Next
		c.discover(ctx, endpoints)
		turn := ep.host.Turn()
		messages, err := w.session(ctx, ep, used, yield)
		if w.stopped {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err = fromConnect(err)
		if err != nil && w.rewind(err) {
			w.previous = chain.Hash{}
			continue
		}
		// A node that can't read the next entry, for example from its archive, still sends the first heartbeat.
		switch blocked := messages == 1 && w.Next == next && (api.CodeOf(err) == api.NotReady || errors.Is(err, errStalled)); {
		case blocked && stuck.IsZero():
			stuck = time.Now()
		case blocked && time.Since(stuck) > c.cfg.RetryFor:
			return undelivered(next, err)
		case !blocked && messages > 0:
			pace.reset()
			failures = 0
			stuck = time.Time{}
		}
		if messages > 0 {
			tried = tried[:0]
			since = time.Now()
			worked = true
		}
		if err == nil {
			at-- // the same address gets the next stream
			continue
		}
		place := ep.place(turn)
		c.failOver(ctx, ep, turn, err)
		startsPolling := messages == 0 && errors.Is(err, errStalled) && !w.polled[ep]
		if startsPolling {
			w.polled[ep] = true
		}
		tried = appendAttempt(tried, place, err)
		lost := misdirected(tried, countNodes(endpoints))
		if c.renewed(ctx, used, err, lost, worked) {
			tried = tried[:0]
			since = time.Now()
			continue
		}
		if classifyCall(err) == determinate {
			return err
		}
		failingFor := w.outage.note(ep, n, err)
		outlastsOutages := w.r.outage != nil // see OnOutage
		if failingFor > c.cfg.RetryFor && !outlastsOutages && api.ReasonOf(err) == api.NodeStale {
			return err
		}
		c.log.Info("watch ended; will continue at the next address", "address", place, "error", err, "next", w.Next)
		if lost {
			return &UnreachableError{Tried: tried}
		}
		if time.Since(since) > c.cfg.RetryFor && !startsPolling {
			return &UnreachableError{Tried: tried, Cause: errRetryFor}
		}
		failures++
		if failures%n == 0 {
			if sleep(ctx, max(pace.next(), retryAfter(err))) != nil {
				return context.Cause(ctx)
			}
			c.redial()
		}
	}
}

// undelivered returns the error of a watch that nodes accept, but that doesn't get past an entry.
func undelivered(sequence uint64, last error) error {
	if !errors.Is(last, errStalled) {
		return last
	}
	return &api.Error{
		Code: api.NotReady, Message: fmt.Sprintf("the nodes take too long to read the entries from %d on", sequence),
		Hint: "run `exonode status` to check their disks and their archive",
	}
}

// session watches at one address until the stream ends. It returns the number of messages that it received.
// The error is nil if a poll has ended, if the credential used was replaced, or if the caller broke out of the loop.
func (w *watch) session(ctx context.Context, ep *endpoint, used *Credential, yield func(Entry, error) bool) (messages int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := max(min(w.r.c.cfg.Stall, w.r.c.cfg.RetryFor), 2*watchHeartbeat)
	silence := time.AfterFunc(limit, func() { cancel(errStalled) })
	defer silence.Stop()
	req := &exonodev1.WatchRequest{
		Filter: api.FilterToProto(w.q.Filter), SequenceFrom: w.Next, Rights: w.Rights, Stale: w.r.level == Stale,
		Form: exonodev1.EntryForm_ENTRY_FORM_RAW, Heartbeat: durationpb.New(watchHeartbeat),
	}
	if w.Chain != (chain.ID{}) {
		req.Epoch = new(w.Epoch)
	}
	if w.polled[ep] {
		var call connect.CallInfo
		ctx, call = connect.NewClientContext(ctx)
		call.RequestHeader().Set("Accept", "*/*, "+api.PollType)
	}
	stream, err := ep.rpc().Watch(ctx, req)
	if err != nil {
		return 0, silenced(ctx, err)
	}
	defer stream.Close() // Err has already returned the error
	for stream.Receive() {
		// Only time the node, not the consumer.
		silence.Stop()
		messages++
		if messages == 1 {
			current := stream.ResponseHeader().Get(api.StaleHeader) == ""
			if current || req.Stale {
				w.outage.note(ep, 0, nil)
			}
		}
		if err := w.deliver(stream.Msg(), ep, yield); err != nil || w.stopped {
			return messages, err
		}
		if w.r.c.credential() != used { // otherwise, the cluster would take the old one for still in use
			return messages, nil
		}
		silence.Reset(limit)
	}
	if err := stream.Err(); err != nil {
		return messages, silenced(ctx, err)
	}
	if w.polled[ep] && messages > 0 {
		return messages, nil
	}
	return messages, errors.New("the node ended the stream")
}

// silenced returns the reason why a call was cancelled, instead of the cancellation itself.
func silenced(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), errStalled) {
		return errStalled
	}
	return err
}

// deliver verifies a message and yields its entries.
func (w *watch) deliver(m *exonodev1.WatchResponse, ep *endpoint, yield func(Entry, error) bool) error {
	if h, err := fromHead(m.GetHead()); err == nil && h.Size > 0 {
		if err := w.checkChain(h, ep.address); err != nil {
			return err
		}
		w.Chain = h.Chain
		w.Epoch = max(w.Epoch, h.Epoch)
	}
	if len(m.GetRights()) > 0 { // only heartbeats have them
		w.Rights = m.GetRights()
	}
	w.r.note(m)
	w.r.noteDoubts(m.GetUndecided(), m.GetHints())
	if m.GetPartial() && w.r.c.cfg.identifies() {
		w.whole = false // an identified caller may not see every entry
	}
	all := m.GetEntries()
	headers, envelopes := chain.EntryHashes(len(all), func(i int) ([]byte, []byte) { return all[i].GetHeader(), all[i].GetEnvelope() })
	for i, me := range all {
		e, err := checkHashed(me, ep.address, headers[i], envelopes[i])
		if err != nil {
			return err
		}
		if err := checkFiltered(&w.q.Filter, &e, ep.address); err != nil {
			return err
		}
		switch {
		case e.Sequence < w.Next:
			return &VerifyError{ep.address, e.Sequence, fmt.Sprintf("it is out of order: the watch had reached entry %d", w.Next)}
		case w.whole && e.Sequence != w.Next:
			return &VerifyError{ep.address, e.Sequence, fmt.Sprintf("the watch skipped entry %d", w.Next)}
		case w.whole && !w.previous.IsZero() && e.Header.Previous != w.previous:
			return &VerifyError{ep.address, e.Sequence, fmt.Sprintf("it links to %v, but the hash of the previous entry is %v", e.Header.Previous, w.previous)}
		}
		w.Next = e.Sequence + 1
		w.Delivered = e.Sequence + 1
		w.Epoch = max(w.Epoch, e.Header.Epoch)
		w.previous = e.Hash
		w.r.c.observe(w.Next)
		if !yield(e, nil) {
			w.stopped = true
			return nil
		}
	}
	next := m.GetNextSequence()
	if w.whole && next > w.Next {
		return &VerifyError{ep.address, w.Next, fmt.Sprintf("the watch skipped it and continued at entry %d", next)}
	}
	// A node that lags reports less progress than an earlier one. Wait for it.
	w.Next = max(w.Next, next)
	if w.q.Progress != nil {
		w.q.Progress(w.Next)
	}
	return nil
}
