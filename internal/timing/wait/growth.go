package wait

import (
	"context"
	"sync"
	"sync/atomic"
)

// Growth tells readers when the chain grows. It is safe for concurrent use.
type Growth struct {
	waiting atomic.Int32 // calls of Await that are blocked

	mu   sync.Mutex // guards the fields below
	size uint64
	// moved is closed and replaced when size grows.
	moved chan struct{}
}

// NewGrowth returns the Growth of a chain with size entries.
func NewGrowth(size uint64) *Growth { return &Growth{size: size, moved: make(chan struct{})} }

// Set notes the number of entries, unless that has not grown.
func (g *Growth) Set(size uint64) {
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

// Beyond returns a channel that is closed once there are more than size entries.
func (g *Growth) Beyond(size uint64) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.size > size {
		return closedChannel
	}
	return g.moved
}

// Await returns once the chain has at least size entries.
func (g *Growth) Await(ctx context.Context, size uint64) error {
	for {
		g.mu.Lock()
		have := g.size
		moved := g.moved
		g.mu.Unlock()
		if have >= size {
			return nil
		}
		g.waiting.Add(1)
		grown := On(ctx, moved)
		g.waiting.Add(-1)
		if !grown {
			return ctx.Err()
		}
	}
}

// Awaited reports whether a call of Await is waiting.
func (g *Growth) Awaited() bool { return g.waiting.Load() > 0 }
