package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/records/about"
	"github.com/exonode/exonode/internal/records/calls"
	"github.com/exonode/exonode/internal/seek"
	"github.com/exonode/exonode/server/internal/staleness"
	"github.com/exonode/exonode/server/internal/visibility"
)

// readNode is the node behind a reader. Its methods are safe for concurrent use. The reader also uses the optional
// interfaces of package nodeapi, if the node has them.
type readNode interface {
	Reader
	Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error]
	Ended(ctx context.Context, request uint64) (r gates.Request, how string, err error)
	FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (Checkpoint, error)
}

// readAccess knows the callers, and records their reads. Its methods are safe for concurrent use and never block.
type readAccess interface {
	// Caller returns the caller of a request, and whether it was identified.
	Caller(ctx context.Context) (caller Caller, identified bool)
	// Rights returns the current rights, or nil if the cluster has no principals.
	Rights() visibility.Rights
	// Identify returns an error if a token is no longer valid.
	Identify(token Secret) (Caller, error)
	// Shown is called with the header of each entry that a principal reads. about returns the workspace of the event that
	// the entry is about.
	Shown(principal string, header []byte, about func(*chain.Header) string)
	// SearchLog returns a function that records the read of a workspace without one of its headers, or nil if there is none.
	SearchLog() func(principal, workspace string)
}

// reader reads a node's chain. It shows each caller only what its visibility allows, and reports that to Access. The
// caller is in the context. A reader is safe for concurrent use.
type reader struct {
	node    readNode
	access  readAccess
	monitor *staleness.Monitor
}

// newReader returns the reader of a node. monitor ends waits if the node is stale, and may be nil.
func newReader(node readNode, access readAccess, monitor *staleness.Monitor) *reader {
	return &reader{node: node, access: access, monitor: monitor}
}

// Caller returns the caller of a request.
func (g *reader) Caller(ctx context.Context) Caller {
	caller, _ := g.access.Caller(ctx)
	return caller
}

// View returns the folded state.
func (g *reader) View() *fsm.View { return g.node.View() }

// Now returns the chain's time.
func (g *reader) Now() time.Time { return g.node.Now() }

// Head returns the chain's head, which every caller may know.
func (g *reader) Head(ctx context.Context) (Head, error) { return g.node.Head(ctx) }

// itemOf returns the item of an entry.
func (g *reader) itemOf(ctx context.Context, r *chain.Record) (visibility.Item, error) {
	t, err := topicOf(r)
	if err != nil {
		return visibility.Item{Entry: t.Entry}, err
	}
	it, err := g.itemAbout(ctx, &t)
	if err != nil || it.Ended == (chain.Key{}) {
		return it, err
	}
	envelope, err := chain.DecodeEnvelope(r.Envelope)
	if err != nil {
		return it, err
	}
	it.Ended.ID, err = about.SubmittedID(envelope.Payload)
	return it, err
}

func topicOf(r *chain.Record) (seek.Topic, error) {
	h, err := chain.DecodeHeader(r.Header)
	if err != nil {
		return seek.Topic{}, err
	}
	return seek.TopicOf(&h, func() ([]byte, error) { return r.Envelope, nil }) // acts are never redacted
}

// topicAt returns the topic of an entry, if possible without reading that.
func (g *reader) topicAt(ctx context.Context, seq uint64) (seek.Topic, error) {
	if index, ok := g.node.(nodeapi.Searcher); ok {
		return index.Topic(ctx, seq)
	}
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return seek.Topic{}, err
	}
	return topicOf(&r)
}

// itemAbout is like itemOf, but leaves out the ID in item.ended.
func (g *reader) itemAbout(ctx context.Context, t *seek.Topic) (visibility.Item, error) {
	it := visibility.Item{Entry: t.Entry, Event: t.Event, Operation: t.Operation}
	row := gates.ActOf(t.Entry.Workspace, t.Entry.Kind)
	switch {
	case t.Held != visibility.None:
		it.About = visibility.ScopeOf(&chain.Filter{Workspace: t.Held.Workspace, Kind: t.Held.Kind})
	case row.Kind == catalog.KindGovernanceEscalate && g.hasEnded(t.Sequence):
		it.Ended = chain.Key{Workspace: t.Event.Workspace, Source: t.Event.Source}
	case !t.Refers:
	case row.Kind == catalog.KindGovernanceApprove:
		request, err := g.requestAt(ctx, t.Target)
		it.About = request.Concerns()
		return it, err
	case !row.Ends():
		permit, err := g.itemAt(ctx, t.Target, catalog.KindGovernancePermit, catalog.KindGovernanceWarn)
		it.Operation = permit.Operation
		return it, err
	default:
		return g.endingItem(ctx, it, t.Target)
	}
	return it, nil
}

