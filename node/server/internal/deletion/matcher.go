package deletion

import (
	"context"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
)

// matcher tests single entries as Service.selected tests a range.
type matcher struct {
	sought *search.Search
	within search.Range
}

// NewMatcher prepares the selection of a hold. It checks no rights.
func NewMatcher(selection map[string]string) (nodeapi.Matcher, error) {
	sought, within, err := parseSelection(selection)
	return matcher{sought, within}, err
}

// erasureMatcher tests an event as an erasure would: it leaves what the filters can't decide, and entries about others
// unless the caller has chosen them.
type erasureMatcher struct{ matcher }

// NewErasureMatcher prepares the selection of an erasure. It checks no rights.
func NewErasureMatcher(selection map[string]string) (nodeapi.Matcher, error) {
	sought, within, err := parseSelection(selection)
	if err != nil {
		return nil, err
	}
	sought.DoubtNumbers()
	return erasureMatcher{matcher{sought, within}}, nil
}

// MayMatch implements nodeapi.Matcher.
func (m erasureMatcher) MayMatch(ctx context.Context, r *chain.Record) (bool, error) {
	h, err := r.NamedHeader()
	if err != nil {
		return false, nodeapi.StoreError(err)
	}
	f := &m.sought.Filter
	if !m.spans(r.Sequence) || !f.Match(&h) {
		return false, nil
	}
	found, err := m.sought.Examine(ctx, r)
	aboutOther := search.IsAboutOther(found) || f.Person == "" && f.Actor != "" && otherSubject(&h, f.Actor) != ""
	return found.Answer == facts.Yes && !(aboutOther && othersUnchosen(f)), err
}

// othersUnchosen reports whether a filter leaves open what becomes of entries about someone else.
func othersUnchosen(f *chain.Filter) bool { return f.Others == "" && f.Subject == "" }

// spans reports whether a sequence is in the selection's range.
func (m matcher) spans(seq uint64) bool {
	return seq >= m.within.From && (m.within.To == 0 || seq < m.within.To)
}

// parseSelection reads the filters of a selection. within.To is 0 if there is no limit.
func parseSelection(selection map[string]string) (sought *search.Search, within search.Range, _ error) {
	q := query.FromSelection(selection)
	filter := q.Filter()
	within.From, within.To = q.Sequences()
	if _, set := selection["to"]; set && within.To == 0 {
		q.Fail("to", "is 0", "omit it to select up to the end of the chain")
	}
	if err := q.Done(); err != nil {
		return nil, within, err
	}
	sought, err := search.New(filter)
	return sought, within, err
}

// Candidates implements nodeapi.Matcher.
func (m matcher) Candidates() []chain.Filter {
	return append(wrapperFilters(m.sought.Filter), m.sought.Filter)
}

// MayMatch implements nodeapi.Matcher.
func (m matcher) MayMatch(ctx context.Context, r *chain.Record) (bool, error) {
	if !m.spans(r.Sequence) {
		return false, nil
	}
	h, err := r.NamedHeader()
	if err != nil {
		return false, nodeapi.StoreError(err)
	}
	if m.sought.Filter.Match(&h) {
		found, err := m.sought.Examine(ctx, r)
		if err != nil || found.Answer != facts.No {
			return true, err
		}
	}
	if h.Kind != catalog.KindGovernanceCall && h.Kind != catalog.KindGovernanceEscalate {
		return false, nil
	}
	found, err := examineEvent(ctx, m.sought, r)
	return found.Answer != facts.No, err
}
