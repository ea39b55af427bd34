// Package search finds entries by filters. A Search tests payloads. The Service fills pages with its matches, counts them,
// and suggests names. Watches, erasures, holds and extracts use a Search too. All entries come from the guarded reader.
package search

import (
	"context"

	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/limit"
)

// Service lists and counts entries, and suggests names. It is safe for concurrent use.
type Service struct {
	reader *guarded.Reader
	names  NameIndex
	// counting admits one histogram that reads entries at a time, since that can keep a processor busy.
	counting limit.Turn
}

// NameIndex lists the names that entries have and that begin with a prefix, in order. If there are thousands, it returns only
// the first ones. It ignores the caller, and is safe for concurrent use.
type NameIndex interface {
	WorkspaceNames(ctx context.Context, prefix string) ([]string, error)
	KindNames(ctx context.Context, prefix string) ([]string, error)
}

// NewService returns the service of a node.
func NewService(reader *guarded.Reader, names NameIndex) *Service {
	return &Service{reader: reader, names: names, counting: make(limit.Turn, 1)}
}
