package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/helpers/wait"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node/pipeline"
)

// growth tells readers when the chain grows.
type growth struct {
	waiting atomic.Int32 // calls of await that are blocked

	mu   sync.Mutex // guards the fields below
	size uint64
	// moved is closed and replaced when size grows.
	moved chan struct{}
}

func newGrowth(size uint64) *growth { return &growth{size: size, moved: make(chan struct{})} }

func (g *growth) set(size uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if size <= g.size {
		return
	}
	g.size = size
	close(g.moved)
	g.moved = make(chan struct{})
}

var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// beyond returns a channel that is closed once there are more than size entries.
func (g *growth) beyond(size uint64) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.size > size {
		return closedChannel
	}
	return g.moved
}

// await returns once the chain has at least size entries.
func (g *growth) await(ctx context.Context, size uint64) error {
	for {
		g.mu.Lock()
		have := g.size
		moved := g.moved
		g.mu.Unlock()
		if have >= size {
			return nil
		}
		g.waiting.Add(1)
		grown := wait.On(ctx, moved)
		g.waiting.Add(-1)
		if !grown {
			return ctx.Err()
		}
	}
}

// awaited reports whether a call of await is waiting.
func (g *growth) awaited() bool { return g.waiting.Load() > 0 }

// reader implements nodeapi.Reader over the ledger.
type reader struct {
	// Prover has no deadline. The server uses ProverFor.
	nodeapi.Prover
	store    *ledger.Store
	growth   *growth
	pipeline *pipeline.Pipeline
	view     func() *fsm.View
	clock    *chainClock
	chainID  chain.ID
}

// readError is like nodeapi.StoreError, but lets the caller retry if an entry is not at hand. After a deadline, the
// error thus says what the node was waiting for.
func readError(err error) error {
	if lost, ok := errors.AsType[*chain.LostError](err); ok {
		return nodeapi.Lost(lost)
	}
	if !notAtHand(err) || errors.As(err, new(*nodeapi.Interrupted)) {
		return nodeapi.StoreError(err)
	}
	hint := "retry, or use another node"
	if ledger.IsArchiveFailure(err) {
		hint = "retry later; `exonode status` shows the archive's problems, and what to do"
	}
	return &api.Error{Code: api.NotReady, Message: err.Error(), Hint: hint, RetryAfterMillis: 200}
}

// read returns the ledger's reader for one request.
func (r *reader) read(ctx context.Context) ledger.Reader {
	return r.store.Reader(ctx, ledger.ReachPeers)
}

// ProverFor implements nodeapi.ContextProver.
func (r *reader) ProverFor(ctx context.Context) nodeapi.Prover { return prover{r.read(ctx)} }

// prover implements nodeapi.Prover. It converts the error of a proof if an entry is not at hand. The server converts all others.
type prover struct{ ledger ledger.Reader }

func proved[T any](proof T, err error) (T, error) {
	if notAtHand(err) {
		err = readError(err)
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
func (r *reader) View() *fsm.View { return r.view() }

// Now implements nodeapi.Reader.
func (r *reader) Now() time.Time { return r.clock.Now() }

// AwaitSize implements acts.Chain.
func (r *reader) AwaitSize(ctx context.Context, size uint64) error { return r.growth.await(ctx, size) }

// Slot implements acts.Chain. It never waits for the archive, and for a peer only as long as the ledger does.
func (r *reader) Slot(key chain.Key) (chain.Slot, bool, error) {
	slot, ok, err := r.read(context.Background()).Find(key)
	return slot, ok, readError(err)
}

// Await implements nodeapi.Reader.
func (r *reader) Await(ctx context.Context, c nodeapi.Consistency) (uint64, error) {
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
	if err := r.growth.await(ctx, need); err != nil {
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
func (r *reader) Head(context.Context) (nodeapi.Head, error) {
	m := r.store.Meta()
	return nodeapi.Head{Head: m.Head, Root: m.Root, Chain: r.chainID, Epoch: r.view().Epoch()}, nil
}

// Record implements nodeapi.Reader.
func (r *reader) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	rec, err := recordOrHeader(ctx, r.read(ctx), seq)
	if errors.Is(err, chain.ErrNotFound) {
		return chain.Record{}, &api.Error{
			Code:    api.NotFound,
			Message: fmt.Sprintf("entry %d does not exist; this node has %d entries", seq, r.store.Meta().Head.Size),
		}
	}
	return rec, readError(err)
}

// Lookup implements nodeapi.Reader.
func (r *reader) Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error) {
	slot, ok, err := r.read(ctx).Find(key)
	if err != nil {
		return nodeapi.Lookup{}, readError(err)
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
func (r *reader) Grown(size uint64) <-chan struct{} { return r.growth.beyond(size) }

// TreeSize implements nodeapi.Tiles.
func (r *reader) TreeSize(context.Context) (uint64, error) { return r.store.Meta().Head.Size, nil }

// ReadTile implements nodeapi.Tiles.
func (r *reader) ReadTile(ctx context.Context, level int, index uint64, width int) ([]byte, error) {
	tile, err := r.read(ctx).ReadTile(level, index, width)
	return tile, readError(err)
}

// Headers implements nodeapi.Tiles.
func (r *reader) Headers(ctx context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for rec, err := range r.Scan(ctx, chain.Filter{}, from, to, false) {
			if !yield(rec.Header, err) || err != nil {
				return
			}
		}
	}
}
