package guarded

import (
	"context"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/server/internal/unguarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// ItemOf returns the item of an entry.
func (g *Reader) ItemOf(ctx context.Context, r *chain.Record) (visibility.Item, error) {
	t, err := TopicOf(r)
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

// TopicOf returns the topic of a record, as the index would have it.
func TopicOf(r *chain.Record) (seek.Topic, error) {
	h, err := chain.DecodeHeader(r.Header)
	if err != nil {
		return seek.Topic{}, err
	}
	return seek.TopicOf(&h, func() ([]byte, error) { return r.Envelope, nil }) // acts are never redacted
}

// itemAbout is like ItemOf, but leaves out the ID in Item.Ended.
func (g *Reader) itemAbout(ctx context.Context, t *seek.Topic) (visibility.Item, error) {
	it := visibility.Item{Entry: t.Entry, Event: t.Event, Operation: t.Operation}
	row := gates.ActOf(t.Entry.Workspace, t.Entry.Kind)
	switch {
	case t.Held != visibility.None:
		it.About = visibility.ScopeOf(&chain.Filter{Workspace: t.Held.Workspace, Kind: t.Held.Kind})
	case row.Kind == catalog.KindGovernanceEscalate && g.hasEnded(t.Sequence):
		it.Ended = chain.Key{Workspace: t.Event.Workspace, Source: t.Event.Source}
	case !t.Refers:
	case row.Kind == catalog.KindGovernanceApprove:
		request, err := g.RequestAt(ctx, t.Target)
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
func (g *Reader) endingItem(ctx context.Context, own visibility.Item, target uint64) (visibility.Item, error) {
	topic, err := g.node.Topic(ctx, target)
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

// SeesRecord reports whether the caller may see an entry.
func (g *Reader) SeesRecord(ctx context.Context, v visibility.Visibility, r *chain.Record) (bool, error) {
	it, err := g.ItemOf(ctx, r)
	if err != nil {
		return false, err
	}
	return g.sees(ctx, v, it)
}

// hasEnded reports whether a request has ended. The store has a new request just before the folded state.
func (g *Reader) hasEnded(request uint64) bool {
	view := g.View()
	_, pending := view.Gates().Request(request)
	return !pending && request < view.Head().Size
}

// sees is like Visibility.Sees, for the item of an entry. Only the chain says who decided a request that has ended.
func (g *Reader) sees(ctx context.Context, v visibility.Visibility, it visibility.Item) (bool, error) {
	if seen := v.Sees(it); seen || !v.NeedsDeciders(&it) {
		return seen, nil
	}
	c, err := calls.HistoryOf(ctx, unguarded.Entries{Node: g.node}, it.Ended)
	it.Deciders = c.Deciders()
	return err == nil && v.Sees(it), err
}

// RequestAt returns the item of an entry if that is a request, and otherwise an empty one.
func (g *Reader) RequestAt(ctx context.Context, seq uint64) (visibility.Item, error) {
	return g.itemAt(ctx, seq, catalog.KindGovernanceEscalate)
}

// itemAt is like itemAbout for an entry that has one of some kinds, and otherwise returns an empty item.
func (g *Reader) itemAt(ctx context.Context, seq uint64, kinds ...string) (visibility.Item, error) {
	t, err := g.node.Topic(ctx, seq)
	if err != nil || !slices.Contains(kinds, t.Entry.Kind) {
		return visibility.Item{}, err
	}
	return g.itemAbout(ctx, &t)
}
