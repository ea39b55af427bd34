package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench/limits"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

// Growth has the costs of a cluster at several lengths of its chain.
type Growth struct {
	Setting
	// Loopback and Disk are the machine's limits in bytes per second: of one TCP connection, and of
	// writes that are synced every MiB.
	Loopback float64 `json:"loopback_bytes_per_second"`
	Disk     float64 `json:"disk_bytes_per_second"`
	// EntryBytes is the size of an entry's header and envelope, which a node needs to catch up.
	EntryBytes int `json:"entry_bytes"`
	// Empty is the use of the new cluster, and IdleNetwork its traffic in bytes per second.
	Empty       Footprint `json:"empty"`
	IdleNetwork float64   `json:"idle_network_bytes_per_second"`
	Stages      []Stage   `json:"stages"`
	Singly      *Singly   `json:"one_by_one,omitempty"`
	Check       *Check    `json:"check,omitempty"`
	Warnings    []string  `json:"warnings,omitempty"`
}

// Footprint has the largest figures of all nodes, in bytes.
type Footprint struct {
	// Memory is the peak of resident memory since the previous stage.
	Memory uint64 `json:"peak_resident_bytes"`
	Disk   uint64 `json:"disk_bytes"`
}

// Stage has the costs at one length of the chain.
type Stage struct {
	Events uint64 `json:"events"`
	// PerSecond, NodeCPU and Network describe the events since the previous stage. NodeCPU is for all
	// nodes together. Network is all traffic on loopback, including that of other programs.
	PerSecond float64 `json:"events_per_second"`
	NodeCPU   float64 `json:"node_cpu_us_per_event"`
	Network   float64 `json:"network_bytes_per_event"`
	Footprint
	// Ledger is for a node that keeps all entries. ArchivedLedger is for one with a window, and is zero in a
	// cluster of one node.
	Ledger         LedgerUse `json:"ledger"`
	ArchivedLedger LedgerUse `json:"archived_ledger"`
	// AfterKill and AfterStop are the times from starting all nodes until all of them serve.
	AfterKill Millis `json:"restart_after_kill_ms"`
	AfterStop Millis `json:"restart_after_stop_ms"`
	// Snapshot is the mean time of the slowest node.
	Snapshot      Millis  `json:"snapshot_ms"`
	SnapshotBytes uint64  `json:"snapshot_bytes"`
	CatchUp       CatchUp `json:"catch_up"`
}

// firstStage is the number of events at the first stage. Each further stage has ten times as many.
const firstStage = 10_000

// maxEvents limits the length of the chain, which would take terabytes beyond it.
const maxEvents = 1_000_000_000

// Grow starts a cluster and streams events to it. It measures the cluster's costs at 10,000 events, at
// every further power of ten, and at the end. It then measures the disk space of up to 65,536 events that
// arrive one by one. After an error, it returns the stages that are complete.
// With a cfg.Payload of 256, the events are typical ones. With other sizes, their payloads are mostly random.
// It uses cfg.Duration for the limits, and ignores Addresses, Writers, Only and ProfileDir.
func Grow(ctx context.Context, cfg Config, events uint64) (*Growth, error) {
	if events < 1 || events > maxEvents {
		return nil, fmt.Errorf("%d events are out of range: use 1 to %s", events, plural.Grouped(maxEvents))
	}
	cfg.Addresses = nil
	cfg.ProfileDir = ""
	cfg.Writers = []int{1}
	b, err := newBench(cfg)
	if err != nil {
		return nil, err
	}
	var stages []uint64
	for n := uint64(firstStage); n < events; n *= 10 {
		stages = append(stages, n)
	}
	g := &grower{bench: b, result: new(Growth)}
	if err = g.run(ctx, append(stages, events)); err == nil {
		if g.result.Singly, err = g.singly(ctx, min(events, maxSingly)); err != nil {
			err = fmt.Errorf("with events that arrive one by one: %w", err)
		}
	}
	err = errors.Join(err, b.close())
	g.result.Setting = b.report.Setting
	g.result.Warnings = b.report.Warnings
	return g.result, err
}

// grower is the state of Grow.
type grower struct {
	*bench
	result *Growth
	admin  *client.Client
	// args are additional arguments for nodes that start from now on.
	args []string
}

