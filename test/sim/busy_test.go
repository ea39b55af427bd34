package sim

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/node"
)

// The situations that busy seeds are there for.
const (
	largeCommand  = "a command was large enough to be hashed while it is linked"
	lineOvertaken = "an event overtook a busy line"
	batchRepeated = "a repeated batch had events that were already in the chain"
	tailCut       = "a node restarted with an uncommitted tail, and dropped it"
	standbyFilled = "the standby caught up through a filled append"
)

// These follow constants of the product.
const (
	// largeBytes is stagedBytes of package fsm.
	largeBytes = 256 << 10
	// busyEvents is that of package pipeline.
	busyEvents = 128
	// unfilledEntries is the most that raft itself puts in an append.
	unfilledEntries = 16
)

// TestBusy simulates three voters and a standby. Importers send batches to several workspaces, beside the usual clients.
// Short faults follow each other, so that most of them hit a leader with commands in flight.
func TestBusy(t *testing.T) {
	busyCluster().withBug(t, *bug).test(t)
}

func busyCluster() simulation {
	s := simulation{target: "sim-busy", enough: 10}
	s.wanted = []string{largeCommand, lineOvertaken, batchRepeated, tailCut, standbyFilled}
	s.run = func(t *testing.T, seed uint64) seedResult {
		o := Run(t, Config{
			Seed: seed, Dir: t.TempDir(), Bug: Bug(*bug), Nodes: 3, Standby: true, Length: 2 * time.Second, Think: 300 * time.Millisecond,
			Checkpoints: 3 * time.Second, Steps: (*cluster).sufferBusily, adapt: adaptToLoad,
		})
		result := o.result()
		if o.History != nil {
			maps.Copy(result.Counts, reachedByBatches(o.History.Ops))
		}
		return result
	}
	return s
}

// busyFaults are the faults of a busy seed. It suffers each one busyRounds times, in its own order.
var busyFaults = []struct {
	kind string
	do   func(*cluster, fault)
}{
	{"strand-leader", (*cluster).strandLeader},
	{"strand-leader", (*cluster).strandLeader},
	{"isolate-leader", (*cluster).isolateLeader},
	{"crash-leader", (*cluster).crashLeader},
	{"crash", (*cluster).crashSome},
	{"crash-all", (*cluster).crashAll},
	{"transfer", (*cluster).transfer},
	{"cut-standby", (*cluster).cutStandby},
}

const busyRounds = 2

// sufferBusily injects one fault after the other while the importers run.
func (c *cluster) sufferBusily() {
	ctx, stop := context.WithCancel(context.Background())
	var importers sync.WaitGroup
	defer importers.Wait()
	defer stop()
	for _, im := range c.importers() {
		importers.Go(func() { im.run(ctx) })
	}
	rng := rand.New(rand.NewPCG(c.cfg.Seed, 2))
	for _, i := range rng.Perm(busyRounds * len(busyFaults)) {
		next := busyFaults[i%len(busyFaults)]
		f := c.drawFault(rng, 500*time.Millisecond)
		f.kind = next.kind
		hasLeader := c.within(time.Minute, func() bool { return c.leading() != nil })
		if !hasLeader || c.forkedUnexpectedly() {
			return // the final checks report it
		}
		time.Sleep(f.after)
		next.do(c, f)
	}
}

// strandLeader cuts the leader off, and crashes it while it still takes events. Only its own log has those.
func (c *cluster) strandLeader(f fault) {
	m := c.leading()
	if m == nil {
		return
	}
	one := []*machine{m}
	c.tell(f, one, "%s cut from all, and about to crash", m.name)
	wall := &wrong{cut: both(one, c.without(m))}
	c.net.begin(wall)
	defer c.net.end(wall)
	time.Sleep(c.timing.Lease)
	c.crashFor(f, one, f.down())
}

// cutStandby cuts the standby off while the voters go on.
func (c *cluster) cutStandby(f fault) {
	standby := c.all()[c.cfg.Nodes:]
	c.tell(f, standby, "%s cut from all for %v", names(standby), f.length)
	c.during(f, &wrong{cut: both(standby, c.without(standby[0]))})
}

// watchedLog counts the situations that show in one life's writes to raft's log.
type watchedLog struct {
	*raftLog
	m *machine
	// inherited is the log's last index when the life began.
	inherited uint64
}

// adaptToLoad implements Config.adapt.
func adaptToLoad(l *life, cfg *node.Config) {
	cfg.LargeCommands = true
	last, err := l.disk.log.LastIndex()
	must(err)
	cfg.Platform.Stores.Log = &watchedLog{l.disk.log, l.m, last}
}

// StoreLogs counts only on the standby, so that a command counts once.
func (w *watchedLog) StoreLogs(logs []*raft.Log) error {
	if !w.m.standby {
		return w.raftLog.StoreLogs(logs)
	}
	if len(logs) > unfilledEntries {
		w.m.c.seen.add(standbyFilled)
	}
	for _, l := range logs {
		if len(l.Data) >= largeBytes {
			w.m.c.seen.add(largeCommand)
		}
	}
	return w.raftLog.StoreLogs(logs)
}

func (w *watchedLog) DeleteRange(lo, hi uint64) error {
	first, err := w.FirstIndex()
	must(err)
	if first < lo && lo <= w.inherited {
		w.m.c.seen.add(tailCut)
		w.inherited = lo - 1
	}
	return w.raftLog.DeleteRange(lo, hi)
}

// reachedByBatches counts the situations that show in the importers' answers.
func reachedByBatches(ops []history.Op) map[string]int {
	type batch struct {
		client int
		call   time.Duration
	}
	batches := make(map[batch][]history.Op)
	var single []history.Op
	for _, op := range ops {
		switch {
		case op.Kind != history.Append || op.Outcome != history.OK:
		case op.Stream:
			b := batch{op.Client, op.Call}
			batches[b] = append(batches[b], op)
		case !op.Duplicate:
			single = append(single, op)
		}
	}
	counts := make(map[string]int)
	for _, acked := range batches {
		if slices.ContainsFunc(acked, func(op history.Op) bool { return op.Duplicate }) {
			counts[batchRepeated]++
			continue
		}
		first := acked[0]
		last := acked[len(acked)-1]
		overtook := func(op history.Op) bool { return first.Sequence < op.Sequence && op.Sequence < last.Sequence }
		if len(acked) > busyEvents && slices.ContainsFunc(single, overtook) {
			counts[lineOvertaken]++
		}
	}
	return counts
}
