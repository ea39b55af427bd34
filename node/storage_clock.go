package node

import (
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
)

// chainClock tells the chain's time, by which credentials and permits expire on all nodes alike. It
// is the newest entry's timestamp plus the time since this node applied it, since the host's clock
// may be wrong. On a node that catches up, this clock lags like the rest of the state.
type chainClock struct {
	mu    sync.Mutex // guards the fields below
	size  uint64     // of the chain
	entry time.Time  // when the leader stamped the newest entry
	at    time.Time  // when it was applied here, with a monotonic reading
}

// newChainClock returns the clock of a starting node. It relies on the host's time until the next
// entry is applied. Each node writes some entries when it starts.
func newChainClock(h chain.Head, host time.Time) *chainClock {
	return &chainClock{size: h.Size, entry: time.Unix(0, max(h.Time, host.UnixNano())), at: time.Now()}
}

// set records the head of the applied entries.
func (c *chainClock) set(h chain.Head) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.Size > c.size {
		c.size = h.Size
		c.entry = time.Unix(0, h.Time)
		c.at = time.Now()
	}
}

// Now returns the chain's time.
func (c *chainClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entry.Add(time.Since(c.at))
}
