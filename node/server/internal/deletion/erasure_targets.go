package deletion

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/erasure/spelling"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/search"
)

// targets returns the entries that a request names or selects.
func (s *Service) targets(ctx context.Context, req *api.ErasureRequest) (t nodeapi.Targets, _ error) {
	if (len(req.Selection) == 0) == (len(req.Sequences) == 0) {
		return t, &api.Error{Code: api.BadField, Field: "selection", Message: "set either selection or sequences", Hint: `for example, {"selection": {"subject": "customer/7"}}`}
	}
	if len(req.Sequences) > 0 {
		req.Selection = nil
		return nodeapi.Targets{Sequences: slices.Sorted(slices.Values(req.Sequences)), Named: true}, nil
	}
	sought, within, err := parseSelection(req.Selection)
	if err != nil {
		return t, err
	}
	sought.DoubtNumbers()
	t, _, err = s.find(ctx, sought, within, req.Reason)
	if err != nil {
		return t, err
	}
	t.Names = erasurereport.SearchedNames(req.Selection)
	t.Selected = nodeapi.Selected{Filters: req.Selection, From: within.From, To: within.To}
	t.OthersUnchosen = othersUnchosen(&sought.Filter)
	err = s.addRelated(ctx, req.Selection, within, &t)
	return t, err
}

// find searches for the entries of an erasure or a hold. within.To may be 0 for the end of the chain.
func (s *Service) find(ctx context.Context, sought *search.Search, within search.Range, reason string) (t nodeapi.Targets, _ *targetSet, _ error) {
	if s.repeats(reason, &sought.Filter) {
		return t, nil, &api.Error{
			Code: api.BadField, Field: "reason", Message: "the reason contains a text that you search for, and the chain keeps the reason for ever",
			Hint: "name a ticket instead",
		}
	}
	fixed, v := s.Reader.Fix(ctx)
	if !v.Covers(sought.Filter) || !v.Docket() {
		return t, nil, &api.Error{
			Code: api.Unauthorized, Field: "selection", Message: "you may not read every entry that the filters could match, so the erasure could miss some",
			Hint: "add the --workspace that you may read, or ask for the reader role on all workspaces",
		}
	}
	size, err := s.Reader.AwaitConsistency(ctx, nil)
	if err != nil {
		return t, nil, err
	}
	to := min(cmp.Or(within.To, size), size)
	t.Size = size
	t.InOneWorkspace = sought.Filter.Workspace != "" && sought.Filter.Workspace != catalog.SystemWorkspace
	t.Searched = sought.ReadsPayloads()
	t.ByName = cmp.Or(sought.Filter.Actor, sought.Filter.Subject, sought.Filter.Person) != ""
	sought.CollectPeople()
	found, err := s.selected(fixed, sought, search.Range{From: min(within.From, to), To: to}, t.Searched, nil)
	if err != nil {
		return t, nil, err
	}
	found.doubts.AddHints(sought.Hints(len(found.matches) > 0)...)
	t.Sequences = found.matches
	t.Undecided = len(found.undecided)
	t.Hints = found.doubts.Hints
	t.Others = found.others
	sought.AddPeopleTo(&t)
	return t, found, nil
}

// targetSet collects the findings for a selection.
type targetSet struct {
	// matches and undecided are in ascending order after finish.
	matches, undecided []uint64
	doubts             search.Doubts
	// actor is set if only that filter names a person. others then has the matches' other subjects.
	actor  string
	others map[uint64]string
}

func (t *targetSet) add(r *chain.Record, found facts.Finding) error {
	t.doubts.AddHints(found.Hint)
	switch found.Answer {
	case facts.Yes:
		t.matches = append(t.matches, r.Sequence)
		if err := t.noteSubject(r); err != nil {
			return err
		}
	case facts.Unknown:
		t.undecided = append(t.undecided, r.Sequence)
	}
	if len(t.matches) > seqlist.MaxLen {
		return &api.Error{
			Code: api.TooLarge, Field: "selection", Message: fmt.Sprintf("more than %d entries match", seqlist.MaxLen),
			Hint: fmt.Sprintf("select them in parts: first with --to %d, and then with --from %[1]d", t.matches[len(t.matches)/2]),
		}
	}
	return nil
}

// noteSubject notes if an entry of the searched actor is about someone or something else.
func (t *targetSet) noteSubject(r *chain.Record) error {
	if t.actor == "" {
		return nil
	}
	h, err := r.NamedHeader()
	if err != nil {
		return nodeapi.StoreError(err)
	}
	if subject := otherSubject(&h, t.actor); subject != "" {
		t.others[r.Sequence] = subject
	}
	return nil
}

// otherSubject returns an entry's subject, unless that is its actor.
func otherSubject(h *chain.Header, actor string) string {
	if subject := erasurereport.Subject(h); subject != actor {
		return subject
	}
	return ""
}

// finish sorts the findings, and makes each entry count once. Acts and calls are examined twice.
func (t *targetSet) finish() {
	slices.Sort(t.matches)
	t.matches = slices.Compact(t.matches)
	slices.Sort(t.undecided)
	t.undecided = slices.DeleteFunc(slices.Compact(t.undecided), func(seq uint64) bool {
		_, matched := slices.BinarySearch(t.matches, seq)
		return matched
	})
}

