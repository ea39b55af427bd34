package nodeapi

import (
	"context"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// Checkpoints returns signed statements about the chain.
type Checkpoints interface {
	// FinalCheckpoint waits for a final checkpoint that covers size entries, and returns the newest one. If
	// witnessed is set, outside witnesses must have cosigned it.
	FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (Checkpoint, error)
	// Checkpoint returns the newest published signed note, or nil. A later TreeSize covers its tree.
	Checkpoint(ctx context.Context) ([]byte, error)
	// TrustPolicy returns the C2SP tlog-policy that final checkpoints currently satisfy.
	TrustPolicy(ctx context.Context) (string, error)
}

// KeySteps is a node that knows how its cluster's keys have changed.
type KeySteps interface {
	// KeySteps returns the steps of the current epoch, oldest first. If the keys have just changed, it waits for their
	// confirmation. Steps are public, like the keys. The caller must not change them.
	KeySteps(ctx context.Context) ([]*checkpoint.Step, error)
}

// Witness cosigns checkpoints of other logs (c2sp.org/tlog-witness).
type Witness interface {
	// AddCheckpoint answers a request to cosign. ok is false if this node isn't a witness.
	AddCheckpoint(body []byte) (answer WitnessAnswer, ok bool)
}

// WitnessAnswer is an HTTP response of the tlog-witness protocol.
type WitnessAnswer struct {
	Status      int
	ContentType string
	Body        []byte
}

// Checkpoint is a signed note with its contents.
type Checkpoint struct {
	Note []byte
	Size uint64
	Root chain.Hash
}

// Tiles is the local chain as a tiled log (c2sp.org/tlog-tiles).
type Tiles interface {
	// TreeSize returns the number of committed entries. These never change.
	TreeSize(ctx context.Context) (uint64, error)
	// ReadTile returns at least the first width hashes of a tile. The tree must have them, and the caller
	// must not change them.
	ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error)
	// Headers yields the encoded headers of [from, to), which the tree must have. Each is valid until the next
	// one. An error ends the sequence.
	Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error]
}
