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
	if r.Sequence < m.within.From || m.within.To != 0 && r.Sequence >= m.within.To {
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
