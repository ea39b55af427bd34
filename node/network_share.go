package node

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/shared"
)

// sharing connects a shared value with its file, and with the peers, which call the method name.
// add is the value's Add.
func sharing[T any](n *network, name, file string, add func(T) T) shared.Config[T] {
	return shared.Config[T]{
		Path: n.store.dir.Path(file), FS: n.store.dir.Files(), Peers: n.members.Others, Log: n.log,
		Exchange: serve(n.trans, n.id, name, func(_ context.Context, theirs T) (T, error) { return add(theirs), nil }),
	}
}

// tokenChain implements tokenuse.Chain.
type tokenChain struct {
	store *storage
	// times has the results of TimeOfContext by sequence. Each could cost a download.
	times sync.Map
}

func (c *tokenChain) Now() time.Time { return c.store.clock.Now() }

func (c *tokenChain) Tokens() ([]gates.Token, uint64) {
	view := c.store.view()
	return view.Gates().Tokens(), view.Head().Size
}

func (c *tokenChain) TimeOf(sequence uint64) (int64, error) {
	return c.TimeOfContext(context.Background(), sequence)
}

func (c *tokenChain) TimeOfContext(ctx context.Context, sequence uint64) (int64, error) {
	if known, ok := c.times.Load(sequence); ok {
		return known.(int64), nil
	}
	h, err := c.store.header(ctx, sequence)
	if err == nil {
		c.times.Store(sequence, h.Time)
	}
	return h.Time, err
}
