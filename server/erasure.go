package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/seqlist"
)

// The plain routes of erasures. They have no time limit, since they read every entry concerned.
const (
	eraseRoute   = "POST " + api.ErasuresPath
	previewRoute = "POST " + api.ErasuresPath + "/preview"
	erasureRoute = "GET " + api.ErasuresPath + "/{sequence}"
)

// erasures returns the node, if that erases selections.
func (s *service) erasures() (nodeapi.Erasures, error) {
	if node, ok := s.cfg.Node.(nodeapi.Erasures); ok {
		return node, nil
	}
	return nil, &api.Error{Code: api.Unimplemented, Message: "this server does not erase selections"}
}

// postErasure erases a selection or a list of entries, or says what that would do.
func (s *service) postErasure(w http.ResponseWriter, r *http.Request) error {
	var req api.ErasureRequest
	if err := s.readJSON(w, r, &req); err != nil {
		return err
	}
	if err := requiredReason(req.Reason); err != nil && r.Pattern == eraseRoute {
		return err
	}
	node, err := s.erasures()
	if err != nil {
		return err
	}
	e, err := viaLeader(r.Context(), s.node.presence, func(ctx context.Context) (api.Erasure, error) {
		targets, err := s.targets(ctx, &req)
		switch targets.AtMost = req.AtMost; {
		case err != nil:
			return api.Erasure{}, err
		case r.Pattern == previewRoute:
			return node.PreviewErasure(ctx, targets)
		}
		return node.Erase(ctx, callerOf(ctx), targets, req.Reason)
	})
	if err != nil {
		return err
	}
	if req.Selection == nil { // the caller may read all entries of a selection
		s.node.visibility(r.Context()).hideKinds(&e)
	}
	writeJSON(w, http.StatusOK, e)
	return nil
}

// getErasure reports on an erasure, for callers who may read its entry or see its request.
func (s *service) getErasure(r *http.Request) (any, error) {
	seq, err := pathSequence(r)
	if err == nil {
		err = newQuery(r).done()
	}
	if err != nil {
		return nil, err
	}
	node, err := s.erasures()
	if err != nil {
		return nil, err
	}
	return whilePresent(r.Context(), s.node.presence, "", func(ctx context.Context) (api.Erasure, error) {
		if _, err := await(ctx, s.node, nil); err != nil {
			return api.Erasure{}, err
		}
		v, of := s.node.visibility(ctx), item{}
		request, pending := s.node.View().Gates().Request(seq)
		if pending {
			of = requestItem(&request)
		} else if _, _, err := s.node.Ended(ctx, seq); err == nil { // as for those who decided it
			of.deciders = []string{v.who}
		}
		if _, err := s.node.recordFor(ctx, seq, of); err != nil {
			return api.Erasure{}, err
		}
		e, err := node.Erasure(ctx, seq)
		if !pending || !v.decides(&request) { // approvers must see what they sign
			v.hideKinds(&e)
		}
		return e, err
	})
}

// hideKinds merges the kinds that the caller may not read into one count.
func (v visibility) hideKinds(e *api.Erasure) {
	var hidden api.ErasureKind
	e.Kinds = slices.DeleteFunc(e.Kinds, func(k api.ErasureKind) bool {
		shown := v.covers(chain.Filter{Workspace: k.Workspace, Kind: k.Kind})
		if !shown {
			hidden.Count += k.Count
		}
		return !shown
	})
	if hidden.Count > 0 {
		e.Kinds = append(e.Kinds, hidden)
	}
}

