// Package extracts streams the entries of a selection with their proofs. It chooses the entries, which come from the
// guarded reader. Package chain/extract has the format.
package extracts

import (
	"context"
	"time"

	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
)

// Service streams extracts. It is safe for concurrent use, and its fields' methods must be too.
type Service struct {
	Reader *guarded.Reader
	Tiles  TileReader
	// Prover returns the proofs for one request.
	Prover func(context.Context) nodeapi.Prover
	// Timeout limits each wait for a checkpoint. The stream itself has no limit.
	Timeout time.Duration
	// Cause returns the error to report for one that has ended a stream. The server knows why it interrupted a request.
	Cause func(ctx context.Context, err error) error

	Tallies    nodeapi.Tallies
	Steps      nodeapi.KeySteps
	Redactions nodeapi.Redactions
}

// TileReader reads the hashes of the chain's tree. The caller must not change them.
type TileReader interface {
	ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error)
}
