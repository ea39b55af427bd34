package node

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
)

// diskInterval is the shortest time between samples of the disk.
const diskInterval = 5 * time.Second

// condition reports the state of the node's files and disk: what other parts post on the board, and
// its own samples of the disk. It is safe for concurrent use.
type condition struct {
	*process
	store   *storage
	catchup *fsm.Catchup
	// seats adds the copies, bars and forks that the node knows of.
	seats func(*api.StorageStatus)

	mu         sync.Mutex     // guards the fields below
	free, size uint64         // size is 0 if the last sample failed
	left       time.Duration  // until the disk is full, or 0
	usage      *api.DiskUsage // never changed in place
	evicted    uint64         // what the archiver had evicted by then
}

// run samples the disk until ctx ends. A ledger with many files is sampled less often.
func (c *condition) run(ctx context.Context) error {
	forecast := diskspace.Forecast{History: readGrowth(c.store.dir)}
	for {
		began := time.Now()
		news := c.sample(&forecast)
		took := time.Since(began)
		if news {
			if err := writeGrowth(c.store.dir, &forecast.History); err != nil {
				c.log.Warn("failed to save the ledger's growth", "error", err)
			}
		}
		if !wait.For(ctx, min(max(diskInterval, 100*took), time.Minute)) {
			return nil
		}
	}
}

// sample measures the disk, and reports whether the forecast's history has changed.
func (c *condition) sample(f *diskspace.Forecast) (news bool) {
	evicted := c.store.ledger.Archiver().Evicted()
	usage := c.store.usage()
	now := sampleOf(usage, time.Now(), &f.History)
	_, _, behind := c.catchup.Progress() // fetching the chain isn't growth
	if c.phase.Load() == Ready && !behind {
		news = f.History.Add(now)
	}
	usage.Growth = growthOf(&f.History)
	free, size, err := ledger.DiskSpace(c.cfg.DataDir)
	var left time.Duration
	if err == nil {
		f.Observe(free, now)
		if estimate, ok := f.TimeLeft(); ok {
			left = max(estimate, time.Second)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = free
	c.size = size
	c.left = left
	c.usage = usage
	c.evicted = evicted
	return news
}

// status returns the current state. It doesn't touch the disk.
func (c *condition) status() *api.StorageStatus {
	b := c.board.State()
	s := &api.StorageStatus{
		At:              time.Now().UTC(),
		Started:         c.started.UTC(),
		Scrubbing:       b.Scrub.Running,
		ScrubBegan:      b.Scrub.Began.UTC(),
		ScrubEnded:      b.Scrub.Ended.UTC(),
		ScrubArchived:   b.Scrub.Archived,
		ScrubSkipped:    b.Scrub.Skipped,
		Unrepaired:      b.Unrepaired,
		FirstUnrepaired: b.FirstUnrepaired,
		Repairs:         b.Repairs,
		LastRepair:      b.LastRepair,
		LastRepairAt:    b.LastRepairAt.UTC(),
		Rejoining:       b.Rejoining,
		RevertedAt:      b.RevertedAt.UTC(),
		Forked:          b.Forked,
		Unindexed:       c.store.ledger.Unindexed(),
		Ephemeral:       c.cfg.Ephemeral,
		MemoryLimit:     c.cfg.MemoryLimit,
	}
	c.seats(s)
	if s.Scrubbing {
		s.ScrubDone = min(b.Scrub.Done, b.Scrub.Total)
		s.ScrubTotal = b.Scrub.Total
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.DiskFree = c.free
	s.DiskSize = c.size
	s.DiskFullSeconds = int64(c.left / time.Second)
	s.Usage = c.usage
	if c.usage != nil && c.usage.Archive != nil {
		s.Usage = c.usageWithCurrentArchive()
	}
	return s
}

// usageWithCurrentArchive returns the last sample, with the evictions and the archive's problems since then. Nodes give
// up their copies by this report, so it can't wait for the next sample. The caller holds c.mu.
func (c *condition) usageWithCurrentArchive() *api.DiskUsage {
	usage := *c.usage
	evicted := c.store.ledger.Archiver().Evicted() - c.evicted
	usage.Archived.Entries += evicted
	usage.Compressed.Entries -= min(evicted, usage.Compressed.Entries)
	usage.Archive = archiveStatus(c.store.ledger.ArchiveUsage())
	usage.Archive.Entries = c.usage.Archive.Entries
	return &usage
}