// targets returns the entries that a request names or selects.
func (s *service) targets(ctx context.Context, req *api.ErasureRequest) (t nodeapi.Targets, _ error) {
	if (len(req.Selection) == 0) == (len(req.Sequences) == 0) {
		return t, &api.Error{Code: api.BadField, Field: "selection", Message: "set either selection or sequences", Hint: `for example, {"selection": {"subject": "customer/7"}}`}
	}
	if len(req.Sequences) > 0 {
		req.Selection = nil
		return nodeapi.Targets{Sequences: slices.Sorted(slices.Values(req.Sequences)), Named: true}, nil
	}
	q := &query{values: url.Values{}}
	for name, value := range req.Selection {
		if q.values.Set(name, value); strings.TrimSpace(value) == "" { // the empty filter would match everything
			q.fail(name, "is empty", "give it a value, or omit it")
		}
	}
	filter := q.filter()
	from, to := q.sequences()
	if _, set := req.Selection["to"]; set && to == 0 {
		q.fail("to", "is 0", "omit it to select up to the end of the chain")
	}
	if err := q.done(); err != nil {
		return t, err
	}
	search, err := searchFrom(filter)
	if err != nil {
		return t, err
	}
	if len(search.text) > 4 && containsText([]byte(req.Reason), search.text) { // a shorter text may be there by chance
		return t, &api.Error{
			Code: api.BadField, Field: "reason", Message: "the reason contains the text that you want to erase, and the chain keeps the reason for ever",
			Hint: "name a ticket instead",
		}
	}
	v := s.node.visibility(ctx)
	if !v.covers(search.filter) || !v.docket() {
		return t, &api.Error{
			Code: api.Unauthorized, Field: "selection", Message: "you may not read every entry that the filters could match, so the erasure could miss some",
			Hint: "add the --workspace that you may read, or ask for the reader role on all workspaces",
		}
	}
	size, err := await(ctx, s.node, nil)
	if err != nil {
		return t, err
	}
	if to == 0 || to > size {
		to = size
	}
	t.Size, t.Searched = size, search.text != nil || search.where != nil
	t.Sequences, err = s.selected(v.fix(ctx), search, sequences{min(from, to), to}, t.Searched)
	return t, err
}

// selected returns the entries that match a search, in order. It adds the requests, denials and permits whose event
// would match. They are in workspace system, but a rejected request has its event's payload, and a denied call its arguments.
func (s *service) selected(ctx context.Context, search *search, within sequences, payloads bool) (all []uint64, _ error) {
	collect := func(ctx context.Context, f chain.Filter, keep func(*chain.Record) (bool, error)) error {
		for r, err := range s.node.Scan(ctx, f, within.from, within.to, false) {
			found := false
			if err == nil {
				found, err = search.matches(ctx, &r)
			}
			if found && keep != nil {
				found, err = keep(&r)
			}
			if found {
				all = append(all, r.Sequence)
			}
			if len(all) > seqlist.MaxLen {
				return &api.Error{
					Code: api.TooLarge, Field: "selection", Message: fmt.Sprintf("more than %d entries match", seqlist.MaxLen),
					Hint: fmt.Sprintf("erase them in parts: first with --to %d, and then with --from %[1]d", all[len(all)/2]),
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	f, events := search.filter, ctx
	if !payloads {
		events = nodeapi.WithHeaderFallback(ctx)
	}
	if err := collect(events, f, nil); err != nil || f.Workspace+f.Kind+f.Source+f.IDPrefix == "" {
		return all, err
	}
	of := chain.Filter{Workspace: f.Workspace, Kind: f.Kind, Source: f.Source, IDPrefix: f.IDPrefix}
	f.Workspace, f.Source, f.IDPrefix = catalog.SystemWorkspace, "", ""
	for _, f.Kind = range []string{catalog.KindGovernanceEscalate, catalog.KindGovernanceDeny, catalog.KindGovernancePermit, catalog.KindGovernanceWarn} {
		if err := collect(ctx, f, func(r *chain.Record) (bool, error) { return tellsOf(r, &of) }); err != nil {
			return nil, err
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// tellsOf reports whether a request, denial or permit is about a user's event that a filter would match.
func tellsOf(r *chain.Record, f *chain.Filter) (bool, error) {
	e, err := r.Decode()
	var event struct{ Workspace, Kind, Source, ID string }
	if err == nil && e.Envelope != nil {
		err = json.Unmarshal(e.Envelope.Payload, &event)
	}
	if err != nil {
		return false, StoreError(err)
	}
	if gates.IsPermit(event.Workspace, event.Kind) {
		event.Workspace, event.Kind, event.Source, _ = gates.ParsePermitSubject(e.Header.Subject)
	}
	return event.Workspace != catalog.SystemWorkspace &&
		f.Match(&chain.Header{Workspace: event.Workspace, Kind: event.Kind, Source: event.Source, ID: event.ID}), nil
}
