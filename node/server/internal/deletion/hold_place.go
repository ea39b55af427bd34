package deletion

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates/holds"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
)

// PlaceHold implements exonodev1connect.RedactionServiceHandler.
func (s *Service) PlaceHold(ctx context.Context, req *exonodev1.PlaceHoldRequest) (*exonodev1.PlaceHoldResponse, error) {
	if err := cmp.Or(query.Required("id", req.GetId(), ""), query.RequiredReason(req.GetReason())); err != nil && !req.GetPreview() {
		return nil, err
	}
	q := query.FromSelection(req.GetSelection())
	filter := q.Filter()
	from, to := q.Sequences()
	if err := q.Done(); err != nil {
		return nil, err
	}
	if holds.Standing(req.GetSelection()) {
		return s.placeStanding(ctx, req, filter)
	}
	sought, err := search.New(filter)
	if err != nil {
		return nil, err
	}
	if s.repeats(req.GetId(), &sought.Filter) {
		return nil, &api.Error{
			Code: api.BadField, Field: "id", Message: "the hold's id contains a text that you search for, and the chain keeps the id for ever",
			Hint: "name a case or a ticket instead",
		}
	}
	resp, err := s.placeListed(ctx, req, search.Range{From: from, To: to})
	if err != nil {
		return nil, err
	}
	resp.NameWarning = erasurereport.NameWarning(req.GetSelection(), req.GetId(), req.GetReason())
	return resp, nil
}

// placeStanding places or previews a hold that records its filter.
func (s *Service) placeStanding(ctx context.Context, req *exonodev1.PlaceHoldRequest, f *exonodev1.Filter) (*exonodev1.PlaceHoldResponse, error) {
	h := &exonodev1.Hold{
		Id: req.GetId(), Reason: req.GetReason(),
		Workspace: f.GetWorkspace(), Source: f.GetSource(), Kind: f.GetKind(), From: f.GetTimeFrom(), To: f.GetTimeTo(),
	}
	if active, _ := s.Reader.View().Gates().LegalHold(h.Id); active.Listed > 0 {
		return nil, &api.Error{
			Code: api.Conflict, Field: "id", Message: fmt.Sprintf("hold %q lists its entries, but a hold with these filters covers later entries too", h.Id),
			Hint: "place it as a new hold",
		}
	}
	notes := []string{"the hold also covers later entries that match"}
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

// placeListed places, extends or previews a hold that lists its entries. within has the selection's from and to.
func (s *Service) placeListed(ctx context.Context, req *exonodev1.PlaceHoldRequest, within search.Range) (*exonodev1.PlaceHoldResponse, error) {
	l, err := s.holdSelected(ctx, req, req.GetSelection())
	switch {
	case api.CodeOf(err) == api.Escalated && l.Added > 0:
		waits := *api.AsError(err)
		waits.Hint += "; until it is approved, it protects nothing; it would cover " + plural.Long(l.Added, "entry") + ", and no later ones"
		return nil, l.withDoubts(&waits)
	case err != nil:
		return nil, err
	case req.GetPreview():
		l.Sequence = 0
		return l.response(), nil
	case l.Listed == 0:
		return nil, l.withDoubts(&api.Error{Code: api.NotFound, Field: "selection", Message: "no hold was placed: " + l.whyEmpty(), Hint: "check the filters"})
	}

	// A search takes time. The hold must also cover what was committed between its start and the hold's entry.
	from := max(within.From, l.targets.Size)
	to := min(cmp.Or(within.To, l.Sequence), l.Sequence)
	if from >= to {
		return l.response(), nil
	}
	meanwhile := maps.Clone(req.GetSelection())
	meanwhile["from"] = fmt.Sprint(from)
	meanwhile["to"] = fmt.Sprint(to)
	late, err := s.holdSelected(ctx, req, meanwhile)
	if err != nil {
		resp := l.response()
		resp.Coverage.Warning = fmt.Sprintf("it may lack entries from %d on, which arrived during the search: %s", from, api.AsError(err).Message)
		return resp, nil
	}
	l.add(&late)
	return l.response(), nil
}

// heldSelection is a search, with what a hold has listed of it.
type heldSelection struct {
	nodeapi.HeldEntries
	targets nodeapi.Targets
}

// holdSelected finds the entries of a selection as an erasure would, and passes them to the request's hold.
func (s *Service) holdSelected(ctx context.Context, req *exonodev1.PlaceHoldRequest, selection map[string]string) (l heldSelection, err error) {
	caller := s.Reader.Caller(ctx)
	l.targets, err = s.targets(ctx, &api.ErasureRequest{Selection: selection, Reason: req.GetReason()})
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
	hold := nodeapi.ListedHold{ID: req.GetId(), Reason: req.GetReason(), Sequences: l.targets.Sequences, Preview: req.GetPreview()}
	l.HeldEntries, err = s.Lister.HoldEntries(ctx, caller, hold)
	return l, err
}

// add adds the counts of a later search for the same hold.
func (l *heldSelection) add(late *heldSelection) {
	l.Listed = late.Listed
	l.Added += late.Added
	l.Gone += late.Gone
	l.Overtaken += late.Overtaken
	l.targets.Undecided += late.targets.Undecided
}

// whyEmpty says why there is no entry to list.
func (l *heldSelection) whyEmpty() string {
	switch {
	case l.Gone > 0:
		return "the payloads of all matching entries are already gone"
	case len(l.targets.Sequences) > 0:
		return "only the cluster's own entries match, which are permanent"
	}
	return "no entry matches, and a hold with these filters covers no later entries"
}

func (l *heldSelection) undecidedText() string {
	return "the hold leaves out " + plural.Long(l.targets.Undecided, "entry") + " that the filters couldn't decide"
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
		Notes: []string{
			"the hold lists the entries that match now; the chain records their numbers, not the filters",
			"it doesn't cover later entries: to add them, give the selection again",
		},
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
