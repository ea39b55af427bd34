// Package reads serves a node's reads from its ledger. It waits for the consistency that a caller wants, and converts the
// ledger's errors to those of the API. It checks no rights: the server does that.
package reads

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// Reader implements nodeapi.Reader over the ledger. node.Node embeds it, so its exported names are part of the public API.
type Reader struct {
	// Prover has no deadline. The server uses ProverFor.
	nodeapi.Prover
	store    *ledger.Store
	growth   *wait.Growth
	pipeline *pipeline.Pipeline
	view     func() *fsm.View
	now      func() time.Time
	chainID  chain.ID
}

// Config connects a Reader with its node.
type Config struct {
	Store *ledger.Store
	// Growth and View follow the applied entries. Now returns the chain's time.
	Growth *wait.Growth
	View   func() *fsm.View
	Now    func() time.Time
	// Pipeline asks the leader for the chain's size.
	Pipeline *pipeline.Pipeline
	ChainID  chain.ID
}

// New returns a Reader. It is safe for concurrent use.
func New(cfg Config) *Reader {
	r := &Reader{store: cfg.Store, growth: cfg.Growth, pipeline: cfg.Pipeline, view: cfg.View, now: cfg.Now, chainID: cfg.ChainID}
	r.Prover = r.ProverFor(context.Background())
	return r
}

// The server looks for these at run time, and would do without them.
var (
	_ nodeapi.ContextProver = (*Reader)(nil)
	_ nodeapi.EventCounter  = (*Reader)(nil)
	_ nodeapi.NameIndex     = (*Reader)(nil)
	_ nodeapi.Prefetcher    = (*Reader)(nil)
	_ nodeapi.Searcher      = (*Reader)(nil)
)

// read returns the ledger's reader for one request.
func (r *Reader) read(ctx context.Context) ledger.Reader {
	return r.store.Reader(ctx, ledger.ReachPeers)
}

// ProverFor implements nodeapi.ContextProver.
func (r *Reader) ProverFor(ctx context.Context) nodeapi.Prover { return prover{r.read(ctx)} }

// prover implements nodeapi.Prover. It converts the error of a proof if an entry is not at hand. The server converts all others.
type prover struct{ ledger ledger.Reader }

func proved[T any](proof T, err error) (T, error) {
	if NotAtHand(err) {
		err = Error(err)
	}
	return proof, err
}

func (p prover) InclusionProof(seq, size uint64) ([]chain.Hash, error) {
	return proved(p.ledger.InclusionProof(seq, size))
}

func (p prover) ConsistencyProof(from, to uint64) ([]chain.Hash, error) {
	return proved(p.ledger.ConsistencyProof(from, to))
}

func (p prover) RootAt(size uint64) (chain.Hash, error) { return proved(p.ledger.RootAt(size)) }

// View implements nodeapi.Reader.
func (r *Reader) View() *fsm.View { return r.view() }

// Now implements nodeapi.Reader.
func (r *Reader) Now() time.Time { return r.now() }

// AwaitSize implements acts.Chain.
func (r *Reader) AwaitSize(ctx context.Context, size uint64) error { return r.growth.Await(ctx, size) }

// Slot implements acts.Chain. It never waits for the archive, and for a peer only as long as the ledger does.
func (r *Reader) Slot(key chain.Key) (chain.Slot, bool, error) {
	slot, ok, err := r.read(context.Background()).Find(key)
	return slot, ok, Error(err)
}

// Await implements nodeapi.Reader.
func (r *Reader) Await(ctx context.Context, c nodeapi.Consistency) (uint64, error) {
	need := uint64(0)
	switch c.Level {
	case nodeapi.Linearizable:
		size, err := r.pipeline.ReadIndex(ctx)
		if err != nil {
			return 0, err
		}
		need = size
	case nodeapi.Session:
		need = c.Sequence + 1
	}
	if err := r.growth.Await(ctx, need); err != nil {
		if errors.Is(err, context.Canceled) {
			return 0, err
		}
		return 0, &api.Error{
			Code:             api.BehindSession,
			Message:          fmt.Sprintf("this node has %d entries, but the read requires %d", r.store.Meta().Head.Size, need),
			Hint:             "retry, or use another node",
			RetryAfterMillis: 200,
		}
	}
	return r.store.Meta().Head.Size, nil
}

// Head implements nodeapi.Reader.
func (r *Reader) Head(context.Context) (nodeapi.Head, error) {
	m := r.store.Meta()
	return nodeapi.Head{Head: m.Head, Root: m.Root, Chain: r.chainID, Epoch: r.view().Epoch()}, nil
}

// Record implements nodeapi.Reader.
func (r *Reader) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	rec, err := RecordOrHeader(ctx, r.read(ctx), seq)
	if errors.Is(err, chain.ErrNotFound) {
		return chain.Record{}, &api.Error{
			Code:    api.NotFound,
			Message: fmt.Sprintf("entry %d does not exist; this node has %d entries", seq, r.store.Meta().Head.Size),
		}
	}
	return rec, Error(err)
}

// Lookup implements nodeapi.Reader.
func (r *Reader) Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error) {
	slot, ok, err := r.read(ctx).Find(key)
	if err != nil {
		return nodeapi.Lookup{}, Error(err)
	}
	if !ok {
		return nodeapi.Lookup{}, &api.Error{
			Code:    api.NotFound,
			Message: fmt.Sprintf("no event has id %q, source %q and workspace %q", key.ID, key.Source, key.Workspace),
		}
	}
	return nodeapi.Lookup{State: slot.State.String(), Sequence: slot.Sequence}, nil
}

// Grown implements nodeapi.Reader.
func (r *Reader) Grown(size uint64) <-chan struct{} { return r.growth.Beyond(size) }

// TreeSize implements nodeapi.Tiles.
func (r *Reader) TreeSize(context.Context) (uint64, error) { return r.store.Meta().Head.Size, nil }

// ReadTile implements nodeapi.Tiles.
func (r *Reader) ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error) {
	tile, err := r.read(ctx).ReadTile(level, index, width)
	return tile, Error(err)
}

// Headers implements nodeapi.Tiles.
func (r *Reader) Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for rec, err := range r.Scan(ctx, chain.Filter{}, from, to, false) {
			if !yield(rec.Header, err) || err != nil {
				return
			}
		}
	}
}
