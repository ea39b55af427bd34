package server

import (
	"context"
	"net/url"

	"github.com/exonode/exonode/chain"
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

// Matches reports whether a result of the scan also satisfies the conditions on payloads.
func (s Selection) Matches(r *chain.Record) (bool, error) {
	return s.search.Matches(context.Background(), r)
}

// NewMatcher prepares the selection of a legal hold, for readers inside the node. It checks no rights.
func NewMatcher(selection map[string]string) (nodeapi.Matcher, error) {
	return deletion.NewMatcher(selection)
}

// NewErasureMatcher is like NewMatcher for the selection of an erasure.
func NewErasureMatcher(selection map[string]string) (nodeapi.Matcher, error) {
	return deletion.NewErasureMatcher(selection)
}
