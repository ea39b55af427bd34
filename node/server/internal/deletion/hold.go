package deletion

import (
	"cmp"
	"context"
	"math"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

const periodHint = "a hold's period means the time at which entries were committed, not the events' own time"

// AddHold implements exonodev1connect.RedactionServiceHandler.
func (s *Service) AddHold(ctx context.Context, req *exonodev1.AddHoldRequest) (*exonodev1.AddHoldResponse, error) {
	h := req.GetHold()
	if err := cmp.Or(query.Required("hold.id", h.GetId(), ""), query.RequiredReason(h.GetReason())); err != nil {
		return nil, err
	}
	hold, err := holdPayload(h)
	if err != nil {
		return nil, err
	}
	seq, err := s.Acts.AddHold(ctx, s.Reader.Caller(ctx), hold)
	resp := &exonodev1.AddHoldResponse{Sequence: seq}
	switch {
	case req.GetSkipCoverage():
	case err == nil:
		resp.Coverage = s.coverage(ctx, holdOf(hold))[0]
	case api.CodeOf(err) == api.Escalated:
		waits := *api.AsError(err)
		waits.Hint += "; until it is approved, the hold protects nothing; it would cover " + s.CoverageText(ctx, hold)
		err = &waits
	}
	return resp, err
}

// holdPayload checks the filters of a hold, and returns the payload of its entry.
func holdPayload(h *exonodev1.Hold) (hold catalog.ChainHold, _ error) {
	if h.GetListed() != 0 {
		return hold, &api.Error{Code: api.BadField, Field: "hold.listed", Message: "AddHold can't list entries", Hint: "pass the selection to PlaceHold"}
	}
	// A hold that no entry can match would protect nothing.
	entries, err := query.Filter(&exonodev1.Filter{Workspace: h.GetWorkspace(), Source: h.GetSource(), Kind: h.GetKind()})
	if err != nil {
		return hold, err
	}
	hold = catalog.ChainHold{HoldID: h.GetId(), Workspace: entries.Workspace, Source: entries.Source, Kind: entries.Kind, Reason: h.GetReason()}
	for _, bound := range []struct {
		field string
		at    *timestamppb.Timestamp
		to    *int64
	}{{"hold.from", h.GetFrom(), &hold.From}, {"hold.to", h.GetTo(), &hold.To}} {
		if bound.at == nil {
			continue
		}
		t := bound.at.AsTime()
		*bound.to = t.UnixNano()
		if t.Year() < 1970 || t.Year() > 2261 { // nanoseconds would overflow
			return hold, &api.Error{Code: api.BadField, Field: bound.field, Message: bound.field + " is not between 1970 and 2261", Hint: periodHint}
		}
	}
	if hold.To != 0 && hold.To <= hold.From {
		return hold, &api.Error{Code: api.BadField, Field: "hold.to", Message: "the hold ends before it starts", Hint: periodHint}
	}
	return hold, nil
}

func holdOf(h catalog.ChainHold) gates.Hold {
	list, _ := seqlist.Parse(h.Entries, math.MaxUint64) // a node has written it
	return gates.Hold{Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, From: h.From, To: h.To, Listed: list.Len()}
}

// CoverageText says what a hold that waits for approval would cover.
func (s *Service) CoverageText(ctx context.Context, hold catalog.ChainHold) string {
	c := s.coverage(ctx, holdOf(hold))[0]
	text := wording.HoldCount(c.Entries, c.Exact)
	if c.Limit != "" {
		text += " (" + c.Limit + ")"
	}
	if c.Warning != "" {
		text += "; warning: " + c.Warning
	}
	return text
}

// ReleaseHold implements exonodev1connect.RedactionServiceHandler.
func (s *Service) ReleaseHold(ctx context.Context, req *exonodev1.ReleaseHoldRequest) (*exonodev1.ReleaseHoldResponse, error) {
	if err := cmp.Or(query.Required("id", req.GetId(), ""), query.RequiredReason(req.GetReason())); err != nil {
		return nil, err
	}
	seq, err := s.Acts.ReleaseHold(ctx, s.Reader.Caller(ctx), req.GetId(), req.GetReason())
	return &exonodev1.ReleaseHoldResponse{Sequence: seq}, err
}

// ListHolds implements exonodev1connect.RedactionServiceHandler.
func (s *Service) ListHolds(ctx context.Context, req *exonodev1.ListHoldsRequest) (*exonodev1.ListHoldsResponse, error) {
	v := s.Reader.Visibility(ctx)
	resp := &exonodev1.ListHoldsResponse{Partial: !v.Docket()}
	var shown []gates.Hold
	listed := guarded.ListedHolds{State: s.Reader.View().Gates()}
	if !req.GetSkipCoverage() || req.GetEntriesOf() != "" {
		listed = s.Reader.ListedHolds(ctx)
	}
	state := listed.State
	for _, h := range state.LegalHolds() {
		if !v.Sees(visibility.HoldItem(&h)) {
			continue
		}
		p := &exonodev1.Hold{Id: h.ID, Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, Reason: h.Reason, Listed: uint64(h.Listed)}
		if h.ID == req.GetEntriesOf() {
			resp.Entries = state.ListedBy(h.ID)
		}
		if h.From != 0 {
			p.From = timestamppb.New(time.Unix(0, h.From))
		}
		if h.To != 0 {
			p.To = timestamppb.New(time.Unix(0, h.To))
		}
		resp.Holds = append(resp.Holds, p)
		shown = append(shown, h)
	}
	if !req.GetSkipCoverage() {
		resp.Coverage = s.coverage(ctx, shown...)
		for i, h := range shown {
			noteLater(resp.Coverage[i], &h, &listed)
		}
	}
	return resp, nil
}

// noteLater adds to a hold's coverage what is unknown or wrong about its later matches.
func noteLater(c *exonodev1.HoldCoverage, h *gates.Hold, listed *guarded.ListedHolds) {
	if h.Listed > 0 && !listed.Complete {
		c.Exact = false
		c.Limit = "the count of its later entries is incomplete"
	}
	if gap, found := listed.Gaps[h.ID]; found {
		c.Warning = "it " + string(gap) + "; repeat `exonode hold add` with its ID and filters"
	}
}
