package server

import (
	"context"

	"github.com/exonode/exonode/server/internal/concurrency"
	"github.com/exonode/exonode/server/internal/guarded"
)

// searchService lists and counts entries, and suggests names. It is safe for concurrent use.
type searchService struct {
	reader *guarded.Reader
	names  nameIndex
	// counting admits one histogram that reads entries at a time, since that can keep a processor busy.
	counting concurrency.Turn
}

// nameIndex lists the names that entries have and that begin with a prefix, in order. If there are thousands, it returns only
// the first ones. It ignores the caller, and is safe for concurrent use.
type nameIndex interface {
	WorkspaceNames(ctx context.Context, prefix string) ([]string, error)
	KindNames(ctx context.Context, prefix string) ([]string, error)
}

// newSearchService returns the service of a node. names is nil if the node has no such index.
func newSearchService(reader *guarded.Reader, names nameIndex) *searchService {
	return &searchService{reader: reader, names: names, counting: make(concurrency.Turn, 1)}
}
