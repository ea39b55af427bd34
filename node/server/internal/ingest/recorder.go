// Package ingest records the intake of CloudEvents, OTLP logs and hooks' deliveries. It maps their records with package
// api/intake, submits the events, and keeps the records that it can't read. It reads no entry, but its Submitter may
// hand back the recorded payload of a sender's own repeat. The server has identified the sender, and writes the response.
package ingest

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/limit"
)

// Recorder turns the records of a request into events, and submits them. Its methods return *api.Error and context errors.
// It is safe for concurrent use, and its fields' methods must be too.
type Recorder struct {
	Node      Node
	Submitter Submitter
	Callers   Callers
	// HookMapping returns the mapping of a hook, and whether there is a hook with that name.
	HookMapping func(name string) (*mapping.Mapping, bool)
	// MaxDelivery is the maximum size of a request's text, in bytes.
	MaxDelivery int
	// Batches admits large deliveries. If they all shared the processors, all could outlast their senders' patience.
	Batches limit.Turn
	Log     *slog.Logger

	// hashedIDs has the remedies that warnOfHashedIDs has logged.
	hashedIDs sync.Map
}

// Node has the folded state and the chain's time. Its methods never block.
type Node interface {
	View() *fsm.View
	Now() time.Time
}

// Submitter commits events in the name of the caller.
type Submitter interface {
	// Submit returns one Ack per event, in order. If rated is set, the events count towards their workspaces' rate. After an
	// error, some of them may be in the chain.
	Submit(ctx context.Context, events []chain.Event, rated bool) ([]nodeapi.Ack, error)
	// Repeats calls from.Repeats with the payload of the entry that has taken an item's ID. The caller may not be allowed to read
	// that payload, so the results are only for Submit.
	Repeats(ctx context.Context, from *intake.Source, it *intake.Item, taken uint64) []chain.Event
	// Taken reports whether this node's chain has an event with a key, whatever the caller may read.
	Taken(ctx context.Context, key chain.Key) (bool, error)
	// Answered counts the final results of a request's records.
	Answered(ctx context.Context, items []*intake.Item, acks []nodeapi.Ack)
}

// Callers knows who sent a request. Its methods never block.
type Callers interface {
	Caller(ctx context.Context) nodeapi.Caller
	// RecordDroppedLogs counts records that a sender won't send again, by protocol and error code.
	RecordDroppedLogs(caller nodeapi.Caller, protocol string, code api.Code, count int)
}
