package selectors

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
)

// Chain is a node's copy of the chain. It returns an error for a payload that exists but can't be read now.
type Chain interface {
	View() *fsm.View
	Record(ctx context.Context, seq uint64) (chain.Record, error)
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
}

// Config has what a Keeper needs.
type Config struct {
	Chain   Chain
	Compile func(selection map[string]string) (nodeapi.Matcher, error)
	// Copies drops the permanent entries from a list, and adds all other copies of the remaining payloads.
	Copies func(ctx context.Context, seqs []uint64) ([]uint64, error)
}

// Keeper knows the selectors of the active holds. It reads them when it is first asked, and keeps them only in memory. It is
// safe for concurrent use.
type Keeper struct {
	cfg Config

	turn turn // guards the fields below
	// holds has the active holds that list entries, by ID. The map and its values are replaced, and never changed.
	holds map[string]hold
	// size and revision are those of the view that holds describes.
	size, revision uint64
}

// hold has the selectors of one hold.
type hold struct {
	selectors []*selector
	// ends is set if the hold was placed for a selection that no later entry can match.
	ends bool
}

// turn is a lock for which a caller can stop waiting.
type turn chan struct{}

func (t turn) take(ctx context.Context) (release func(), _ error) {
	select {
	case t <- struct{}{}:
		return func() { <-t }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// New returns a Keeper that has read nothing yet.
func New(cfg Config) *Keeper { return &Keeper{cfg: cfg, turn: make(turn, 1)} }

var holdEntries = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainHold}

// current returns the active holds that list entries.
func (k *Keeper) current(ctx context.Context) (map[string]hold, error) {
	release, err := k.turn.take(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	view := k.cfg.Chain.View()
	state := view.Gates()
	if state.Revision() == k.revision { // each hold and release raises it
		return k.holds, nil
	}
	holds := make(map[string]hold)
	size := view.Head().Size
	from := size
	for _, h := range state.LegalHolds() {
		if h.Listed > 0 {
			holds[h.ID] = k.holds[h.ID]
			from = min(from, state.ListedBy(h.ID)[0]) // a hold comes after its entries
		}
	}
	for record, err := range k.scan(ctx, holdEntries, max(from, k.size), size) {
		if err == nil {
			err = k.add(ctx, holds, &record)
		}
		if err != nil {
			return nil, fmt.Errorf("read the legal holds: %w", err)
		}
	}
	if err := ctx.Err(); err != nil { // the scan may have been cut short
		return nil, err
	}
	k.holds = holds
	k.size = size
	k.revision = state.Revision()
	return holds, nil
}

// scan yields the matching entries of [from, to). It leaves out those whose headers are lost, at which a scan would fail for ever.
func (k *Keeper) scan(ctx context.Context, f chain.Filter, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		gaps := slices.DeleteFunc(slices.Clone(k.cfg.Chain.View().Losses()), func(l chain.Loss) bool { return !l.Headers })
		slices.SortFunc(gaps, func(a, b chain.Loss) int { return cmp.Compare(a.First, b.First) })
		for _, gap := range append(gaps, chain.Loss{First: to, Last: to}) {
			if end := min(gap.First, to); from < end {
				for record, err := range k.cfg.Chain.Scan(ctx, f, from, end, false) {
					if !yield(record, err) {
						return
					}
				}
			}
			from = max(from, gap.Last+1)
		}
	}
}

// add adds the selector of a chain.hold entry, if its hold is among some.
func (k *Keeper) add(ctx context.Context, holds map[string]hold, record *chain.Record) error {
	e, err := record.Decode()
	if err != nil || e.Envelope == nil {
		return err
	}
	var p Payload
	if err := json.Unmarshal(e.Envelope.Payload, &p); err != nil {
		return fmt.Errorf("entry %d: %w", record.Sequence, err)
	}
	h, active := holds[p.HoldID]
	if !active {
		return nil
	}
	h.ends = h.ends || p.Ends
	if p.Selector != nil {
		s, err := k.open(ctx, p.Selector)
		if err != nil {
			return err
		}
		s.entry = record.Sequence
		replaced := func(old *selector) bool { return old.unreadable() && slices.Contains(p.Selector.Replaces, old.entry) }
		h.selectors = append(slices.DeleteFunc(slices.Clone(h.selectors), replaced), s)
	}
	holds[p.HoldID] = h
	return nil
}

// open prepares a selector. If its key is gone, it matches everything in its workspace.
func (k *Keeper) open(ctx context.Context, sealed *Sealed) (*selector, error) {
	var anchors []*chain.Entry
	for _, seq := range sealed.Anchors {
		e, err := k.entry(ctx, seq)
		if api.ReasonOf(err) == api.EntryLost {
			continue
		}
		if err != nil {
			return nil, err
		}
		anchors = append(anchors, e)
	}
	s := &selector{from: sealed.From, next: sealed.From, workspace: sealed.Workspace, turn: make(turn, 1)}
	var err error
	if s.selection, err = sealed.open(anchors); err == nil {
		s.matcher, err = k.cfg.Compile(s.selection)
	}
	if err == nil {
		return s, nil
	}
	s.selection = nil
	everything := map[string]string{}
	if s.workspace != "" {
		everything["workspace"] = s.workspace
	}
	s.matcher, err = k.cfg.Compile(everything)
	return s, err
}

func (k *Keeper) entry(ctx context.Context, seq uint64) (*chain.Entry, error) {
	record, err := k.cfg.Chain.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	e, err := record.Decode()
	return &e, err
}

// Has reports whether a hold already covers the later matches of a selection.
func (k *Keeper) Has(ctx context.Context, id string, selection map[string]string) (bool, error) {
	holds, err := k.current(ctx)
	same := func(s *selector) bool { return maps.Equal(s.selection, selection) }
	return slices.ContainsFunc(holds[id].selectors, same), err
}

// Unreadable returns the entries of a hold whose selectors can't be read.
func (k *Keeper) Unreadable(ctx context.Context, id string) (entries []uint64, _ error) {
	holds, err := k.current(ctx)
	for _, s := range holds[id].selectors {
		if s.unreadable() {
			entries = append(entries, s.entry)
		}
	}
	return entries, err
}

// Holding returns the sorted IDs of the holds that cover an entry as a later match. It reads the payload if e lacks it.
func (k *Keeper) Holding(ctx context.Context, e *chain.Entry) (ids []string, _ error) {
	holds, err := k.current(ctx)
	if err != nil {
		return nil, err
	}
	complete := !e.Lacks()
	for id, h := range holds {
		for _, s := range h.selectors {
			if !s.mayMatch(&e.Header) {
				continue
			}
			if !complete {
				if e, err = k.entry(ctx, e.Header.Sequence); err != nil {
					return nil, err
				}
				complete = true
			}
			matches, err := s.matcher.MayMatch(ctx, &e.Record)
			if err != nil {
				return nil, err
			}
			if matches {
				ids = append(ids, id)
				break
			}
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// Gaps says why some holds don't cover exactly their later matches, by their IDs.
func (k *Keeper) Gaps(ctx context.Context) (map[string]nodeapi.HoldGap, error) {
	holds, err := k.current(ctx)
	gaps := make(map[string]nodeapi.HoldGap)
	for id, h := range holds {
		switch {
		case slices.ContainsFunc(h.selectors, (*selector).unreadable):
			gaps[id] = nodeapi.SelectorGone
		case len(h.selectors) == 0 && !h.ends:
			gaps[id] = nodeapi.NoSelector
		}
	}
	return gaps, err
}
