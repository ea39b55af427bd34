package server

import (
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/server/internal/concurrency"
	"github.com/exonode/exonode/server/internal/guarded"
	"github.com/exonode/exonode/server/internal/staleness"
)

// deletionService implements the RPCs of RedactionService, and the plain routes of erasures, previews and retention. Its
// methods return *api.Error and context errors. It is safe for concurrent use, and its fields' methods must be too.
type deletionService struct {
	Reader *guarded.Reader
	// Monitor ends calls if the node is stale.
	Monitor *staleness.Monitor
	Acts    deletionActs
	// ParsePolicy reads a policy in either form. document is text if that is a policy file.
	ParsePolicy func(ctx context.Context, text []byte) (p gates.Policy, document []byte, err error)
	// Forecasting admits the passes over the index that count what expires.
	Forecasting concurrency.Turn

	// These are nil if the node lacks them.
	Eraser  eraser
	History erasureHistory
	Copies  copyFinder
	Lister  holdLister
	Counter eventCounter
	Losses  lossRecorder
}

// deletionActs is what every node does. Package nodeapi describes the methods of this interface, and of those below.
type deletionActs interface {
	Seal(ctx context.Context, caller Caller, act Act) (Ack, error)
	Redact(ctx context.Context, caller Caller, seqs []uint64, reason string) ([]Redaction, error)
	AddHold(ctx context.Context, caller Caller, hold catalog.ChainHold) (uint64, error)
	ReleaseHold(ctx context.Context, caller Caller, id, reason string) (uint64, error)
	Purged(ctx context.Context, sequence uint64) ([]MemberPurge, error)
}

// eraser erases many entries as one act. Its reports count all entries, whatever the caller may see.
type eraser interface {
	PreviewErasure(ctx context.Context, caller Caller, of nodeapi.Targets, reason string) (api.Erasure, error)
	Erase(ctx context.Context, caller Caller, of nodeapi.Targets, reason string) (api.Erasure, error)
	Erasure(ctx context.Context, seq uint64) (api.Erasure, error)
}

// erasureHistory knows all erasures, and what they have left.
type erasureHistory interface {
	Erasures(ctx context.Context, to uint64, limit int) (api.ErasureList, error)
	RestOf(ctx context.Context, seq uint64) (nodeapi.Targets, error)
}

// copyFinder knows where else erased payloads are.
type copyFinder interface {
	FindCopies(ctx context.Context, first, last uint64, members []MemberPurge) nodeapi.Copies
}

// holdLister places holds that list their entries.
type holdLister interface {
	HoldEntries(ctx context.Context, caller Caller, h nodeapi.ListedHold) (nodeapi.HeldEntries, error)
}

// eventCounter counts by the node's indexes, whatever the caller may see.
type eventCounter interface {
	CountEvents(ctx context.Context, f chain.Filter, to uint64) (n, rest uint64, err error)
}

// lossRecorder records that the data of some entries is lost for good.
type lossRecorder interface {
	RecordLoss(ctx context.Context, caller Caller, ranges chain.Losses, reason string) (uint64, error)
}
