package node

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/diskspace"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/ledger"
)

// diskInterval is the time between samples of the disk's free space.
const diskInterval = 5 * time.Second

// condition reports the state of the node's files and disk: what other parts post on the board, and
// its own samples of free space. It is safe for concurrent use.
type condition struct {
	*process

	mu         sync.Mutex // guards the fields below
	free, size uint64     // size is 0 if the last sample failed
	trend      diskspace.Trend
}

// run samples the free space until ctx ends.
func (c *condition) run(ctx context.Context) error {
	for c.sample(); wait.For(ctx, diskInterval); {
		c.sample()
	}
	return nil
}

func (c *condition) sample() {
	free, size, err := ledger.DiskSpace(c.cfg.DataDir)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.free, c.size = free, size; err == nil {
		c.trend.Add(time.Now(), free)
	}
}

// status returns the current state. It doesn't touch the disk.
func (c *condition) status() *api.StorageStatus {
	b := c.board.State()
	s := &api.StorageStatus{
		At: time.Now().UTC(), Started: c.started.UTC(),
		Scrubbing: b.Scrub.Running, ScrubBegan: b.Scrub.Began.UTC(), ScrubEnded: b.Scrub.Ended.UTC(),
		Unrepaired: b.Unrepaired, FirstUnrepaired: b.FirstUnrepaired,
		Repairs: b.Repairs, LastRepair: b.LastRepair, LastRepairAt: b.LastRepairAt.UTC(),
		Rejoining: b.Rejoining, Forked: b.Forked,
	}
	if s.Scrubbing {
		s.ScrubDone, s.ScrubTotal = min(b.Scrub.Done, b.Scrub.Total), b.Scrub.Total
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.DiskFree, s.DiskSize = c.free, c.size
	if left, ok := c.trend.TimeLeft(); ok && c.size > 0 {
		s.DiskFullSeconds = max(int64(left/time.Second), 1)
	}
	return s
}
