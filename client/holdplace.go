package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// HoldRequest asks for a legal hold on a selection.
type HoldRequest struct {
	// ID identifies the hold permanently. PlaceHold generates one if it is "". If an active hold with this ID lists
	// entries, it gets those of the selection too.
	ID     string
	Reason string
	// Selection is a result of api.Selection. If it is empty, the hold covers every entry.
	Selection map[string]string
	// AllWorkspaces confirms a hold without a workspace. Only a client with a Config.Workspace needs that.
	AllWorkspaces bool
}

// PlacedHold says what a hold on a selection covers.
type PlacedHold struct {
	ID string `json:"id"`
	// Sequence is that of the chain.hold entry, or 0 for a preview.
	Sequence uint64       `json:"sequence"`
	Covers   HoldCoverage `json:"covers"`
	// Listed is set if the hold lists the entries that match now. Added of them are new.
	Listed bool   `json:"listed,omitempty"`
	Added  uint64 `json:"added,omitempty"`
	// Gone counts the matching entries whose payloads were gone before the list could keep them.
	Gone uint64 `json:"gone,omitempty"`
	// Undecided counts the entries that the filters couldn't decide. The list has them too.
	Undecided uint64 `json:"undecided,omitempty"`
	// Hints point out filters that were probably not meant. Notes say what the hold keeps. Both are for people.
	Hints []string `json:"hints,omitempty"`
	Notes []string `json:"notes,omitempty"`
	// NearMisses and NameWarning are as in api.Erasure.
	NearMisses  []string `json:"near_misses,omitempty"`
	NameWarning string   `json:"name_warning,omitempty"`
}

// PlaceHold places a legal hold on any selection. It covers later matches too, unless the selection has an end. With other
// filters than those of a Hold, it lists the entries that match now, with their copies in requests and calls. That needs at
// least one match, and the right to read every entry that could match.
//
// It reads every entry concerned. Give the context a deadline that allows for that.
func (c *Client) PlaceHold(ctx context.Context, r HoldRequest) (PlacedHold, error) {
	r.ID = cmp.Or(r.ID, newHoldID())
	return c.placeHold(ctx, r, false)
}

// PreviewHold says what PlaceHold would cover, and changes nothing.
func (c *Client) PreviewHold(ctx context.Context, r HoldRequest) (PlacedHold, error) {
	return c.placeHold(ctx, r, true)
}

func (c *Client) placeHold(ctx context.Context, r HoldRequest, preview bool) (PlacedHold, error) {
	_, named := r.Selection["workspace"]
	if err := c.narrowing.checkHold(named, r.AllWorkspaces); err != nil {
		return PlacedHold{ID: r.ID}, err
	}
	req := &exonodev1.PlaceHoldRequest{Id: r.ID, Reason: r.Reason, Selection: r.Selection, Preview: preview}
	res, err := invoke(ctx, c.Reader, lengthy, (*services).PlaceHold, req)
	if err != nil {
		return PlacedHold{ID: r.ID}, err
	}
	return PlacedHold{
		ID:          r.ID,
		Sequence:    res.GetSequence(),
		Covers:      coverageOf(res.GetCoverage()),
		Listed:      res.GetListed(),
		Added:       res.GetAdded(),
		Gone:        res.GetGone(),
		Undecided:   res.GetUndecided(),
		Hints:       res.GetHints(),
		Notes:       res.GetNotes(),
		NearMisses:  res.GetNearMisses(),
		NameWarning: res.GetNameWarning(),
	}, nil
}

// HeldEntries returns an active hold, and the entries that it lists, in ascending order. A hold with filters lists none.
func (r Reader) HeldEntries(ctx context.Context, id string) (Hold, []uint64, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListHolds, &exonodev1.ListHoldsRequest{SkipCoverage: true, EntriesOf: id})
	if err != nil {
		return Hold{}, nil, err
	}
	for _, h := range res.GetHolds() {
		if h.GetId() == id {
			return holdOf(h), res.GetEntries(), nil
		}
	}
	return Hold{}, nil, &api.Error{
		Code: api.NotFound, Field: "id", Message: fmt.Sprintf("there is no active hold %q that you may see", id),
		Hint: "run `exonode hold list` to see the active holds",
	}
}
