// Package deletion serves erasures, legal holds and retention, and previews what a change would delete. It selects entries
// through the guarded reader, and checks what the caller may learn. The node decides and records each act.
package deletion

import (
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// Service implements the RPCs of RedactionService, and the plain routes of erasures, previews and retention. Its
// methods return *api.Error and context errors. It is safe for concurrent use, and its fields' methods must be too.
type Service struct {
	Reader *guarded.Reader
	// Monitor ends calls if the node is stale.
	Monitor *staleness.Monitor
	Acts    Acts
	// ParsePolicy reads a policy in either form. document is text if that is a policy file.
	ParsePolicy func(ctx context.Context, text []byte) (p gates.Policy, document []byte, err error)
	// Forecasting admits the passes over the index that count what expires.
	Forecasting limit.Turn

	Eraser    Eraser
	History   ErasureHistory
	Confirmer Confirmer
	Lister    HoldLister
	Counter   EventCounter
	Losses    LossRecorder
}

// Acts commits redactions and holds. Package nodeapi describes the methods of this interface, and of those below.
type Acts interface {
	Seal(ctx context.Context, caller nodeapi.Caller, act nodeapi.Act) (nodeapi.Ack, error)
	Redact(ctx context.Context, caller nodeapi.Caller, seqs []uint64, reason string) ([]nodeapi.Redaction, error)
	AddHold(ctx context.Context, caller nodeapi.Caller, hold catalog.ChainHold) (uint64, error)
	ReleaseHold(ctx context.Context, caller nodeapi.Caller, id, reason string) (uint64, error)
	Purged(ctx context.Context, sequence uint64) ([]nodeapi.MemberPurge, error)
}

// Eraser erases many entries as one act. Its reports count all entries, whatever the caller may see.
type Eraser interface {
	PreviewErasure(ctx context.Context, caller nodeapi.Caller, of nodeapi.Targets, reason string) (api.Erasure, error)
	Erase(ctx context.Context, caller nodeapi.Caller, of nodeapi.Targets, reason string) (api.Erasure, error)
	Erasure(ctx context.Context, seq uint64) (api.Erasure, error)
}

// ErasureHistory knows all erasures, and what they have left.
type ErasureHistory interface {
	Erasures(ctx context.Context, to uint64, limit int) (api.ErasureList, error)
	RestOf(ctx context.Context, seq uint64) (nodeapi.Targets, error)
}

// Confirmer knows which erasures the members have confirmed.
type Confirmer interface {
	ConfirmErasure(ctx context.Context, first, last uint64, workspaces []string) (nodeapi.Confirmation, error)
}

// HoldLister places holds that list their entries.
type HoldLister interface {
	HoldEntries(ctx context.Context, caller nodeapi.Caller, h nodeapi.ListedHold) (nodeapi.HeldEntries, error)
}

// EventCounter counts by the node's indexes, whatever the caller may see.
type EventCounter interface {
	CountEvents(ctx context.Context, f chain.Filter, to uint64) (n, rest uint64, err error)
}

// LossRecorder records that the data of some entries is lost for good.
type LossRecorder interface {
	RecordLoss(ctx context.Context, caller nodeapi.Caller, ranges chain.Losses, reason string) (uint64, error)
}