// endingItem completes the item of an act that ends a request, or redacts an entry. Those who see that target see the act.
func (g *reader) endingItem(ctx context.Context, own visibility.Item, target uint64) (visibility.Item, error) {
	topic, err := g.topicAt(ctx, target)
	if err != nil {
		return own, err
	}
	isAct := topic.Entry.Workspace == catalog.SystemWorkspace
	if isAct && topic.Entry.Kind != catalog.KindGovernanceEscalate {
		return own, nil
	}
	it, err := g.itemAbout(ctx, &topic)
	if !isAct { // a redaction of an event or call
		it.Event = it.Concerns()
	}
	it.Entry = own.Entry
	it.Ended = chain.Key{}
	return it, err
}

// seesRecord reports whether the caller may see an entry.
func (g *reader) seesRecord(ctx context.Context, v visibility.Visibility, r *chain.Record) (bool, error) {
	it, err := g.itemOf(ctx, r)
	if err != nil {
		return false, err
	}
	return g.sees(ctx, v, it)
}

// hasEnded reports whether a request has ended. The store has a new request just before the folded state.
func (g *reader) hasEnded(request uint64) bool {
	view := g.View()
	_, pending := view.Gates().Request(request)
	return !pending && request < view.Head().Size
}

// sees is like visibility.sees, for the item of an entry. Only the chain says who decided a request that has ended.
func (g *reader) sees(ctx context.Context, v visibility.Visibility, it visibility.Item) (bool, error) {
	if seen := v.Sees(it); seen || !v.NeedsDeciders(&it) {
		return seen, nil
	}
	c, err := calls.HistoryOf(ctx, allEntries{Reader: g.node}, it.Ended)
	it.Deciders = c.Deciders()
	return err == nil && v.Sees(it), err
}

// requestAt returns the item of an entry if that is a request, and otherwise an empty one.
func (g *reader) requestAt(ctx context.Context, seq uint64) (visibility.Item, error) {
	return g.itemAt(ctx, seq, catalog.KindGovernanceEscalate)
}

// itemAt is like itemAbout for an entry that has one of some kinds, and otherwise returns an empty item.
func (g *reader) itemAt(ctx context.Context, seq uint64, kinds ...string) (visibility.Item, error) {
	t, err := g.topicAt(ctx, seq)
	if err != nil || !slices.Contains(kinds, t.Entry.Kind) {
		return visibility.Item{}, err
	}
	return g.itemAbout(ctx, &t)
}

// Record returns an entry if the caller may see it.
func (g *reader) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return r, err
	}
	if err := g.admit(ctx, &r, visibility.Item{}); err != nil {
		return chain.Record{}, err
	}
	return r, nil
}

// mayRead is like admit, for the entry with a sequence.
func (g *reader) mayRead(ctx context.Context, seq uint64, of visibility.Item) error {
	r, err := g.node.Record(ctx, seq)
	if err != nil {
		return err
	}
	return g.admit(ctx, &r, of)
}

// admit records the read of an entry, or returns an error if the caller may not see it. If the entry is a request, of says
// who may decide it and who has.
func (g *reader) admit(ctx context.Context, r *chain.Record, of visibility.Item) error {
	if v := g.visibility(ctx); !v.Covers(chain.Filter{}) {
		it, err := g.itemOf(ctx, r)
		if err != nil {
			return err
		}
		it.Request = of.Request
		it.Deciders = of.Deciders
		if seen, err := g.sees(ctx, v, it); !seen {
			return cmp.Or(err, v.Refusal(&it, r.Sequence))
		}
	}
	return g.tell(ctx, r.Header)
}

// tell reports to Access that the caller read an entry, even if the request has ended. The workspace that the entry is
// about may be in another entry. If ctx ends the wait for that one, tell fails, and the caller must not get the entry.
func (g *reader) tell(ctx context.Context, header []byte) (ended error) {
	g.access.Shown(g.Caller(ctx).Principal, header, func(h *chain.Header) string {
		if h.Workspace != catalog.SystemWorkspace {
			return h.Workspace
		}
		r, err := g.node.Record(ctx, h.Sequence)
		if err != nil {
			ended = ifEnded(ctx, err)
			return h.Workspace
		}
		it, err := g.itemOf(ctx, &r) // after an error, it concerns the entry itself
		ended = ifEnded(ctx, err)
		return it.Concerns().Workspace
	})
	return ended
}

// ifEnded returns err if ctx has ended, and otherwise nil. It is for reads whose failure an answer can do without,
// but which must not be skipped because the caller chose a short deadline.
func ifEnded(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return nil
	}
	return err
}

