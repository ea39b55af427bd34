package governance

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// target describes what an act names only by a number or an ID, as far as the caller may see it. Approvers
// must see what they delete, revoke or end.
func (s *Service) target(ctx context.Context, state gates.State, kind string, payload []byte) []describe.Detail {
	v := s.Reader.Visibility(ctx)
	unseen := lines("target", "not shown: it no longer exists, or you may not see it")
	var entries []describe.Detail
	for _, seq := range describe.Targets(kind, payload) {
		entry, err := s.redactionTarget(ctx, seq)
		if err != nil {
			return append(entries, lines("target", "not shown: "+err.Error())...)
		}
		entries = append(entries, entry...)
	}
	if entries != nil {
		return entries
	}
	if p, ok := describe.Payload[catalog.AuthTokenRevoke](kind, payload); ok {
		for _, t := range state.Tokens() {
			if t.ID == p.TokenID && v.Governs() {
				return lines("revokes", "a token of "+t.Principal, "name", t.Name, "issued by", t.By, "expires", instant(t.Expires))
			}
		}
		return unseen
	}
	if p, ok := describe.Payload[catalog.ChainHold](kind, payload); ok {
		return lines("covers", s.HoldCoverage(ctx, p))
	}
	if p, ok := describe.Payload[catalog.ChainRelease](kind, payload); ok {
		h, active := state.LegalHold(p.HoldID)
		switch {
		case !active || !v.Sees(visibility.HoldItem(&h)):
			return unseen
		case h.Listed > 0:
			return lines("releases", "hold "+h.ID, "lists", plural.Long(h.Listed, "entry"), "reason", h.Reason)
		}
		return lines("releases", "hold "+h.ID, "workspace", h.Workspace, "source", h.Source, "kind", h.Kind, "from", instant(h.From), "to", instant(h.To), "reason", h.Reason)
	}
	if p, ok := describe.Payload[catalog.GovernanceVeto](kind, payload); ok {
		seq, _ := strconv.ParseUint(p.Target, 10, 64) // no request has sequence 0
		r, shown, err := s.Reader.Pending(ctx, state, seq)
		if err != nil {
			return lines("target", "not shown: "+err.Error())
		}
		if shown {
			return lines("vetoes", describe.Title(r.Workspace, r.Kind, r.Subject), "by", r.Actor)
		}
		return unseen
	}
	return nil
}

// redactionTarget describes the event that a redaction would delete. For a request's entry, that is the
// event that needed approval.
func (s *Service) redactionTarget(ctx context.Context, seq uint64) ([]describe.Detail, error) {
	record, err := s.Reader.Record(nodeapi.WithHeaderFallback(ctx), seq)
	if err != nil {
		return nil, err
	}
	entry, err := record.Decode()
	if err != nil {
		return nil, err
	}
	h := &entry.Header
	what := fmt.Sprint("the event of entry ", seq)
	e := chain.Event{Workspace: h.Workspace, Source: h.Source, ID: h.ID, Kind: h.Kind, Subject: h.Subject}
	if p, err := fsm.Requested(&record); err == nil {
		what = fmt.Sprint("the copy of the event in request ", seq)
		e = p.Event
	} else if entry.Envelope != nil {
		e.Payload = entry.Envelope.Payload
	}
	data := describe.Detail{Name: describe.Data, Value: describe.Text(e.Payload)}
	if entry.Envelope == nil {
		if err := s.Reader.WhyUnreadable(ctx, &record); err != nil {
			data = describe.Detail{Name: describe.Unreadable, Value: api.AsError(err).Message}
		}
	}
	described := lines(
		"deletes", what,
		"kind", e.Kind,
		"workspace", e.Workspace,
		"source", e.Source,
		"id", e.ID,
		"subject", e.Subject,
		"actor", h.Actor(),
		"by", h.Principal,
	)
	return append(described, data), nil
}

// lines returns the details with these names and values, which alternate.
func lines(pairs ...string) (out []describe.Detail) {
	for i := 0; i < len(pairs); i += 2 {
		out = append(out, describe.Detail{Name: pairs[i], Value: pairs[i+1]})
	}
	return out
}

// instant formats a time in Unix nanoseconds, and returns "" for 0.
func instant(t int64) string {
	if t == 0 {
		return ""
	}
	return time.Unix(0, t).UTC().Format(time.RFC3339)
}
