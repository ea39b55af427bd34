package deletion

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/staleness"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// PreviewChange says what a change would delete.
func (s *Service) PreviewChange(ctx context.Context, req api.DeletionRequest) (api.Deletion, error) {
	given := []bool{req.Policy != "", req.Release != "", len(req.Loss) > 0, req.Resume, req.Request != 0}
	if first := slices.Index(given, true); first < 0 || slices.Contains(given[first+1:], true) {
		return api.Deletion{}, &api.Error{Code: api.BadField, Message: "name exactly one change", Hint: "set one of policy, release, loss, resume and request"}
	}
	return staleness.Wait(ctx, s.Monitor, "", func(ctx context.Context) (api.Deletion, error) {
		return s.previewDeletion(ctx, req)
	})
}

// previewDeletion returns the same counts to every caller who may have them.
func (s *Service) previewDeletion(ctx context.Context, change api.DeletionRequest) (d api.Deletion, err error) {
	c, err := s.Reader.Forecast(ctx, nil, s.Forecasting)
	if err != nil {
		return d, err
	}
	v := s.Reader.Visibility(ctx)
	decides := false
	if change.Request != 0 {
		var request *gates.Request
		if change, request, err = s.Reader.RequestedChange(ctx, change.Request); err != nil {
			return d, err
		}
		decides = v.Decides(request) || slices.Contains(visibility.RequestItem(request).Deciders, v.Principal())
	}
	allowed := decides || v.MayPreview(change)
	switch {
	case change.Policy != "":
		d, err = s.previewAmendment(ctx, c, []byte(change.Policy), allowed)
	case !allowed:
		err = mayNotPreview()
	case change.Release != "":
		d, err = s.previewRelease(ctx, c, change.Release)
	case change.Resume:
		d, err = previewResumption(ctx, c)
	default:
		d, err = previewLoss(ctx, c, change.Loss)
	}
	if err == nil && !decides { // approvers must see what they sign
		kinds := api.Erasure{Kinds: d.Kinds}
		v.HideKinds(&kinds)
		d.Kinds = kinds.Kinds
		d.Offers = v.ReadableOffers(d.Offers)
	}
	return d, err
}

func mayNotPreview() error {
	return &api.Error{
		Code:    api.Unauthorized,
		Message: "only those who may propose or decide this change, or read all entries, may see what it would delete",
		Hint:    "`exonode principal show` lists your roles",
	}
}

// previewAmendment previews a policy. Any reader of the policy may learn that no period changes, even if it isn't allowed counts.
func (s *Service) previewAmendment(ctx context.Context, c *guarded.Forecast, text []byte, allowed bool) (api.Deletion, error) {
	if err := s.Reader.MayReadPolicy(ctx); err != nil && !allowed {
		return api.Deletion{}, err
	}
	next, document, err := s.ParsePolicy(ctx, text)
	if err != nil {
		return api.Deletion{}, err
	}
	if !allowed && !slices.Equal(next.Retain, c.State().Policy().Retain) {
		return api.Deletion{}, mayNotPreview()
	}
	return c.Amendment(ctx, &next, document)
}

func previewResumption(ctx context.Context, c *guarded.Forecast) (api.Deletion, error) {
	if _, paused := c.State().Jump(); !paused {
		return api.Deletion{}, notPaused()
	}
	return c.Resumption(ctx)
}

func previewLoss(ctx context.Context, c *guarded.Forecast, ranges chain.Losses) (api.Deletion, error) {
	if _, err := chain.ParseLosses(fmt.Appendf(nil, `{"ranges":%s}`, ranges.Encode()), c.Size()); err != nil {
		return api.Deletion{}, &api.Error{Code: api.BadField, Field: "loss", Message: err.Error()}
	}
	return c.Loss(ctx, ranges)
}

// previewRelease also offers the rest of the erasures that the hold has blocked.
func (s *Service) previewRelease(ctx context.Context, c *guarded.Forecast, id string) (api.Deletion, error) {
	if _, active := c.State().LegalHold(id); !active {
		return api.Deletion{}, &api.Error{Code: api.NotFound, Field: "release", Message: fmt.Sprintf("there is no active hold %.80q", id), Hint: "run `exonode hold list`"}
	}
	d, err := c.Release(ctx, id)
	if err != nil {
		return d, err
	}
	blocked, heldTwice, err := c.BlockedErasures(ctx, id)
	if err != nil {
		d.Notes = append(d.Notes, "It is unknown whether this hold has blocked an erasure: "+api.AsError(err).Message+".")
		return d, ctx.Err()
	}
	for _, b := range blocked {
		d.Offers = append(d.Offers, api.ErasureOffer{
			Text: fmt.Sprintf("This hold blocked erasure %d, which left %s. The release doesn't complete it: ask for the rest once the hold is released.",
				b.Sequence, plural.Long(b.Entries, "entry")),
			Erasure: api.ErasureRequest{RestOf: b.Sequence, Reason: fmt.Sprintf("the rest of erasure %d", b.Sequence)},
		})
	}
	if heldTwice {
		d.Notes = append(d.Notes, "Another hold also covers entries that an erasure has left, so those can't be erased yet.")
	}
	return d, nil
}
