package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/bench/limits"
)

// round is one measurement of a system in a contest. Except for the Row, it lasts from the warm-up until the
// nodes are idle. Only the Row is known if the nodes have no processes of their own.
type round struct {
	Row
	system             string
	events             uint64
	took               time.Duration
	nodeCPU, clientCPU time.Duration
	// peakMemory and diskGrowth are in bytes.
	peakMemory, diskGrowth float64
}

// turn measures one round of a cell. It then waits for the system's background work, which would
// otherwise be missing from its figures and slow down the next system.
func (e *entrant) turn(ctx context.Context, dir string, c Cell, prefix string) (r round, err error) {
	d, err := e.open(ctx, c)
	if err != nil {
		return r, err
	}
	self := &process{pid: os.Getpid()}
	e.resetPeaks()
	disk := e.ledgerBytes()
	events := e.acked.count
	nodeCPU := cpuOf(e.servers)
	clientCPU := self.cpu()
	started := time.Now()
	r.system = e.Name
	if r.Row, err = e.drive(ctx, d, c, prefix); err != nil {
		return r, err
	}
	if e.cfg.Row != nil {
		r.Name = e.Name
		e.cfg.Row(r.Row)
	}
	if r.P50 < c.RoundTrip {
		return r, fmt.Errorf("the median latency of %s ms is below the round trip between the nodes", r.P50.text())
	}
	if len(e.servers) == 0 {
		return r, nil
	}
	r.events = e.acked.count - events
	r.clientCPU = self.cpu() - clientCPU
	idle, err := e.idleSince(ctx, e.Name, func() time.Duration { return cpuOf(e.servers) })
	if err != nil {
		return r, err
	}
	r.nodeCPU = cpuOf(e.servers) - nodeCPU
	if r.nodeCPU < 0 {
		return r, errors.New("a node has ended")
	}
	r.peakMemory = e.peakMemory()
	r.diskGrowth = e.ledgerBytes() - disk
	flushing := time.Now()
	err = limits.Flush(dir)
	r.took = idle.Sub(started) + time.Since(flushing)
	return r, err
}

// ownNodes returns the processes of the nodes if the system is a build of Exonode. The memory and files of other
// programs can't be compared with theirs.
func (e *entrant) ownNodes() []*process {
	if e.lab == nil {
		return nil
	}
	return e.servers
}

func (e *entrant) resetPeaks() {
	for _, p := range e.ownNodes() {
		// See proc_pid_clear_refs(5). If this fails, the peak counts from the node's start.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.pid), []byte("5"), 0)
	}
}

func (e *entrant) peakMemory() (largest float64) {
	for _, p := range e.ownNodes() {
		largest = max(largest, float64(p.use("").Peak))
	}
	return largest
}

// ledgerBytes returns the size of the largest ledger. It leaves out Pebble's logs, which are reused.
func (e *entrant) ledgerBytes() (largest float64) {
	for _, p := range e.ownNodes() {
		dir := filepath.Join(e.lab.DataDir(p.name), "ledger")
		size := float64(fileBytes(dir))
		logs, _ := fs.Glob(os.DirFS(dir), "db/*.log") // the pattern is valid
		for _, log := range logs {
			size -= float64(fileBytes(filepath.Join(dir, log)))
		}
		largest = max(largest, size)
	}
	return largest
}

// newHeat summarises the rounds of each system.
func newHeat(c Cell, systems [][]round) Heat {
	h := Heat{Cell: c, Name: c.Name(), Results: make([]*Result, len(systems))}
	for i, rounds := range systems {
		if len(rounds) == 0 {
			continue
		}
		r := summarise(rounds)
		if first := h.Results[0]; first != nil {
			r.Ratio = &Ratio{PerSecond: first.PerSecond / r.PerSecond, P50: float64(first.P50) / float64(r.P50)}
			r.Ratio.PairedRate = pairedRatio(systems[0], rounds, round.rate)
			if r.NodeCPU > 0 {
				r.Ratio.NodeCPU = first.NodeCPU / r.NodeCPU
				r.Ratio.PairedNodeCPU = pairedRatio(systems[0], rounds, round.nodeMicros)
			}
		}
		h.Results[i] = r
	}
	return h
}

func (r round) rate() float64 { return r.PerSecond }

func (r round) nodeMicros() float64 { return microsPer(r.nodeCPU, max(r.events, 1)) }

// summarise returns the result of a system's rounds. Costs are means over all events. A median would leave out
// work that only some rounds cause, such as compressing a segment.
func summarise(rounds []round) *Result {
	var rates []float64
	var all round
	for _, r := range rounds {
		rates = append(rates, r.PerSecond)
		all.events += r.events
		all.took += r.took
		all.nodeCPU += r.nodeCPU
		all.clientCPU += r.clientCPU
		all.diskGrowth += r.diskGrowth
	}
	r := &Result{
		System: rounds[0].system, Slowest: slices.Min(rates), Fastest: slices.Max(rates),
		PerSecond:  median(rounds, round.rate),
		P50:        Millis(median(rounds, func(r round) float64 { return float64(r.P50) })),
		P99:        Millis(median(rounds, func(r round) float64 { return float64(r.P99) })),
		PeakMemory: uint64(median(rounds, func(r round) float64 { return r.peakMemory })),
	}
	if all.nodeCPU > 0 {
		r.NodeCPU = all.nodeMicros()
		r.ClientCPU = microsPer(all.clientCPU, all.events)
		r.Sustained = float64(all.events) / all.took.Seconds()
	}
	if all.events > 0 {
		r.DiskPerEvent = all.diskGrowth / float64(all.events)
	}
	return r
}