// selected returns the entries that match a search, in order. It adds those that stand for an event that would match: a
// rejected request has its event's payload, and a denied call has its arguments, but their headers have other names.
// Unless skips is nil, it says which entries to leave out.
func (s *Service) selected(ctx context.Context, sought *search.Search, within search.Range, payloads bool, skips func(*chain.Record) bool) (*targetSet, error) {
	all := &targetSet{others: make(map[uint64]string)}
	if f := &sought.Filter; f.Person == "" && f.Subject == "" {
		all.actor = f.Actor
	}
	collect := func(ctx context.Context, q seek.Query, examine func(context.Context, *chain.Record) (facts.Finding, error)) error {
		q.From = within.From
		q.To = within.To
		q.Want = seek.All
		for r, err := range s.Reader.Search(ctx, q) {
			if err != nil {
				return err
			}
			if skips != nil && skips(&r) {
				continue
			}
			found, err := examine(ctx, &r)
			if err != nil {
				return err
			}
			if err := all.add(&r, found); err != nil {
				return err
			}
		}
		return nil
	}
	f := sought.Filter
	events := ctx
	if !payloads {
		events = nodeapi.WithBrief(ctx)
	}
	if err := collect(events, seek.Query{Filter: f}, sought.Examine); err != nil {
		return nil, err
	}
	mayMatch := seek.Only(func(t *seek.Topic) bool { return mayMatchEvent(&sought.Filter, t) })
	examine := func(ctx context.Context, r *chain.Record) (facts.Finding, error) { return examineEvent(ctx, sought, r) }
	for _, f := range wrapperFilters(f) {
		reading := ctx
		q := seek.Query{Filter: f, Admits: mayMatch} // only an act's payload names its event
		if f.Kind == catalog.KindGovernanceCall {
			reading = events
			q.Call.Subject = sought.Filter.Subject
		}
		if err := collect(reading, q, examine); err != nil {
			return nil, err
		}
	}
	all.finish()
	return all, nil
}

// wrapperFilters returns filters for the calls, requests, denials and permits whose events may match f, although their own
// headers don't. Each leaves out the fields in which such a header differs from its event.
func wrapperFilters(f chain.Filter) (filters []chain.Filter) {
	if f.Kind != "" || f.Subject != "" || f.Where != "" { // a call may have no permit that would match
		calls := f
		calls.Kind = catalog.KindGovernanceCall
		calls.Subject = ""
		filters = append(filters, calls)
	}
	if cmp.Or(f.Workspace, f.Kind, f.Source, f.IDPrefix, f.Actor, f.Where) == "" {
		return filters
	}
	kinds := []string{catalog.KindGovernanceEscalate, catalog.KindGovernanceDeny, catalog.KindGovernancePermit, catalog.KindGovernanceWarn}
	for _, kind := range kinds {
		acts := f
		acts.Workspace = catalog.SystemWorkspace
		acts.Kind = kind
		acts.Source = ""
		acts.IDPrefix = ""
		acts.Actor = ""
		filters = append(filters, acts)
	}
	return filters
}

// mayMatchEvent returns false only if examineEvent would find no match.
func mayMatchEvent(f *chain.Filter, t *seek.Topic) bool {
	event := cmp.Or(t.Operation, t.Event)
	switch {
	case event.Workspace == "" || event.Kind == "": // the topic doesn't say
		return true
	case event.Workspace == catalog.SystemWorkspace, !f.MatchKind(event.Kind):
		return false
	case f.Workspace != "" && f.Workspace != event.Workspace:
		return false
	}
	return f.Source == "" || event.Source == "" || f.Source == event.Source
}

// examineEvent finds out whether a call, request, denial or permit is about a user's event that the search would match.
func examineEvent(ctx context.Context, s *search.Search, r *chain.Record) (facts.Finding, error) {
	e, err := r.Decode()
	if err != nil {
		return search.NoMatch, nodeapi.StoreError(err)
	}
	h, err := about.AsOperation(&e)
	switch {
	case err != nil && e.Envelope == nil:
		return search.NoMatch, nil
	case err != nil:
		return search.NoMatch, nodeapi.StoreError(err)
	}
	if h.Workspace == catalog.SystemWorkspace || !s.Filter.Match(&h) {
		return search.NoMatch, nil
	}
	return s.ExamineAs(ctx, r, &h)
}

// shortNumberByChance matches the numbers that any reason may contain.
var shortNumberByChance = regexp.MustCompile(`^[0-9]{1,4}$`)

// repeats reports whether a reason contains an erasable text that a filter searches for. It ignores short texts and numbers,
// which may be there by chance.
func (s *Service) repeats(reason string, f *chain.Filter) bool {
	values := strings.Split(f.Person, "\n")
	if s.Reader.View().Gates().HadErasableNames() {
		values = append(values, f.Subject, f.Actor)
	}
	values = slices.DeleteFunc(values, func(value string) bool { return value == "" || shortNumberByChance.MatchString(value) })
	if person, err := spelling.NewPerson(values); err == nil && person.In([]byte(reason)) != spelling.Absent {
		return true
	}
	texts := append(erasurereport.QuotedTexts(f.Where), f.Text)
	return slices.ContainsFunc(texts, func(text string) bool { return len(text) > 4 && spelling.NewText(text).In([]byte(reason)) })
}
