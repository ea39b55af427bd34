package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

// Contest is the result of measuring several systems in turns.
type Contest struct {
	Setting
	Rounds int `json:"rounds"`
	// Events is Config.Events.
	Events   int       `json:"events_per_round,omitempty"`
	Systems  []Entrant `json:"systems"`
	Heats    []Heat    `json:"cells"`
	Warnings []string  `json:"warnings,omitempty"`
}

// Entrant describes a system in a contest.
type Entrant struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	// Check is only present for builds of Exonode.
	Check *Check `json:"check,omitempty"`
	// DurablePeer and RejectsDuplicates are copied from the System.
	DurablePeer       bool `json:"durable_peer,omitempty"`
	RejectsDuplicates bool `json:"rejects_duplicates,omitempty"`
}

// Heat has the results of all systems in one cell.
type Heat struct {
	Cell
	Name string `json:"name"`
	// Results has an element per system. It is nil for a system that can't run the cell.
	Results []*Result `json:"results"`
}

// Result has the medians of one system's rounds in one cell, and the mean of their processor times.
type Result struct {
	System    string  `json:"system"`
	PerSecond float64 `json:"events_per_second"`
	// Slowest and Fastest are the rates of single rounds. They show how reliable the result is.
	Slowest float64 `json:"slowest_round"`
	Fastest float64 `json:"fastest_round"`
	P50     Millis  `json:"p50_ms"`
	P99     Millis  `json:"p99_ms"`
	// NodeCPU is the processor time per event of all nodes together, and ClientCPU that of this
	// process. Both count from the warm-up until the nodes are idle again, and are absent if the nodes
	// are not separate processes on Linux.
	NodeCPU   float64 `json:"node_cpu_us_per_event,omitempty"`
	ClientCPU float64 `json:"client_cpu_us_per_event,omitempty"`
	// Sustained is the number of events in all rounds, divided by the time from each warm-up until the nodes
	// were idle and their files on disk. It is absent if NodeCPU is.
	Sustained float64 `json:"sustained_events_per_second,omitempty"`
	// PeakMemory is the resident memory of the largest node during a round, and DiskPerEvent the growth of
	// its ledger. They are only present for builds of Exonode.
	PeakMemory   uint64  `json:"peak_resident_bytes,omitempty"`
	DiskPerEvent float64 `json:"ledger_bytes_per_event,omitempty"`
	// Ratio is absent for the first system.
	Ratio *Ratio `json:"ratio,omitempty"`
}

// Ratio has the first system's figures, divided by those of another system.
type Ratio struct {
	PerSecond float64 `json:"events_per_second"`
	P50       float64 `json:"p50"`
	NodeCPU   float64 `json:"node_cpu,omitempty"`
	// These compare the two systems round by round. They need at least two rounds.
	PairedRate    Estimate `json:"paired_events_per_second,omitzero"`
	PairedNodeCPU Estimate `json:"paired_node_cpu,omitzero"`
}

// Alternate starts a cluster of each system, and measures them in turns, cell by cell. Other load on
// the machine therefore affects all of them. After an error, it returns the cells that are complete.
// It ignores the Addresses and ProfileDir of cfg.
func Alternate(ctx context.Context, cfg Config, rounds int, systems ...System) (*Contest, error) {
	return alternate(ctx, cfg, rounds, (*bench).cells, systems)
}

// AlternateCells is like [Alternate], but measures the given cells. It also ignores the Writers and Only
// of cfg. It fails if a system's median latency is below a cell's RoundTrip: that system then didn't wait
// for another node, or its traffic bypassed the delay.
func AlternateCells(ctx context.Context, cfg Config, rounds int, cells []Cell, systems ...System) (*Contest, error) {
	cfg.Writers = nil
	for _, c := range cells {
		if c.Client == HTTPBatch && (c.Batch < 1 || c.Target != Leader) {
			return nil, fmt.Errorf("%s: a batch needs at least 1 event, and goes to the leader", c.Name())
		}
		cfg.Writers = append(cfg.Writers, c.Writers) // so that their range is checked
	}
	return alternate(ctx, cfg, rounds, func(*bench) []Cell { return cells }, systems)
}

func alternate(ctx context.Context, cfg Config, rounds int, cells func(*bench) []Cell, systems []System) (*Contest, error) {
	if rounds < 1 {
		return nil, fmt.Errorf("%d rounds are out of range: use at least 1", rounds)
	}
	cfg.Addresses = nil
	cfg.ProfileDir = ""
	b, err := newBench(cfg)
	if err != nil {
		return nil, err
	}
	c := &Contest{Rounds: rounds, Events: cfg.Events}
	err = errors.Join(c.run(ctx, b, cells(b), systems), b.close())
	c.Setting = b.report.Setting
	c.Warnings = b.report.Warnings
	return c, err
}

func (c *Contest) run(ctx context.Context, b *bench, cells []Cell, systems []System) (err error) {
	b.total = len(cells)
	if b.total == 0 {
		return fmt.Errorf("no cell has a name that contains %s", strings.Join(b.cfg.Only, " or "))
	}
	if err := b.makeDir(); err != nil {
		return err
	}
	var entrants []*entrant
	defer func() {
		for _, e := range entrants {
			c.Systems = append(c.Systems, e.Entrant)
			err = errors.Join(err, e.stop())
		}
	}()
	for i, s := range systems {
		e, err := b.enter(ctx, s, filepath.Join(b.dir, strconv.Itoa(i)))
		if err != nil {
			return fmt.Errorf("start %s: %w", s.Name, err)
		}
		entrants = append(entrants, e)
	}
	for i, cell := range cells {
		b.next(cell.Name())
		rounds := make([][]round, len(entrants))
		for n := range c.Rounds {
			for turn := range entrants {
				// Every second round runs backwards, so a steady drift of the machine cancels out.
				if n%2 == 1 {
					turn = len(entrants) - 1 - turn
				}
				e := entrants[turn]
				r, err := e.turn(ctx, b.dir, cell, fmt.Sprintf("%02d-%d-", i, n))
				if err == nil {
					rounds[turn] = append(rounds[turn], r)
				} else if err != errors.ErrUnsupported { //nolint:errorlint // a wrapped one is a failure
					return fmt.Errorf("%s, %s: %w", e.Name, cell.Name(), err)
				}
			}
		}
		c.Heats = append(c.Heats, newHeat(cell, rounds))
	}
	for _, e := range entrants {
		if err := e.finish(ctx); err != nil {
			return fmt.Errorf("check %s: %w", e.Name, err)
		}
	}
	return nil
}
