package server

import (
	"context"
	"time"

	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/server/internal/guarded"
)

// extractService streams extracts. It is safe for concurrent use, and its fields' methods must be too.
type extractService struct {
	Reader *guarded.Reader
	Tiles  tileReader
	// Prover returns the proofs for one request.
	Prover func(context.Context) Prover
	// Timeout limits each wait for a checkpoint. The stream itself has no limit.
	Timeout time.Duration
	// Cause returns the error to report for one that has ended a stream. The server knows why it interrupted a request.
	Cause func(ctx context.Context, err error) error

	// These are nil if the node lacks them.
	Tallies    tallyFinder
	Redactions redactionFinder
}

// tileReader reads the hashes of the chain's tree. The caller must not change them.
type tileReader interface {
	ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error)
}

// tallyFinder proves how many entries a workspace has.
type tallyFinder interface {
	// TalliesAround returns the tallies around a period. If ctx ends first, the error is api.NotFinal.
	TalliesAround(ctx context.Context, q nodeapi.TallyQuery) (nodeapi.Bounds, error)
}

// redactionFinder finds the redaction of an entry.
type redactionFinder interface {
	// RedactedBy returns the entry that redacts another, or 0. The reader may not have reached that entry yet.
	RedactedBy(target uint64) (uint64, error)
}
