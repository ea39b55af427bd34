package server

import (
	"context"
	"net/url"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/search"
)

// Selection is a filter of /v1/entries, for readers inside the node. It checks no rights, and is safe for
// concurrent use.
type Selection struct{ search *search.Search }

// Select returns the selection that query parameters describe. The error is an *api.Error.
func Select(parameters url.Values) (Selection, error) {
	q := query.FromValues(parameters)
	filter := q.Filter()
	if err := q.Done(); err != nil {
		return Selection{}, err
	}
	s, err := search.New(filter)
	return Selection{s}, err
}

// Filter returns the conditions for Reader.Scan.
func (s Selection) Filter() chain.Filter { return s.search.Filter }

// Fit says how well an entry satisfies a selection's conditions on payloads.
type Fit int

const (
	// Excluded means that it doesn't satisfy them. That includes a missing field, and an erased payload.
	Excluded Fit = iota
	// Undecided means that a value can't be compared, and that nothing else excludes the entry.
	Undecided
	// Likely is like Undecided, but the entry matches if thresholds read numbers as people write them, such as "1,250.00".
	Likely
	// Certain means that it satisfies them.
	Certain
)

// Examine applies the conditions on payloads to a result of the scan.
func (s Selection) Examine(ctx context.Context, r *chain.Record) (Fit, error) {
	found, err := s.search.Examine(ctx, r)
	if err != nil || found.Answer == facts.No {
		return Excluded, err
	}
	if found.Answer == facts.Yes {
		return Certain, nil
	}
	if likely, err := s.search.Likely(ctx, r); !likely {
		return Undecided, err
	}
	return Likely, nil
}

// IsThreshold reports whether the only condition on payloads is one such as amount > 100.
func (s Selection) IsThreshold() bool { return s.search.IsThreshold() }

// NewMatcher prepares the selection of a legal hold, for readers inside the node. It checks no rights.
func NewMatcher(selection map[string]string) (nodeapi.Matcher, error) {
	return deletion.NewMatcher(selection)
}

// NewErasureMatcher is like NewMatcher for the selection of an erasure.
func NewErasureMatcher(selection map[string]string) (nodeapi.Matcher, error) {
	return deletion.NewErasureMatcher(selection)
}
