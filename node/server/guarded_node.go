package server

import (
	"context"
	"iter"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/ingest"
	"github.com/exonode/exonode/node/server/internal/staleness"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// guardedNode is the node as this package's routes use it. The methods of the reader hide those of the node, since they
// are embedded less deeply. So only the field Node reads without a guard.
type guardedNode struct {
	*guarded.Reader
	rawNode
	access Access
	tracer trace.Tracer // may be nil
	// monitor ends waits if the node is stale. It may be nil.
	monitor *staleness.Monitor
	senders ingest.Senders
}

type rawNode struct{ Node }

func newGuardedNode(cfg *Config, monitor *staleness.Monitor) *guardedNode {
	return &guardedNode{
		Reader:  guarded.NewReader(cfg.Node, partAccess{cfg.Access}, monitor),
		rawNode: rawNode{cfg.Node},
		access:  cfg.Access,
		tracer:  cfg.Tracer,
		monitor: monitor,
	}
}

// partAccess adapts an Access to the guarded reader and to package ingest. Only this package can put a caller into a context.
type partAccess struct{ Access }

// Caller implements guarded.Access.
func (partAccess) Caller(ctx context.Context) nodeapi.Caller { return callerOf(ctx) }

// Rights implements guarded.Access.
func (a partAccess) Rights() visibility.Rights {
	if a.Open() {
		return nil
	}
	return a.Access.Rights()
}

// Submit implements Writer. It checks the token again, since a stream can outlive it. The client can resend
// the refused events with another token.
func (g *guardedNode) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	if err := g.Recheck(caller); err != nil {
		return nil, err
	}
	g.senders.Count(caller.Principal, events, time.Now())
	if g.tracer != nil {
		return tracedSubmit(ctx, g.tracer, g.Node, caller, events)
	}
	return g.Node.Submit(ctx, caller, events)
}

// Headers implements Tiles. It hides no header, but records the reads. Readers of a public log aren't identified.
func (g *guardedNode) Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	all := g.Node.Headers(ctx, from, to)
	if _, known := ctx.Value(callerKey{}).(nodeapi.Caller); !known {
		return all
	}
	return func(yield func([]byte, error) bool) {
		for header, err := range all {
			if err == nil {
				err = g.Tell(ctx, header)
			}
			if !yield(header, err) {
				return
			}
		}
	}
}