// shows reports whether the caller may see a request, permit or review. If so, that counts as a read of its
// entry. It returns false and an error if that read can't be recorded.
func (g *reader) shows(ctx context.Context, it visibility.Item, seq uint64) (bool, error) {
	if !g.visibility(ctx).Sees(it) {
		return false, nil
	}
	if !g.logsReads() {
		return true, nil
	}
	r, err := g.node.Record(ctx, seq)
	if err == nil {
		err = g.tell(ctx, r.Header)
	}
	return err == nil, err
}

// logsReads reports whether the policy has the reads of any workspace recorded.
func (g *reader) logsReads() bool {
	policy := g.View().Gates().Policy()
	return policy != nil && len(policy.ReadLogging) > 0
}

// pending returns a pending request with its subject, and is otherwise like shows.
func (g *reader) pending(ctx context.Context, state gates.State, seq uint64) (r gates.Request, shown bool, err error) {
	r, shown = state.Request(seq)
	if shown {
		shown, err = g.shows(ctx, visibility.RequestItem(&r), seq)
	}
	if !shown || !r.ErasableNames {
		return r, shown, err
	}
	record, err := g.node.Record(ctx, seq) // the folded state has no erasable name
	if err != nil {
		return r, false, err
	}
	h, err := record.NamedHeader()
	r.Subject = h.Subject
	return r, err == nil, err
}

// recheck returns an error if a caller's token is no longer valid.
func (g *reader) recheck(caller Caller) (err error) {
	if caller.Token != "" {
		_, err = g.access.Identify(caller.Token)
	}
	return err
}

// Lookup finds an event by its key. A caller that may read only part of a workspace and source gets the same refusal for
// a hidden event as for an unused ID. So it can neither probe IDs, nor take a hidden event for a missing one.
func (g *reader) Lookup(ctx context.Context, key chain.Key) (Lookup, error) {
	v := g.visibility(ctx)
	found, err := g.node.Lookup(ctx, key)
	if v.Covers(chain.Filter{Workspace: key.Workspace, Source: key.Source}) || err != nil && api.CodeOf(err) != api.NotFound {
		return found, err
	}
	if err == nil {
		r, err := g.node.Record(ctx, found.Sequence)
		if err != nil {
			return Lookup{}, err
		}
		if seen, err := g.seesRecord(ctx, v, &r); err != nil || seen {
			return found, err
		}
	}
	return Lookup{}, cmp.Or[error](v.Stopped(gates.Scope{Workspace: key.Workspace}), &api.Error{
		Code: api.Unauthorized, Field: "workspace", Message: "no event that you may read has this id, and you are not allowed to read this workspace or source in full",
		Hint: "`exonode principal show` lists your roles; an operator can give you the reader role on it",
	})
}

// Headers yields the headers of [from, to), and records their reads. It hides none: only auditors may ask for them.
// Readers of a public log aren't identified.
func (g *reader) Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	all := g.node.Headers(ctx, from, to)
	if _, known := g.access.Caller(ctx); !known {
		return all
	}
	return func(yield func([]byte, error) bool) {
		for header, err := range all {
			if err == nil {
				err = g.tell(ctx, header)
			}
			if !yield(header, err) {
				return
			}
		}
	}
}

// Ended returns a request that has ended, and how. Those who could have decided a request see its end only if they did.
func (g *reader) Ended(ctx context.Context, request uint64) (gates.Request, string, error) {
	r, how, err := g.node.Ended(ctx, request)
	if err != nil {
		return r, how, err
	}
	it := visibility.RequestItem(&r)
	it.Request = nil
	if !g.visibility(ctx).Sees(it) {
		c, err := calls.HistoryOf(ctx, allEntries{Reader: g.node}, chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID})
		if err != nil {
			return gates.Request{}, "", err
		}
		it.Deciders = c.Deciders()
	}
	if shown, err := g.shows(ctx, it, request); !shown {
		return gates.Request{}, "", cmp.Or[error](err, NoRequest(request))
	}
	return r, how, nil
}

// limited reports whether all of the caller's roles have a scope.
func (g *reader) limited(ctx context.Context) bool {
	return g.visibility(ctx).Limited(g.View().Gates())
}

// unlimited returns an error if the caller is limited. what names the thing that it has asked for.
func (g *reader) unlimited(ctx context.Context, what string) error {
	return g.visibility(ctx).Unlimited(g.View().Gates(), what)
}

// mayReadPolicy returns an error unless the caller may read the policy, and earlier ones.
func (g *reader) mayReadPolicy(ctx context.Context) error {
	return g.visibility(ctx).MayReadPolicy(g.View().Gates())
}

// mayQuotePolicy reports whether the caller may see the conditions behind the verdict on an item.
func (g *reader) mayQuotePolicy(ctx context.Context, of visibility.Item) bool {
	return g.visibility(ctx).MayQuotePolicy(g.View().Gates(), of)
}

