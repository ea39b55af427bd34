package guarded

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/staleness"
)

// Await returns the chain's size once reads satisfy c. It ends if the node is stale.
func (g *Reader) Await(ctx context.Context, c nodeapi.Consistency) (uint64, error) {
	var code api.Code
	switch c.Level {
	case nodeapi.Stale:
		return g.node.Await(ctx, c)
	case nodeapi.Session:
		code = api.BehindSession
	}
	return staleness.Wait(ctx, g.monitor, code, func(ctx context.Context) (uint64, error) { return g.node.Await(ctx, c) })
}

// AwaitConsistency waits for the consistency that a request needs.
func (g *Reader) AwaitConsistency(ctx context.Context, p *exonodev1.Consistency) (uint64, error) {
	var c nodeapi.Consistency
	switch p.GetLevel() {
	case exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_UNSPECIFIED, exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_LINEARIZABLE:
		if p.GetSequence() != 0 {
			return 0, &api.Error{Code: api.BadField, Field: "consistency.sequence", Message: "only session reads have a sequence", Hint: "set level to CONSISTENCY_LEVEL_SESSION"}
		}
	case exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_SESSION:
		c = nodeapi.Consistency{Level: nodeapi.Session, Sequence: p.GetSequence()}
	case exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_STALE:
		c.Level = nodeapi.Stale
	default:
		return 0, &api.Error{Code: api.BadField, Field: "consistency.level", Message: "unknown consistency level"}
	}
	size, err := g.Await(ctx, c)
	if c.Level == nodeapi.Session && errors.Is(err, context.DeadlineExceeded) {
		return 0, &api.Error{Code: api.BehindSession, Message: fmt.Sprintf("the node does not have entry %d yet", c.Sequence), Hint: "wait, or use another node", Sequence: c.Sequence, HasSequence: true}
	}
	return size, err
}

// FinalCheckpoint waits for a final checkpoint of size entries. It ends if the node is stale.
func (g *Reader) FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (nodeapi.Checkpoint, error) {
	return staleness.Wait(ctx, g.monitor, api.NotFinal, func(ctx context.Context) (nodeapi.Checkpoint, error) {
		return g.node.FinalCheckpoint(ctx, size, witnessed)
	})
}
