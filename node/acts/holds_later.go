package acts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/erasure/selectors"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file applies the selectors of holds. The fold can't read payloads, so only nodes enforce a hold on a later match.

// LaterHeld implements nodeapi.LaterHolds.
func (a *Acts) LaterHeld(ctx context.Context, state gates.State, size uint64) (nodeapi.LaterHeld, error) {
	return a.selectors.Later(ctx, state, size)
}

// HoldingLater implements nodeapi.LaterHolds.
func (a *Acts) HoldingLater(ctx context.Context, e *chain.Entry) ([]string, error) {
	return a.selectors.Holding(ctx, e)
}

// HoldGaps implements nodeapi.LaterHolds.
func (a *Acts) HoldGaps(ctx context.Context) (map[string]nodeapi.HoldGap, error) {
	return a.selectors.Gaps(ctx)
}

// obstacleOf returns why the copies of a payload can't be redacted now, or nil.
func (a *Acts) obstacleOf(ctx context.Context, view *fsm.View, copies []payloadCopy) (obstacle, _ error) {
	for _, c := range copies {
		if obstacle := view.Erasable(c.entry); obstacle != nil {
			return obstacle, nil
		}
	}
	for _, c := range copies {
		ids, err := a.selectors.Holding(ctx, c.entry)
		if err != nil {
			return nil, err
		}
		if len(ids) > 0 {
			held := fmt.Errorf("%w: hold %q", fsm.ErrHeld, ids[0])
			return fmt.Errorf("target_seq %d: %w", c.entry.Header.Sequence, held), nil
		}
	}
	return nil, nil
}

// CheckUnheld returns an error if a hold covers an entry as a later match, or if that can't be ruled out.
func (a *Acts) CheckUnheld(ctx context.Context, record *chain.Record) error {
	e, err := record.Decode()
	if err != nil {
		return err
	}
	view := a.chain.View()
	if view.Erasable(&e) != nil {
		return nil // the state machine refuses it, and says why
	}
	obstacle, err := a.obstacleOf(ctx, view, []payloadCopy{{entry: &e}})
	if err != nil {
		return err
	}
	return refusal(obstacle)
}

// erasableCopies implements selectors.Config.Copies.
func (a *Acts) erasableCopies(ctx context.Context, seqs []uint64) (all []uint64, _ error) {
	view := a.chain.View()
	err := a.eachPayload(ctx, view, seqs, func(copies []payloadCopy) error {
		for _, c := range copies {
			if !errors.Is(view.Erasable(c.entry), fsm.ErrNotRedactable) {
				all = append(all, c.entry.Header.Sequence)
			}
		}
		return nil
	})
	return all, err
}

// sealSelector returns the selector that a hold needs for a selection, or nil if it needs no further one. listed reports
// whether the hold will list an entry.
func (a *Acts) sealSelector(ctx context.Context, h nodeapi.ListedHold, listed func(uint64) bool) (*selectors.Sealed, error) {
	if h.Selection == nil {
		return nil, nil
	}
	if has, err := a.selectors.Has(ctx, h.ID, h.Selection); has || err != nil {
		return nil, err
	}
	anchors, err := a.anchorsFor(ctx, h, listed)
	if err != nil {
		return nil, err
	}
	sealed, err := selectors.Seal(h.Selection, h.Searched, anchors)
	if err != nil {
		return nil, err
	}
	sealed.Replaces, err = a.selectors.Unreadable(ctx, h.ID)
	return sealed, err
}

// usualAnchors is the number of anchors that a selector gets, if it has that many matches.
const usualAnchors = 3

// anchorsFor returns the entries for a selector's key. Each of the selection's persons gets one if possible, so that erasing
// any of them erases the selector.
func (a *Acts) anchorsFor(ctx context.Context, h nodeapi.ListedHold, listed func(uint64) bool) (anchors []*chain.Entry, _ error) {
	var unanchored []nodeapi.Matcher
	for person := range strings.Lines(h.Selection["person"]) {
		m, err := a.cfg.Matcher(map[string]string{"person": strings.TrimSpace(person)})
		if err != nil {
			return nil, err
		}
		unanchored = append(unanchored, m)
	}
	for _, seq := range h.Anchors {
		if len(anchors) >= usualAnchors && len(unanchored) == 0 {
			break
		}
		if !listed(seq) {
			continue
		}
		e, err := a.entry(ctx, seq)
		if err != nil {
			return nil, err
		}
		if selectors.ErasablePart(&e) == nil {
			continue
		}
		before := len(unanchored)
		unanchored = slices.DeleteFunc(unanchored, func(m nodeapi.Matcher) bool {
			matches, err := m.MayMatch(ctx, &e.Record)
			return matches && err == nil
		})
		if len(anchors) < usualAnchors || len(unanchored) < before {
			anchors = append(anchors, &e)
		}
	}
	if len(anchors) == 0 {
		return nil, errNoAnchor
	}
	return anchors, nil
}

var errNoAnchor = &api.Error{
	Code: api.NotFound, Field: "selection", Message: "nothing was added to the hold: no matching entry has a payload", Hint: "check the filters",
}
