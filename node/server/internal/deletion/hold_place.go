package deletion

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates/holds"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

const coversLater = "the hold also covers later entries that match"

// PlaceHold implements exonodev1connect.RedactionServiceHandler.
func (s *Service) PlaceHold(ctx context.Context, req *exonodev1.PlaceHoldRequest) (*exonodev1.PlaceHoldResponse, error) {
	if err := cmp.Or(query.Required("id", req.GetId(), ""), query.RequiredReason(req.GetReason())); err != nil && !req.GetPreview() {
		return nil, err
	}
	if holds.Standing(req.GetSelection()) {
		return s.placeStanding(ctx, req)
	}
	sought, _, err := parseSelection(req.GetSelection())
	if err != nil {
		return nil, err
	}
	if s.repeats(req.GetId(), &sought.Filter) {
		return nil, &api.Error{
			Code: api.BadField, Field: "id", Message: "the hold's id contains a text that you search for, and the chain keeps the id for ever",
			Hint: "name a case or a ticket instead",
		}
	}
	resp, err := s.placeListed(ctx, req)
	if err != nil {
		return nil, err
	}
	resp.NameWarning = erasurereport.NameWarning(req.GetSelection(), req.GetId(), req.GetReason())
	return resp, nil
}

// placeStanding places or previews a hold that records its filter.
func (s *Service) placeStanding(ctx context.Context, req *exonodev1.PlaceHoldRequest) (*exonodev1.PlaceHoldResponse, error) {
	q := query.FromSelection(req.GetSelection())
	f := q.Filter()
	if err := q.Done(); err != nil {
		return nil, err
	}
	h := &exonodev1.Hold{
		Id: req.GetId(), Reason: req.GetReason(),
		Workspace: f.GetWorkspace(), Source: f.GetSource(), Kind: f.GetKind(), From: f.GetTimeFrom(), To: f.GetTimeTo(),
	}
	if active, _ := s.Reader.View().Gates().LegalHold(h.Id); active.Listed > 0 {
		return nil, &api.Error{
			Code: api.Conflict, Field: "id", Message: fmt.Sprintf("hold %q lists its entries, but a hold with these filters records them instead", h.Id),
			Hint: "place it as a new hold",
		}
	}
	notes := []string{coversLater}
	if !req.GetPreview() {
		added, err := s.AddHold(ctx, &exonodev1.AddHoldRequest{Hold: h})
		return &exonodev1.PlaceHoldResponse{Sequence: added.GetSequence(), Coverage: added.GetCoverage(), Notes: notes}, err
	}
	hold, err := holdPayload(h)
	if err != nil {
		return nil, err
	}
	if _, err := s.Reader.AwaitConsistency(ctx, nil); err != nil {
		return nil, err
	}
	return &exonodev1.PlaceHoldResponse{Coverage: s.coverage(ctx, holdOf(hold))[0], Notes: notes}, nil
}

// placeListed places, extends or previews a hold that lists its entries.
func (s *Service) placeListed(ctx context.Context, req *exonodev1.PlaceHoldRequest) (*exonodev1.PlaceHoldResponse, error) {
	l, err := s.holdSelected(ctx, req)
	switch {
	case api.CodeOf(err) == api.Escalated && l.Added > 0:
		waits := *api.AsError(err)
		waits.Hint += "; until it is approved, it protects nothing; it would cover " + plural.Long(l.Added, "entry")
		if !l.ends {
			waits.Hint += ", and later ones that match"
		}
		return nil, l.withDoubts(&waits)
	case err != nil:
		return nil, err
	case req.GetPreview():
		l.Sequence = 0
	case l.Listed == 0:
		return nil, l.withDoubts(&api.Error{
			Code: api.NotFound, Field: "selection", Message: "no hold was placed: " + l.whyEmpty(),
			Hint: "check the filters; until the first matching entry arrives, you can hold its workspace, source or kind",
		})
	}
	return l.response(), nil
}

// heldSelection is a search, with what a hold has listed of it.
type heldSelection struct {
	nodeapi.HeldEntries
	targets nodeapi.Targets
	// ends is set if no later entry can match.
	ends bool
}

