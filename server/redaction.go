package server

import (
	"cmp"
	"context"
	"math"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/records/seqlist"
	"github.com/exonode/exonode/internal/wording"
	"github.com/exonode/exonode/server/internal/deadline"
	"github.com/exonode/exonode/server/internal/query"
	"github.com/exonode/exonode/server/internal/visibility"
)

// maxRedactions bounds one request, because its entries commit together.
const maxRedactions = 1000

// Redact implements exonodev1connect.RedactionServiceHandler.
func (s *deletionService) Redact(ctx context.Context, req *exonodev1.RedactRequest) (*exonodev1.RedactResponse, error) {
	switch n := len(req.GetSequences()); {
	case n == 0:
		return nil, &api.Error{Code: api.BadField, Field: "sequences", Message: "sequences is empty", Hint: "set the entries to redact"}
	case n > maxRedactions:
		return nil, &api.Error{Code: api.TooLarge, Field: "sequences", Message: "more than 1000 entries at once", Hint: "send several requests"}
	case req.GetReason() == "":
		return nil, query.RequiredReason("")
	}
	done, err := s.Acts.Redact(ctx, s.Reader.Caller(ctx), req.GetSequences(), req.GetReason())
	if err != nil {
		return nil, err
	}
	resp := new(exonodev1.RedactResponse)
	for _, d := range done {
		resp.Redactions = append(resp.Redactions, &exonodev1.Redaction{Target: d.Target, Sequence: d.Sequence, Kept: d.Kept, Stays: d.Stays})
	}
	return resp, nil
}

// GetPurge implements exonodev1connect.RedactionServiceHandler.
func (s *deletionService) GetPurge(ctx context.Context, req *exonodev1.GetPurgeRequest) (*exonodev1.GetPurgeResponse, error) {
	if err := s.Reader.Unlimited(ctx, "the state of the nodes' disks"); err != nil {
		return nil, err
	}
	members, err := s.Acts.Purged(ctx, req.GetSequence())
	if err != nil {
		return nil, err
	}
	resp := new(exonodev1.GetPurgeResponse)
	for _, m := range members {
		resp.Members = append(resp.Members, nodeapi.PurgeToProto(m))
	}
	if s.Copies != nil && req.GetFirstErased() != 0 && s.Reader.Visibility(ctx).Docket() {
		searching, cancel := context.WithTimeout(ctx, deadline.AnswerWithin(ctx, time.Minute))
		defer cancel()
		copies := s.Copies.FindCopies(searching, req.GetFirstErased(), req.GetSequence(), members)
		resp.Searched = true
		resp.OutOfReach = copies.OutOfReach
		for _, a := range copies.Archives {
			resp.Archives = append(resp.Archives, &exonodev1.ArchivePurge{Location: a.Location, Done: a.Done, Problem: a.Problem})
		}
	}
	return resp, nil
}

const periodHint = "a hold's period means the time at which entries were committed, not the events' own time"

// AddHold implements exonodev1connect.RedactionServiceHandler.
func (s *deletionService) AddHold(ctx context.Context, req *exonodev1.AddHoldRequest) (*exonodev1.AddHoldResponse, error) {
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
		waits.Hint += "; until it is approved, the hold protects nothing; it would cover " + s.coverageText(ctx, hold)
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

// coverageText says what a hold that waits for approval would cover.
func (s *deletionService) coverageText(ctx context.Context, hold catalog.ChainHold) string {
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
func (s *deletionService) ReleaseHold(ctx context.Context, req *exonodev1.ReleaseHoldRequest) (*exonodev1.ReleaseHoldResponse, error) {
	if err := cmp.Or(query.Required("id", req.GetId(), ""), query.RequiredReason(req.GetReason())); err != nil {
		return nil, err
	}
	seq, err := s.Acts.ReleaseHold(ctx, s.Reader.Caller(ctx), req.GetId(), req.GetReason())
	return &exonodev1.ReleaseHoldResponse{Sequence: seq}, err
}

// ListHolds implements exonodev1connect.RedactionServiceHandler.
func (s *deletionService) ListHolds(ctx context.Context, req *exonodev1.ListHoldsRequest) (*exonodev1.ListHoldsResponse, error) {
	v := s.Reader.Visibility(ctx)
	resp := &exonodev1.ListHoldsResponse{Partial: !v.Docket()}
	var shown []gates.Hold
	state := s.Reader.View().Gates()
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
	}
	return resp, nil
}
