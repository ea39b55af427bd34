package search

import (
	"cmp"
	"context"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/erasure/spelling"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/query"
)

// Search is a filter whose conditions on payloads are ready to use. The guarded reader applies the other
// conditions, and omits the entries that the caller may not read. So their payloads affect neither a result nor
// its progress.
type Search struct {
	Filter    chain.Filter
	text      *spelling.Text   // may be nil
	person    *spelling.Person // may be nil
	numbers   *bareNumbers     // is set by DoubtNumbers, if the person has any
	where     *facts.Condition // may be nil
	near      *spelling.Near   // is set if the search looks for similar spellings
	people    *peopleSeen      // may be nil
	UsersOnly bool             // only users' events match
	guesses   bool             // is set by Likely
}

// New is like query.Filter, but also checks the conditions on payloads.
func New(p *exonodev1.Filter) (*Search, error) {
	f, err := query.Filter(p)
	if err != nil {
		return nil, err
	}
	s := &Search{Filter: f}
	if f.Text != "" {
		s.text = spelling.NewText(f.Text)
	}
	if s.person, err = personIn(&f); err != nil {
		return nil, err
	}
	if f.Where != "" {
		if s.where, err = facts.ParseSearch(f.Where); err != nil {
			return nil, &api.Error{Code: api.BadField, Field: "where", Message: "where: " + err.Error(), Hint: `write a condition such as data.order == "4711" && data.amount > 100`}
		}
	}
	return s, nil
}

// ReadsPayloads reports whether the search has conditions on payloads.
func (s *Search) ReadsPayloads() bool { return s.text != nil || s.where != nil || s.person != nil }

// The findings that need no hint.
var (
	isMatch = facts.Finding{Answer: facts.Yes}
	NoMatch = facts.Finding{Answer: facts.No}
)

// Likely reports whether an entry satisfies the search if its condition is read as by facts.Condition.Likely.
func (s *Search) Likely(ctx context.Context, r *chain.Record) (bool, error) {
	guessing := *s
	guessing.guesses = true
	found, err := guessing.Examine(ctx, r)
	return found.Answer == facts.Yes, err
}

// IsThreshold reports whether the only condition on payloads is one such as amount > 100.
func (s *Search) IsThreshold() bool {
	return s.text == nil && s.person == nil && s.where != nil && s.where.IsThreshold()
}

// Examine applies the conditions that the guarded reader doesn't. A request for approval has two payloads: its own, and
// that of the event that waits. A redacted payload satisfies nothing, but its header can still name a person.
func (s *Search) Examine(ctx context.Context, r *chain.Record) (facts.Finding, error) {
	return s.ExamineAs(ctx, r, nil)
}

// ExamineAs is like Examine, but conditions see h in place of the entry's header, unless that is nil.
func (s *Search) ExamineAs(ctx context.Context, r *chain.Record, h *chain.Header) (facts.Finding, error) {
	if s.UsersOnly {
		topic, err := guarded.TopicOf(r)
		if err != nil {
			return NoMatch, nodeapi.StoreError(err)
		}
		if !isUserEvent(&topic) {
			return NoMatch, nil
		}
	}
	if !s.ReadsPayloads() {
		return isMatch, nil
	}
	if h == nil && s.readsHeader() {
		own, err := r.NamedHeader()
		if err != nil {
			return NoMatch, nodeapi.StoreError(err)
		}
		h = &own
	}
	payloads := make([][]byte, 0, 2)
	for _, encoded := range [...][]byte{r.Envelope, r.Beside} {
		if len(encoded) == 0 {
			continue
		}
		e, err := chain.DecodeEnvelope(encoded)
		if err != nil {
			return NoMatch, nodeapi.StoreError(err)
		}
		payloads = append(payloads, e.Payload)
	}
	person := s.findPerson(h, payloads)
	near := s.nearMisses(person, h, payloads)
	if person == NoMatch {
		if len(near) == 0 {
			return NoMatch, nil
		}
		person = nearMiss
	}
	content, err := s.findContent(ctx, h, payloads)
	if content.Answer == facts.Yes {
		s.note(h, person, near)
		return person, err
	}
	if person.Answer < content.Answer {
		return person, err
	}
	return content, err
}

// readsHeader reports whether findPerson or findContent needs the header.
func (s *Search) readsHeader() bool {
	return s.person != nil || s.where != nil && s.where.ReadsHeader()
}

// findContent applies the filters text and where. One payload must satisfy both.
func (s *Search) findContent(ctx context.Context, h *chain.Header, payloads [][]byte) (facts.Finding, error) {
	if s.text == nil && s.where == nil {
		return isMatch, nil
	}
	best := NoMatch
	for _, payload := range payloads {
		if s.text != nil && !s.text.In(payload) {
			continue
		}
		if s.where == nil {
			return isMatch, nil
		}
		var header facts.Header
		if h != nil {
			header = facts.Header{Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, Subject: h.Subject, Principal: h.Principal}
		}
		found, err := s.applyWhere(ctx, &header, payload)
		if err != nil || found.Answer == facts.Yes {
			return found, err
		}
		if best == NoMatch || found.Answer > best.Answer {
			best = found
		}
	}
	return best, nil
}

// applyWhere applies the filter where to one payload.
func (s *Search) applyWhere(ctx context.Context, h *facts.Header, payload []byte) (facts.Finding, error) {
	if !s.guesses {
		return s.where.Search(ctx, h, payload)
	}
	if likely, err := s.where.Likely(ctx, h, payload); !likely {
		return NoMatch, err
	}
	return isMatch, nil
}

// payloadTest returns seek.Query.Payload, or nil if the search has no conditions that payloads decide alone. The test
// passes all entries once stop returns true, so that its caller can end at the next one. It also passes those that
// are undecided or have a hint, and those whose header it needs but lacks.
func (s *Search) payloadTest(ctx context.Context, stop func() bool) func(*chain.Record) bool {
	payloads := Search{text: s.text, where: s.where, person: s.person, near: s.near}
	if s.where != nil && s.where.ReadsHeader() {
		payloads.where = nil
	}
	if !payloads.ReadsPayloads() {
		return nil
	}
	return func(r *chain.Record) bool {
		if stop() || s.person != nil && len(r.Header) == 0 {
			return true
		}
		found, err := payloads.Examine(ctx, r)
		return found != NoMatch || err != nil
	}
}

// isUserEvent reports whether an entry is an event outside workspace system, or the request or denial of one.
func isUserEvent(t *seek.Topic) bool {
	if t.Entry.Workspace != catalog.SystemWorkspace {
		return true
	}
	if t.Entry.Kind != catalog.KindGovernanceEscalate && t.Entry.Kind != catalog.KindGovernanceDeny {
		return false
	}
	return cmp.Or(t.Operation, t.Event).Workspace != catalog.SystemWorkspace
}