// holdSelected finds the entries that may match a hold's selection, and passes them to the hold.
func (s *Service) holdSelected(ctx context.Context, req *exonodev1.PlaceHoldRequest) (l heldSelection, _ error) {
	caller := s.Reader.Caller(ctx)
	began := s.Reader.Now().UnixNano()
	sought, within, err := parseSelection(req.GetSelection())
	if err != nil {
		return l, err
	}
	var found *targetSet
	l.targets, found, err = s.find(ctx, sought, within, req.GetReason())
	if e := api.AsError(err); e != nil && e.Field == "selection" { // these errors speak of an erasure
		switch e.Code {
		case api.TooLarge:
			err = nodeapi.NoRoomToList(s.Reader.View().Gates().RoomToList(caller.Principal))
		case api.Unauthorized:
			err = &api.Error{Code: e.Code, Field: e.Field, Message: "you may not read every entry that the filters could match, so the hold could miss some", Hint: e.Hint}
		}
	}
	if err != nil {
		return l, err
	}
	timeTo := sought.Filter.TimeTo
	l.ends = within.To != 0 && within.To <= l.targets.Size || timeTo != 0 && timeTo <= began
	hold := nodeapi.ListedHold{
		ID: req.GetId(), Reason: req.GetReason(), Preview: req.GetPreview(),
		Sequences: seqlist.Union(found.matches, found.undecided), // when in doubt, keep it
	}
	if !l.ends {
		hold.Selection = req.GetSelection()
		hold.Searched = l.targets.Size
		hold.Anchors = anchors(found, l.targets.Others)
	}
	l.HeldEntries, err = s.Lister.HoldEntries(ctx, caller, hold)
	return l, err
}

// anchors orders a search's entries for nodeapi.ListedHold. The newest are the last to expire while a hold waits for approval.
func anchors(found *targetSet, others map[uint64]string) []uint64 {
	var own, rest []uint64
	for _, seq := range slices.Backward(found.matches) {
		if _, other := others[seq]; other {
			rest = append(rest, seq)
		} else {
			own = append(own, seq)
		}
	}
	return slices.Concat(own, rest, found.undecided)
}

// whyEmpty says why there is no entry to list.
func (l *heldSelection) whyEmpty() string {
	switch {
	case l.Gone > 0:
		return "the payloads of all matching entries are already gone"
	case len(l.targets.Sequences) > 0:
		return "only the cluster's own entries match, which are permanent"
	}
	return "no entry matches"
}

func (l *heldSelection) undecidedText() string {
	return "the hold includes " + plural.Long(l.targets.Undecided, "entry") + " that the filters couldn't decide"
}

// withDoubts adds to an error's hint why the search may have missed entries.
func (l *heldSelection) withDoubts(e *api.Error) error {
	if l.targets.Undecided > 0 {
		e.Hint += "; " + l.undecidedText()
	}
	for _, hint := range l.targets.Hints {
		e.Hint += "; " + hint
	}
	return e
}

func (l *heldSelection) response() *exonodev1.PlaceHoldResponse {
	resp := &exonodev1.PlaceHoldResponse{
		Sequence:   l.Sequence,
		Listed:     true,
		Coverage:   &exonodev1.HoldCoverage{Entries: uint64(l.Listed), Exact: true},
		Added:      uint64(l.Added),
		Gone:       uint64(l.Gone + l.Overtaken),
		Undecided:  uint64(l.targets.Undecided),
		Hints:      l.targets.Hints,
		NearMisses: l.targets.NearMisses,
		Notes:      []string{coversLater},
	}
	if l.ends {
		resp.Notes = []string{"the selection has an end, so the hold covers no later entries"}
	}
	if l.Replaces {
		resp.Notes = append(resp.Notes, "these filters replace those whose record was gone: if the hold had others, give those again too")
	}
	if l.Gone > 0 {
		resp.Notes = append(resp.Notes, "the hold leaves out "+plural.Long(l.Gone, "entry")+" whose payload is already gone")
	}
	if l.targets.Undecided > 0 {
		resp.Notes = append(resp.Notes, l.undecidedText())
	}
	if l.Overtaken > 0 {
		resp.Notes = append(resp.Notes, "the hold came too late for "+plural.Long(l.Overtaken, "entry")+" in its list: an erasure or a sweep was first")
	}
	if l.Listed == 0 {
		resp.Coverage.Warning = l.whyEmpty()
	}
	return resp
}
