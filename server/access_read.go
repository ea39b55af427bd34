package server

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/records/about"
	"github.com/exonode/exonode/internal/records/calls"
	"github.com/exonode/exonode/internal/seek"
	"github.com/exonode/exonode/server/internal/presence"
	"github.com/exonode/exonode/server/internal/visibility"
)

// guarded is a node that shows each caller only what its visibility allows, and reports that to Access. The caller
// is in the context.
type guarded struct {
	Node
	access Access
	tracer trace.Tracer // may be nil
	// presence ends waits if the node is stale. It may be nil.
	presence *presence.Monitor
	senders  senders
}

// itemOf returns the item of an entry.
func (g *guarded) itemOf(ctx context.Context, r *chain.Record) (visibility.Item, error) {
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
func (g *guarded) topicAt(ctx context.Context, seq uint64) (seek.Topic, error) {
	if index, ok := g.Node.(nodeapi.Searcher); ok {
		return index.Topic(ctx, seq)
	}
	r, err := g.Node.Record(ctx, seq)
	if err != nil {
		return seek.Topic{}, err
	}
	return topicOf(&r)
}

// itemAbout is like itemOf, but leaves out the ID in item.ended.
func (g *guarded) itemAbout(ctx context.Context, t *seek.Topic) (visibility.Item, error) {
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
func (g *guarded) endingItem(ctx context.Context, own visibility.Item, target uint64) (visibility.Item, error) {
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
func (g *guarded) seesRecord(ctx context.Context, v visibility.Visibility, r *chain.Record) (bool, error) {
	it, err := g.itemOf(ctx, r)
	if err != nil {
		return false, err
	}
	return g.sees(ctx, v, it)
}

// hasEnded reports whether a request has ended. The store has a new request just before the folded state.
func (g *guarded) hasEnded(request uint64) bool {
	view := g.View()
	_, pending := view.Gates().Request(request)
	return !pending && request < view.Head().Size
}

// sees is like visibility.sees, for the item of an entry. Only the chain says who decided a request that has ended.
func (g *guarded) sees(ctx context.Context, v visibility.Visibility, it visibility.Item) (bool, error) {
	if seen := v.Sees(it); seen || !v.NeedsDeciders(&it) {
		return seen, nil
	}
	c, err := calls.HistoryOf(ctx, unguarded{g.Node}, it.Ended)
	it.Deciders = c.Deciders()
	return err == nil && v.Sees(it), err
}

// requestAt returns the item of an entry if that is a request, and otherwise an empty one.
func (g *guarded) requestAt(ctx context.Context, seq uint64) (visibility.Item, error) {
	return g.itemAt(ctx, seq, catalog.KindGovernanceEscalate)
}

// itemAt is like itemAbout for an entry that has one of some kinds, and otherwise returns an empty item.
func (g *guarded) itemAt(ctx context.Context, seq uint64, kinds ...string) (visibility.Item, error) {
	t, err := g.topicAt(ctx, seq)
	if err != nil || !slices.Contains(kinds, t.Entry.Kind) {
		return visibility.Item{}, err
	}
	return g.itemAbout(ctx, &t)
}

// Record implements Reader.
func (g *guarded) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	return g.recordFor(ctx, seq, visibility.Item{})
}

// requested returns the entry of a pending request. Its approvers can always read it, because they must see
// what they sign.
func (g *guarded) requested(ctx context.Context, r *gates.Request) (chain.Record, error) {
	return g.recordFor(ctx, r.Sequence, visibility.RequestItem(r))
}

// recordFor returns an entry if the caller may see it. If that is a request, of says who may decide it and who has.
func (g *guarded) recordFor(ctx context.Context, seq uint64, of visibility.Item) (chain.Record, error) {
	r, err := g.Node.Record(ctx, seq)
	if err != nil {
		return r, err
	}
	if v := g.visibility(ctx); !v.Covers(chain.Filter{}) {
		it, err := g.itemOf(ctx, &r)
		if err != nil {
			return chain.Record{}, err
		}
		it.Request = of.Request
		it.Deciders = of.Deciders
		if seen, err := g.sees(ctx, v, it); !seen {
			return chain.Record{}, cmp.Or(err, v.Refusal(&it, seq))
		}
	}
	if err := g.tell(ctx, r.Header); err != nil {
		return chain.Record{}, err
	}
	return r, nil
}

// tell reports to Access that the caller read an entry, even if the request has ended. The workspace that the entry is
// about may be in another entry. If ctx ends the wait for that one, tell fails, and the caller must not get the entry.
func (g *guarded) tell(ctx context.Context, header []byte) (ended error) {
	g.access.Shown(callerOf(ctx).Principal, header, func(h *chain.Header) string {
		if h.Workspace != catalog.SystemWorkspace {
			return h.Workspace
		}
		r, err := g.Node.Record(ctx, h.Sequence)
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
func (g *guarded) shows(ctx context.Context, it visibility.Item, seq uint64) (bool, error) {
	if !g.visibility(ctx).Sees(it) {
		return false, nil
	}
	if !g.logsReads() {
		return true, nil
	}
	r, err := g.Node.Record(ctx, seq)
	if err == nil {
		err = g.tell(ctx, r.Header)
	}
	return err == nil, err
}

// logsReads reports whether the policy has the reads of any workspace recorded.
func (g *guarded) logsReads() bool {
	policy := g.View().Gates().Policy()
	return policy != nil && len(policy.ReadLogging) > 0
}

// pending returns a pending request with its subject, and is otherwise like shows.
func (g *guarded) pending(ctx context.Context, state gates.State, seq uint64) (r gates.Request, shown bool, err error) {
	r, shown = state.Request(seq)
	if shown {
		shown, err = g.shows(ctx, visibility.RequestItem(&r), seq)
	}
	if !shown || !r.ErasableNames {
		return r, shown, err
	}
	record, err := g.Node.Record(ctx, seq) // the folded state has no erasable name
	if err != nil {
		return r, false, err
	}
	h, err := record.NamedHeader()
	r.Subject = h.Subject
	return r, err == nil, err
}

// Submit implements Writer. It checks the token again, since a stream can outlive it. The client can resend
// the refused events with another token.
func (g *guarded) Submit(ctx context.Context, caller Caller, events []chain.Event) (Pending, error) {
	if err := g.recheck(caller); err != nil {
		return nil, err
	}
	g.senders.count(caller.Principal, events, time.Now())
	if g.tracer != nil {
		return tracedSubmit(ctx, g.tracer, g.Node, caller, events)
	}
	return g.Node.Submit(ctx, caller, events)
}

// recheck returns an error if a caller's token is no longer valid.
func (g *guarded) recheck(caller Caller) (err error) {
	if caller.Token != "" {
		_, err = g.access.Identify(caller.Token)
	}
	return err
}

// Lookup implements Reader. A caller that may read only part of a workspace and source gets the same refusal for
// a hidden event as for an unused ID. So it can neither probe IDs, nor take a hidden event for a missing one.
func (g *guarded) Lookup(ctx context.Context, key chain.Key) (Lookup, error) {
	v := g.visibility(ctx)
	found, err := g.Node.Lookup(ctx, key)
	if v.Covers(chain.Filter{Workspace: key.Workspace, Source: key.Source}) || err != nil && api.CodeOf(err) != api.NotFound {
		return found, err
	}
	if err == nil {
		r, err := g.Node.Record(ctx, found.Sequence)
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

// Headers implements Reader. Readers of a public log aren't identified.
func (g *guarded) Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	all := g.Node.Headers(ctx, from, to)
	if _, known := ctx.Value(callerKey{}).(Caller); !known {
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

// Ended implements Acts. Those who could have decided a request see its end only if they did.
func (g *guarded) Ended(ctx context.Context, request uint64) (gates.Request, string, error) {
	r, how, err := g.Node.Ended(ctx, request)
	if err != nil {
		return r, how, err
	}
	it := visibility.RequestItem(&r)
	it.Request = nil
	if !g.visibility(ctx).Sees(it) {
		c, err := calls.HistoryOf(ctx, unguarded{g.Node}, chain.Key{Workspace: r.Workspace, Source: r.Source, ID: r.ID})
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
func (g *guarded) limited(ctx context.Context) bool {
	return g.visibility(ctx).Limited(g.View().Gates())
}

// unlimited returns an error if the caller is limited. what names the thing that it has asked for.
func (g *guarded) unlimited(ctx context.Context, what string) error {
	return g.visibility(ctx).Unlimited(g.View().Gates(), what)
}

// mayReadPolicy returns an error unless the caller may read the policy, and earlier ones.
func (g *guarded) mayReadPolicy(ctx context.Context) error {
	return g.visibility(ctx).MayReadPolicy(g.View().Gates())
}

// mayQuotePolicy reports whether the caller may see the conditions behind the verdict on an item.
func (g *guarded) mayQuotePolicy(ctx context.Context, of visibility.Item) bool {
	return g.visibility(ctx).MayQuotePolicy(g.View().Gates(), of)
}

// fix returns the caller's visibility, and a context whose reads use it even if the caller's rights change meanwhile.
func (g *guarded) fix(ctx context.Context) (context.Context, visibility.Visibility) {
	v := g.visibility(ctx)
	return context.WithValue(ctx, visibilityKey{}, v), v
}

// Await implements Reader.
func (g *guarded) Await(ctx context.Context, c Consistency) (uint64, error) {
	var code api.Code
	switch c.Level {
	case Stale:
		return g.Node.Await(ctx, c)
	case Session:
		code = api.BehindSession
	}
	return presence.Wait(ctx, g.presence, code, func(ctx context.Context) (uint64, error) { return g.Node.Await(ctx, c) })
}

// FinalCheckpoint implements Checkpoints.
func (g *guarded) FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (Checkpoint, error) {
	return presence.Wait(ctx, g.presence, api.NotFinal, func(ctx context.Context) (Checkpoint, error) {
		return g.Node.FinalCheckpoint(ctx, size, witnessed)
	})
}

// visibilityKey is the context key of a visibility that several reads share.
type visibilityKey struct{}

// visibility returns the visibility that ctx carries, or else the caller's current one.
func (g *guarded) visibility(ctx context.Context) visibility.Visibility {
	if v, ok := ctx.Value(visibilityKey{}).(visibility.Visibility); ok {
		return v
	}
	who := callerOf(ctx).Principal
	if g.access.Open() {
		return visibility.New(who, nil)
	}
	return visibility.New(who, g.access.Rights())
}