func (g *grower) run(ctx context.Context, stages []uint64) (err error) {
	g.total = len(stages) + 1
	if err := g.makeDir(); err != nil {
		return err
	}
	if g.result.Loopback, err = limits.Loopback(ctx, g.cfg.Duration); err != nil {
		return err
	}
	const block = 1 << 20
	disk, err := limits.Sync(ctx, g.dir, block, g.cfg.Duration)
	if err != nil {
		return err
	}
	g.result.Disk = disk.PerSecond * block

	if err := g.startArchiving(ctx, g.dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.lab.Close()) }()
	if g.admin, err = g.begin(); err != nil {
		return err
	}
	defer g.admin.Close()
	if err := g.measureEmpty(ctx); err != nil {
		return err
	}
	for _, events := range stages {
		name := plural.Long(events, "event")
		g.next(name)
		s := Stage{Events: events}
		for _, step := range []func(context.Context, *Stage) error{g.fill, g.restart, g.ledgers, g.catchUp} {
			if err := step(ctx, &s); err != nil {
				return fmt.Errorf("at %s: %w", name, err)
			}
		}
		g.result.Stages = append(g.result.Stages, s)
	}
	if err := g.leaderFirst(ctx, g.admin); err != nil {
		return err
	}
	g.result.Check, err = g.check(ctx, g.admin)
	return err
}

func (g *grower) measureEmpty(ctx context.Context) error {
	if err := g.awaitIdle(ctx, "the cluster", g.nodes()); err != nil {
		return err
	}
	before := loopbackBytes()
	if !wait.For(ctx, g.cfg.Duration) {
		return ctx.Err()
	}
	g.result.IdleNetwork = float64(loopbackBytes()-before) / g.cfg.Duration.Seconds()
	g.result.Empty = g.footprint()
	return nil
}

func (g *grower) footprint() (f Footprint) {
	for _, p := range g.nodes() {
		f.Memory = max(f.Memory, p.use("").Peak)
		f.Disk = max(f.Disk, fileBytes(g.lab.DataDir(p.name)))
	}
	return f
}

// fill streams events to the leader until the chain has the stage's length.
func (g *grower) fill(ctx context.Context, s *Stage) error {
	if err := errors.Join(g.leaderFirst(ctx, g.admin), g.awaitIdle(ctx, "the cluster", g.nodes())); err != nil {
		return err
	}
	n := max(s.Events, g.acked.count+1) - g.acked.count // the previous stage added some events for snapshots
	cpu := cpuOf(g.nodes())
	traffic := loopbackBytes()
	started := time.Now()
	last, err := g.submit(ctx, n)
	if err != nil {
		return err
	}
	s.PerSecond = float64(n) / time.Since(started).Seconds()
	if err := g.awaitIdle(ctx, "the cluster", g.nodes()); err != nil {
		return err
	}
	s.NodeCPU = microsPer(cpuOf(g.nodes())-cpu, n)
	s.Network = float64(loopbackBytes()-traffic) / float64(n)
	s.Footprint = g.footprint()
	entry, err := g.admin.Get(ctx, last.sequence)
	if err != nil {
		return fmt.Errorf("read entry %d: %w", last.sequence, err)
	}
	g.result.EntryBytes = len(entry.Record.Header) + len(entry.Record.Envelope)
	return nil
}

// submit streams n events to the leader.
func (g *grower) submit(ctx context.Context, n uint64) (last receipt, err error) {
	c, err := client.New(client.Config{Addresses: g.addrs, Workspace: workspace, Source: g.acked.source})
	if err != nil {
		return last, err
	}
	defer c.Close()
	first := g.acked.count
	events := newGrowEvents(g.acked.count)
	err = pump(ctx, c, func(r receipt) {
		g.acked.count++
		if g.acked.count%max(1, n/100) == 0 {
			g.acked.samples = append(g.acked.samples, r)
		}
		last = r
	}, func(yield func(chain.Event, error) bool) {
		for i := range n {
			if !yield(events.next(first+i, g.cfg.Payload), nil) {
				return
			}
		}
	})
	if err != nil {
		return last, fmt.Errorf("submit event %d: %w", g.acked.count, err)
	}
	return last, nil
}