// fix returns the caller's visibility, and a context whose reads use it even if the caller's rights change meanwhile.
func (g *reader) fix(ctx context.Context) (context.Context, visibility.Visibility) {
	v := g.visibility(ctx)
	return context.WithValue(ctx, visibilityKey{}, v), v
}

// Await returns the chain's size once reads satisfy c. It ends if the node is stale.
func (g *reader) Await(ctx context.Context, c Consistency) (uint64, error) {
	var code api.Code
	switch c.Level {
	case Stale:
		return g.node.Await(ctx, c)
	case Session:
		code = api.BehindSession
	}
	return staleness.Wait(ctx, g.monitor, code, func(ctx context.Context) (uint64, error) { return g.node.Await(ctx, c) })
}

// FinalCheckpoint waits for a final checkpoint of size entries. It ends if the node is stale.
func (g *reader) FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (Checkpoint, error) {
	return staleness.Wait(ctx, g.monitor, api.NotFinal, func(ctx context.Context) (Checkpoint, error) {
		return g.node.FinalCheckpoint(ctx, size, witnessed)
	})
}

// visibilityKey is the context key of a visibility that several reads share.
type visibilityKey struct{}

// visibility returns the visibility that ctx carries, or else the caller's current one.
func (g *reader) visibility(ctx context.Context) visibility.Visibility {
	if v, ok := ctx.Value(visibilityKey{}).(visibility.Visibility); ok {
		return v
	}
	return visibility.New(g.Caller(ctx).Principal, g.access.Rights())
}

// awaitConsistency waits for the consistency that a request needs.
func (g *reader) awaitConsistency(ctx context.Context, p *exonodev1.Consistency) (uint64, error) {
	var c Consistency
	switch p.GetLevel() {
	case exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_UNSPECIFIED, exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_LINEARIZABLE:
		if p.GetSequence() != 0 {
			return 0, &api.Error{Code: api.BadField, Field: "consistency.sequence", Message: "only session reads have a sequence", Hint: "set level to CONSISTENCY_LEVEL_SESSION"}
		}
	case exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_SESSION:
		c = Consistency{Level: Session, Sequence: p.GetSequence()}
	case exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_STALE:
		c.Level = Stale
	default:
		return 0, &api.Error{Code: api.BadField, Field: "consistency.level", Message: "unknown consistency level"}
	}
	size, err := g.Await(ctx, c)
	if c.Level == Session && errors.Is(err, context.DeadlineExceeded) {
		return 0, &api.Error{Code: api.BehindSession, Message: fmt.Sprintf("the node does not have entry %d yet", c.Sequence), Hint: "wait, or use another node", Sequence: c.Sequence, HasSequence: true}
	}
	return size, err
}

// waiting returns a pending request, if the caller may see it.
func (g *reader) waiting(ctx context.Context, request uint64, c *exonodev1.Consistency) (*fsm.View, *gates.Request, error) {
	if _, err := g.awaitConsistency(ctx, c); err != nil {
		return nil, nil, err
	}
	view := g.View()
	r, shown, err := g.pending(ctx, view.Gates(), request)
	if err == nil && !shown {
		err = g.endedError(ctx, request)
	}
	return view, &r, err
}

// endedError returns the error for a request that isn't pending. It says how the request ended, if the caller may know.
func (g *reader) endedError(ctx context.Context, request uint64) error {
	_, how, err := g.Ended(ctx, request)
	if err != nil {
		return err
	}
	return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("request %d %s", request, how), Sequence: request, HasSequence: true}
}

// expired reports whether a record's payload has expired, and wasn't lost before. For a request, that is the payload
// of the event beside it.
func (g *reader) expired(r *chain.Record) bool {
	return g.View().Expiry().CoversRecord(r) && g.lostBy(r) == 0
}

// lostBy returns the entry that records the loss of a record's payload, or 0. For a request, that is the payload of
// the event beside it.
func (g *reader) lostBy(r *chain.Record) uint64 {
	if node, ok := g.node.(nodeapi.Losses); ok {
		return node.LostBy(r)
	}
	return 0
}

// entryOf returns a record as a message in the requested form. Every entry that the server sends comes from here.
func (g *reader) entryOf(r chain.Record, form exonodev1.EntryForm) (*exonodev1.Entry, error) {
	p, err := api.RecordToProto(r, form)
	if err == nil && (r.Envelope == nil || bytes.Contains(r.Header, []byte(catalog.KindGovernanceEscalate))) { // faster than decoding
		p.Expired = g.expired(&r)
		p.Lost = g.lostBy(&r)
		if p.Lost != 0 && p.Readable != nil {
			p.Readable.Redacted = false
		}
	}
	return p, err
}
